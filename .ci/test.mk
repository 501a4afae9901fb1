##@ Tests that CI runs

.PHONY: check
check: prepare/check ## run what CI runs beside `make test`: lint test-tools race test-cluster (root)
	@$(MAKE) --no-print-directory -k -j1 lint test-tools race test-cluster

.PHONY: test-logic test-tools test-kernel test-cluster race
test-logic: ## the stage logic: decisions, in virtual time
	@.ci/test logic

test-tools: lab ## the rest of that stage, which needs helm, promtool, Chromium or images
	@bin/lab tools
	@.ci/test tools

test-kernel: prepare/test speaker-program ## the stage kernel: sockets, routers and speakers in namespaces (root)
	@.ci/test kernel

test-cluster: lab-programs ## the stage cluster: Herald on labs (root)
	@.ci/test cluster

race: prepare/test ## the stages logic and kernel with the race detector, where code is concurrent (needs a C compiler)
	@$(if $(RACE),.ci/test -race logic kernel,echo "skipped: the race detector needs a C compiler")

.PHONY: lint
lint: ## run static checks: formatting, vet, staticcheck, heraldctl and the installer on other systems, workflows, generated files
	@bad=$$(git ls-files '*.go' | xargs gofmt -l); [ -z "$$bad" ] || { echo "not gofmt-ed:"; echo "$$bad"; exit 1; }
	$(GO) mod tidy -diff
	$(GO) vet ./...
	$(GO) tool staticcheck ./...
	@# Each system and each architecture once: a first build for a platform takes a minute and more.
	@for p in darwin/arm64 windows/amd64; do echo "building heraldctl for $$p"; GOOS=$${p%/*} GOARCH=$${p#*/} $(GO) build -o /dev/null ./heraldctl; done
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./internal/tools/installer ./internal/tools/registry/check ./internal/tools/oci/mkimages
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
	@.ci/generated

.PHONY: vulnerabilities
vulnerabilities: ## look for known vulnerabilities in what the programs call (asks vuln.go.dev)
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 $(GOVULNCHECK_FLAGS) ./controller ./speaker ./heraldctl

# These build what tests run, so that nothing compiles beside them.
.PHONY: speaker-program lab-programs
speaker-program:
	@$(GO) tool -n gotestsum >/dev/null 2>&1; $(GO) list -deps -test ./internal/... >/dev/null 2>&1 # fetches modules, without a line for each
	@$(COMPILE) -o bin/ ./speaker

lab-programs: prepare/check build images-host
	@bin/lab tools --network flannel
	@$(GO) tool -n kustomize >/dev/null

##@ Parts of the stages

CLUSTER_ROWS := $(sort $(shell awk '$$1 == "cluster" { print $$3 }' .ci/stages))

.PHONY: unit networks e2e situations $(CLUSTER_ROWS)
unit: test ## the same as make test

networks: prepare/test speaker-program ## test speakers on hosts with two networks, without a cluster, during failures (root)
	@.ci/test $@

e2e: lab-programs ## test what users do and what breaks, on both kinds of lab, and the demo (root)
	@.ci/test $(filter e2e-%,$(CLUSTER_ROWS))

situations: lab-programs ## reproduce common user problems on a real cluster, and test the lab (root)
	@$(MAKE) --no-print-directory -k situations-parallel situations-serial

$(CLUSTER_ROWS):
	@.ci/test $@
