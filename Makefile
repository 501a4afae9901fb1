# Herald's make targets; `make help` lists them.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

GO ?= go
# The name of the lab that `make demo` leaves up.
LAB ?= demo
# The platforms of heraldctl.
PLATFORMS := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
# The architectures of `make images`; tests and the demo need this machine's only.
ARCHS ?= amd64,arm64
TAG ?= dev
HOSTARCH := $(shell $(GO) env GOARCH)

# Uncommitted changes are part of the version, so that builds with other changes have other tags.
CHANGES := $(shell git diff HEAD 2>/dev/null | git hash-object --stdin 2>/dev/null | cut -c 1-7)
VERSION := $(shell git describe --tags --always --dirty=-dirty.$(CHANGES) 2>/dev/null || echo devel)
COMMIT := $(shell git rev-parse HEAD 2>/dev/null || echo unknown)
CREATED := $(shell git show -s --format=%ct HEAD 2>/dev/null || echo 0)
LDFLAGS := -s -w -X heraldlb.io/herald/internal/cmdline.version=$(VERSION) -X heraldlb.io/herald/internal/cmdline.commit=$(COMMIT)

# The race detector needs cgo and a C compiler.
RACE := $(shell command -v "$$($(GO) env CC)" >/dev/null && echo -race)

# Images, tools and tests are compiled in the same way (internal/tools/oci/gobuild says why), so that what they share is compiled once: for
# somebody's first `make demo` that is minutes.
export GOFLAGS := $(sort $(shell $(GO) env GOFLAGS) -buildvcs=false -trimpath -gcflags=all=-dwarf=false -tags=grpcnotrace)
export CGO_ENABLED := 0

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# The host and path of the images' names, for `make install`, `make images` and releases.
REGISTRY ?= localhost
# The URL of the repository, for the metadata of images and releases.
SOURCE ?=
RELEASE = -version $(VERSION) -commit $(COMMIT) -created $(CREATED) -registry "$(REGISTRY)" -source "$(SOURCE)"
# enabled is true unless a variable is empty, 0, false or no.
enabled = $(if $(filter-out 0 false no,$(1)),true,false)
PUSH = -plain-http=$(call enabled,$(PLAIN_HTTP))
COMPILE = $(GO) run ./internal/tools/compile/programs -ldflags "$(LDFLAGS)"

# docs/install.md describes the variables. Only the command line sets those with common names, not the environment.
given = $(if $(filter command line,$(origin $(1))),$($(1)))

.PHONY: install
install: LDFLAGS += -X heraldlb.io/herald/internal/cmdline.registry=$(REGISTRY)
install: check-registry heraldctl ## build Herald, push it to REGISTRY=host/path, and install or upgrade it in the kubeconfig's cluster
	@$(COMPILE) -o dist/tools/ ./internal/tools/installer
	@dist/tools/installer $(RELEASE) $(PUSH) -pull-secret "$(PULL_SECRET)" -manifest "$(call given,MANIFEST)" \
		-context "$(call given,CONTEXT)" -arch "$(call given,ARCHS)" -force=$(call enabled,$(call given,FORCE))

.PHONY: check-registry
check-registry:
	@[ "$(REGISTRY)" != localhost ] || { echo "error: name a registry, as in REGISTRY=registry.example.com/herald. Without one, see make images"; exit 1; }
	@$(COMPILE) -o dist/tools/check-registry ./internal/tools/registry/check
	@dist/tools/check-registry -registry "$(REGISTRY)" $(PUSH)

.PHONY: heraldctl
heraldctl: ## build bin/heraldctl, also on macOS
	@$(COMPILE) -o bin/ ./heraldctl
	@ln -sf heraldctl bin/kubectl-herald
	@ln -sf heraldctl bin/kubectl_complete-herald

# These provide what a target needs of this machine, or say what is missing, before anything large is compiled.
PREPARE := $(addprefix prepare/,demo cluster test check kernels)

.PHONY: $(PREPARE)
$(PREPARE): prepare/%:
	@[ "$$(uname)" = Linux ] || { echo "error: make $* needs Linux: run it in a virtual machine"; exit 1; }
	@echo "checking this machine"
	@$(GO) build -o dist/tools/ ./e2etest/machine/prepare 2>&1 | sed '/^go: downloading/d'
	@dist/tools/prepare $* $(if $(filter kernels,$*),$(KERNELS))

.PHONY: demo
demo: prepare/demo build ## show Herald on hosts that this machine makes for it; they stay up (root)
	@bin/demo --name $(LAB)

.PHONY: cluster
cluster: prepare/cluster build images-host ## the same on Kubernetes with containers, which takes long to be built the first time (root)
	@bin/demo --containers --name $(LAB)

.PHONY: test
test: prepare/test ## test the code, and speakers on hosts (root, or many tests are skipped)
	@.ci/test unit networks

.PHONY: check
check: prepare/check build images-host ## run what CI runs beside `make test`: lint race fuzz e2e histories situations (root)
	@bin/lab tools --network flannel # no test measures anything while these are built
	@.ci/test lint race fuzz e2e-demo e2e-light e2e-timers e2e-dhcp e2e-routing e2e-nodes e2e-containers histories-fixed situations-serial situations-parallel

# gotestsum runs `go test`: it says each package or test when it is done, and what failed once more at the end.
GOTEST := $(GO) tool gotestsum --hide-summary=skipped --format-hide-empty-pkg

.PHONY: build
build: ## build the programs into bin/, with the lab and the demo
	@$(COMPILE) -o bin/ ./controller ./speaker ./heraldctl ./e2etest/lab/cmd/lab ./e2etest/demo ./e2etest/app/testapp
	@$(MAKE) --no-print-directory heraldctl

.PHONY: lab
lab: ## build bin/lab, which runs a cluster on this machine
	@$(COMPILE) -o bin/ ./e2etest/lab/cmd/lab

MKIMAGES = $(GO) run ./internal/tools/oci/mkimages $(RELEASE) -tag $(TAG) -out dist/images

.PHONY: images
images: ## build images for clusters without a registry, with their manifests, into dist/offline/
	@$(MKIMAGES) -arch $(ARCHS) -offline dist/offline

.PHONY: images-host
images-host:
	@$(MKIMAGES) -arch $(HOSTARCH)

# Where heraldctl's archives will be found.
DOWNLOADS ?= $(if $(SOURCE),$(SOURCE)/releases/download/$(VERSION))

.PHONY: release
release: ## build a release into dist/VERSION/; set VERSION=v1.2.3 and REGISTRY=host/path
	@[[ "$(VERSION)" =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$$ ]] || { echo "VERSION is required: make release VERSION=v1.2.3"; exit 1; }
	@[ -z "$$(git status --porcelain)" ] || { echo "the tree has uncommitted changes: commit them first"; exit 1; }
	@rm -rf dist/$(VERSION)
	@$(GO) run ./internal/tools/oci/mkrelease $(RELEASE) -arch $(ARCHS) -downloads "$(DOWNLOADS)" -platforms "$(PLATFORMS)" -out dist/$(VERSION) $(RELEASE_FLAGS)

.PHONY: publish
publish: check-registry ## build the release of the tag that is checked out, and push its images and chart to REGISTRY
	@git tag --points-at HEAD | grep -qxF "$(VERSION)" || { echo "this commit does not have the tag $(VERSION): check out the tag of a release"; exit 1; }
	@$(MAKE) --no-print-directory release RELEASE_FLAGS="-publish $(PUSH)"

# Such as --key cosign.key. Without a key, cosign records the signer's identity in Sigstore's public log.
COSIGN_FLAGS ?=

.PHONY: sign
sign: ## sign what `make publish` has pushed, and the checksums, with cosign
	cosign sign --yes $(COSIGN_FLAGS) $$(sed 's/:[^:/]*@/@/' dist/$(VERSION)/digests.txt)
	cosign sign-blob --yes $(COSIGN_FLAGS) --bundle dist/$(VERSION)/SHA256SUMS.sigstore.json dist/$(VERSION)/SHA256SUMS

.PHONY: generate
generate: metrics-doc ## update generated files: deep copies, CRDs, manifests/, tables in docs/
	$(GO) tool controller-gen object paths=./api/...
	$(GO) tool controller-gen crd paths=./api/... output:crd:dir=config/crd
	$(GO) run ./internal/tools/crdfields -w docs/configuration.md
	$(GO) run ./internal/tools/crdfields -w -reported docs/status.md
	$(GO) run ./internal/tools/chartvalues -w charts/herald/README.md
	$(GO) test ./internal/problem -run '^TestReferenceIsUpToDate$$' -update
	$(GO) test ./internal/cli/migrate -run '^TestTheDocumentation' -update
	$(GO) test ./e2etest/situations/page -run '^TestPageIsUpToDate$$' -update
	@$(MAKE) --no-print-directory manifests

.PHONY: screenshots
screenshots: ## update the pictures of heraldctl's web page in docs/images (needs Chromium)
	$(GO) test -count=1 ./e2etest/browser -run '^TestScreenshots' -update

.PHONY: metrics-doc
metrics-doc: ## update the tables in docs/metrics.md
	$(GO) run ./internal/tools/metricsdoc/write -w docs/metrics.md

.PHONY: manifests
manifests: ## render manifests/ from config/
	@.ci/manifests manifests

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

# What needs a cluster, or hosts of its own.
CLUSTER = e2etest(/lab|/lifecycle|/docs|/situations|/migration|/conformance|/networks|/kubeadm|/histories|/dhcp|/routing|/nodes|/kernels)?
# What needs programs or libraries that are built or installed for it alone: helm, promtool, Chromium, Kubernetes' validation, images.
TOOLS = charts|config/crd|config/monitoring|e2etest/browser|internal/tools/oci/mk(images|release)
UNIT = $$($(GO) list ./... | grep -v -x -E 'heraldlb.io/herald/($(CLUSTER))')
# Pure packages (docs/architecture.md) have no goroutines, in which alone the race detector finds anything.
PURE = api/v1beta1|internal/(cli/migrate|cluster|config|election|ipam|network|planner(/owner|/routes|/serving)?|reports|ruleset|service|steering)

# Many packages wait more than they work, for sockets, routers and timers: more of them run at once than there are cores. `make lint` vets them.
.PHONY: unit
unit: ## run unit tests
	@$(GO) tool gotestsum --version >/dev/null 2>&1; $(GO) list -deps -test ./internal/... >/dev/null 2>&1 # fetches modules, without a line for each
	@$(GOTEST) --format pkgname -- -vet=off -p 4 -timeout 15m $$($(GO) list ./... | grep -v -x -E 'heraldlb.io/herald/($(CLUSTER)|$(TOOLS))')

.PHONY: race
race: lab ## run unit tests with the race detector, if a C compiler is available, and those that need helm, promtool or Chromium
	@bin/lab tools
	$(if $(RACE),CGO_ENABLED=1) $(GOTEST) --format pkgname -- -vet=off $(RACE) -p 4 -timeout 30m $$($(GO) list ./... | grep -v -x -E 'heraldlb.io/herald/($(CLUSTER)|$(PURE))')

# How often `make stress` runs the tests.
ROUNDS ?= 20

.PHONY: stress
stress: lab ## repeat the unit tests ROUNDS times while every core is busy
	@bin/lab tools
	@.ci/stress $(ROUNDS) "$(RACE)" $(UNIT)

# For how long each target is fuzzed; `make test-long` takes a minute.
FUZZTIME ?= 3s

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME
	@FUZZTIME=$(FUZZTIME) .ci/fuzz

.PHONY: networks
networks: ## test speakers on hosts with two networks, without a cluster, during failures (root)
	@# Each scene has hosts of its own, and waits more than it works.
	$(GOTEST) --format testname -- -vet=off -count=1 -timeout 10m -parallel 6 ./e2etest/networks

.PHONY: e2e
e2e: build images-host ## run end-to-end tests on a real cluster on this machine, and the demo (root)
	@$(MAKE) --no-print-directory -k e2e-demo e2e-light e2e-timers e2e-dhcp e2e-routing e2e-nodes e2e-containers

.PHONY: e2e-demo
e2e-demo:
	@bin/demo --name e2e-demo-$$$$ || failed=1; bin/lab --name e2e-demo-$$$$ down; exit $${failed:-0}

# The parts of the end-to-end tests, each on a cluster of its own. Two cores are too few for e2e-light and e2e-containers at the same time:
# processes then wait for so long that the network seems to fail.
.PHONY: e2e-light e2e-timers e2e-containers
e2e-light e2e-timers e2e-containers: e2e-%:
	HERALD_LAB=$(addsuffix -$*,$(HERALD_LAB)) $(GOTEST) --format testname -- -vet=off -count=1 -timeout 25m ./e2etest -part=$*
	$(if $(filter light,$*),HERALD_LAB=$(addsuffix -nine,$(HERALD_LAB)) $(GOTEST) --format testname -- -vet=off -count=1 -timeout 10m ./e2etest \
		-light -nodes 9 -run '^TestSteeringInALargerCluster$$')

# Each test has a light lab of its own, and mostly waits.
.PHONY: e2e-dhcp e2e-routing e2e-nodes
e2e-dhcp e2e-routing e2e-nodes: e2e-%:
	$(GOTEST) --format testname -- -vet=off -count=1 -timeout 15m -parallel 2 ./e2etest/$*

# Flags of the test, such as -seeds 1-40 or -new-seeds 30m.
HISTORIES ?=

.PHONY: histories histories-fixed
histories: build ## play random histories of faults on light labs, with and without the steering container (root)
	$(GO) test -vet=off -count=1 -timeout 0 -v ./e2etest/histories $(HISTORIES)

histories-fixed:
	$(GOTEST) --format testname -- -vet=off -count=1 -timeout 15m ./e2etest/histories

.PHONY: situations
situations: images-host ## reproduce common user problems on a real cluster, and test the lab (root)
	@$(MAKE) --no-print-directory -j2 situations-parallel situations-serial

# Some situations harm the whole cluster: they have one of their own, and run one after the other.
.PHONY: situations-parallel situations-serial
situations-parallel: ALSO = ./e2etest/lab -skip '^TestSituations$$/^serial$$'
situations-serial: ALSO = -run '^TestSituations$$/^serial$$'
situations-parallel situations-serial: situations-%:
	HERALD_LAB=$(addsuffix -$*,$(HERALD_LAB)) $(GOTEST) --format testname -- -vet=off -count=1 -timeout 25m -parallel 6 ./e2etest/situations $(ALSO)

# These take longer than every change should wait for; what of the pages needs no cluster is part of `make unit`.
.PHONY: lifecycle docs migration conformance kubeadm plugins
lifecycle: images-host ## test installation, upgrade and removal, by manifest and chart (root)
	$(GO) test -count=1 -timeout 2h -v ./e2etest/lifecycle

docs: images-host ## run the commands in the documentation on a real cluster (root)
	$(GO) test -count=1 -timeout 15m -v ./e2etest/docs

migration: images-host ## test the migration from MetalLB with active clients (root; builds MetalLB)
	$(GO) test -count=1 -timeout 35m -v ./e2etest/migration

conformance: images-host ## run Kubernetes' own tests for Services of type LoadBalancer, by ARP and BGP (root; builds them)
	$(GO) test -count=1 -timeout 60m -v ./e2etest/conformance

kubeadm: images-host ## test the page about the control plane with kubeadm (root; builds it)
	$(GO) test -count=1 -timeout 60m -v ./e2etest/kubeadm

# On clusters as people have them. CI has one with flannel by VXLAN and kube-proxy in mode iptables.
# Each cluster has a target, which names the network and the mode of kube-proxy.
NETWORKS := $(addprefix plugins/,flannel/nftables flannel/iptables flannel-host-gw/nftables kube-router/nftables kube-router/iptables \
	cilium-kube-proxy/iptables cilium)

.PHONY: $(NETWORKS) plugins/oldest-kubernetes
plugins: $(NETWORKS) plugins/oldest-kubernetes ## test Herald on network plugins, and on the oldest version of Kubernetes (root; builds them)

$(NETWORKS): ON = -network $(subst /, -proxy-mode ,$*)
$(NETWORKS): plugins/%: images-host
	$(GO) test -count=1 -timeout 60m -run '^TestSteeringKeepsConnections$$|^TestProtocols$$|^TestBGP$$|^TestAddressesOfDeadNodeMoveOnce$$' -v ./e2etest $(ON)
	$(GO) test -count=1 -timeout 60m -run '^TestNothingPlanned|^TestSteeringRests' -v ./e2etest/lifecycle $(ON)

plugins/oldest-kubernetes: images-host
	$(GO) test -count=1 -timeout 60m -run '^TestTheManifest|^TestUpgrade|^TestNothingIsLost' -v ./e2etest/lifecycle -kubernetes 1.32

# Series of Debian's kernel, or .deb files.
KERNELS ?= 6.1 6.12
# The packages whose tests make hosts, and those that use other functions of the kernel.
KERNEL_TESTS = $$(grep -rlE --include='*_test.go' 'nettest\.(Main|NewHost|NeedNamespaces)\(' ./internal ./speaker | xargs dirname | sort -u) \
	./internal/idle ./internal/privilege ./internal/sockets ./internal/steering/conntrack ./e2etest/machine ./e2etest/kernels

.PHONY: kernels guest
kernels: prepare/kernels build guest ## run the demo and the tests that depend on the kernel on Debian's kernels, in qemu (root)
	@$(MAKE) --no-print-directory -k -j2 $(addprefix kernels/,$(KERNELS))

guest: ## build bin/guest, which runs a command on another kernel
	@$(COMPILE) -o bin/ ./e2etest/kernels/guest

# The demo and each package have a virtual machine of their own, so that none finds the modules of another. The tests with
# a full BGP table only compute, for minutes without KVM.
kernels/%: GUEST = '$(CURDIR)/bin/guest' '$(if $(filter %.deb,$*),$(abspath $*),$*)'
kernels/%: LABEL = 2>&1 | sed -u 's/^/$(notdir $*): /'
kernels/%:
	@$(GUEST) bin/demo $(LABEL)
	@$(GO) tool gotestsum --format pkgname -- -vet=off -count=1 -p 1 -timeout 60m -skip '^TestFullTable' -exec "$(GUEST)" $(KERNEL_TESTS) $(LABEL)

.PHONY: test-long
test-long: prepare/check lifecycle docs migration conformance kubeadm plugins kernels ## run the tests that are too long for CI (root; an hour or more)
	@$(MAKE) --no-print-directory fuzz FUZZTIME=1m
	$(GO) test -count=1 -timeout 60m -run '^TestSimulation$$' ./internal/planner/owner -simulation.histories 50000
	$(GO) test -count=1 -timeout 60m -run '^TestRandomHistoriesMatchTheModel$$' ./internal/ipam -rapid.checks 100000
	@# Each in a process of its own: Go remembers the interfaces of namespaces that are gone.
	for i in 1 2 3 4 5; do $(GO) test -count=1 -timeout 60m ./internal/bgp ./internal/bgp/bfd; done
	$(GO) test -count=1 -timeout 60m -run '^TestTheRoutersOfTheDocumentation$$|^TestFullTable' -v ./internal/bgp -watch 90s
	$(GO) test -count=1 -timeout 60m -parallel 6 ./e2etest/networks -lasts 1m
	$(GO) test -count=1 -timeout 15m -v ./e2etest/dhcp -kea
	$(GO) test -count=1 -timeout 60m -run '^TestOnACluster$$' -v ./e2etest/networks -rounds 20
	$(GO) test -count=1 -timeout 60m -run '^TestOneAddressForTheAPIServers$$' -v ./e2etest/networks -control-plane-rounds 5
	$(GO) test -count=1 -timeout 60m -run '^TestBusyNodesKeepTheirRoutes$$|^TestPodsOfLiveNodeStayReady$$' -v ./e2etest -busy $(BUSY)
	$(GO) test -count=1 -timeout 60m -run '^TestFailedConnectionsAfterNodeDeath$$' -v ./e2etest -deaths 20
	@$(MAKE) --no-print-directory histories HISTORIES='-new-seeds 20m'
	@$(MAKE) --no-print-directory histories HISTORIES='-new-seeds 10m -manifest herald-steering.yaml -run /steering'
	for mode in nftables iptables; do $(GO) test -count=1 -timeout 90m -run '^TestSteeringThroughputAndLatency$$' -v ./e2etest -proxy-mode $$mode -steering-rounds 20; done

.PHONY: bench
bench: build images-host ## run benchmarks of pure packages, and of many Services on a real cluster (root)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench . -benchmem ./internal/... | tee dist/bench.txt
	$(GO) test -run '^$$' -bench '^Benchmark(Services|Assign)$$' -benchtime 1x -timeout 1h ./e2etest/bench | tee -a dist/bench.txt
	$(GO) tool benchstat dist/bench.txt

# How often `make bench-l2` and `make bench-bgp` have each fault happen, and with how many nodes the former does.
ROUNDS ?= 20
NODES ?= 3,30
# Which faults and programs `make bench-l2` measures, such as '(link-cut|busy-cores)/Herald'. Empty for all.
CASES ?=
# For how long `make bench-l2`, `make bench-bgp` and `make test-long` keep every core busy.
BUSY ?= 10m

.PHONY: bench-l2
bench-l2: build ## measure the effect of failures with layer 2, compared with keepalived (root; hours)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench '^BenchmarkAnswers$$' ./internal/layer2 | tee dist/bench-l2.txt
	$(GO) test -run '^$$' -bench '^BenchmarkLayer2$$///$(CASES)' -benchtime 1x -timeout 6h ./e2etest/bench -rounds $(ROUNDS) -nodes $(NODES) -busy $(BUSY) | tee -a dist/bench-l2.txt

.PHONY: bench-bgp
bench-bgp: build ## measure the effect of failures with BGP, compared with FRR (root; an hour or two)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench '^BenchmarkBGP$$' -benchtime 1x -timeout 6h ./e2etest/bench -rounds $(ROUNDS) -busy $(BUSY) | tee dist/bench-bgp.txt

.PHONY: bench-steering
bench-steering: build ## measure what steering costs in new connections per second (root; five minutes)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench '^BenchmarkSteering$$' -benchtime 1x -timeout 1h ./e2etest/bench -rounds 50 | tee dist/bench-steering.txt

.PHONY: bench-gossip
bench-gossip: ## simulate the detection of failures with 100 and 1,000 members (20 minutes)
	$(GO) test -count=1 -timeout 2h -run '^TestLargeRings$$' -v ./internal/gossip -large

# For how long `make bench-idle` measures.
IDLE ?= 1m

.PHONY: bench-idle
bench-idle: ## measure what idle programs use, compared with keepalived and MetalLB (root; five minutes, after MetalLB was built)
	$(GO) test -vet=off -count=1 -timeout 2h -run '^TestWhatIdle' -v ./e2etest/networks -idle $(IDLE)

.PHONY: clean
clean: ## remove bin/ and dist/
	rm -rf bin dist
