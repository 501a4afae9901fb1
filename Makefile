# Herald's make targets; `make help` lists them.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

GO ?= go
# The name of the lab that `make demo` leaves up.
LAB ?= demo
# The architectures of `make images`; tests and the demo need this machine's only.
ARCHS ?= amd64,arm64
TAG ?= dev
HOSTARCH := $(shell $(GO) env GOARCH)

BUILD := $(shell bash .ci/version)
VERSION := $(word 1,$(BUILD))
COMMIT := $(word 2,$(BUILD))
CREATED := $(word 3,$(BUILD))
LDFLAGS := -s -w -X heraldlb.io/herald/internal/cmdline.version=$(VERSION) -X heraldlb.io/herald/internal/cmdline.commit=$(COMMIT)

# The race detector needs cgo and a C compiler.
RACE := $(shell command -v "$$($(GO) env CC)" >/dev/null && echo -race)

# Images, tools and tests are compiled in the same way (internal/tools/oci/gobuild says why), so that what they share is compiled once: for
# somebody's first `make demo` that is minutes.
export GOFLAGS := $(sort $(shell $(GO) env GOFLAGS) -buildvcs=false -trimpath -gcflags=all=-dwarf=false -tags=grpcnotrace)
export CGO_ENABLED := 0

# The host and path of the images' names, for `make install`, `make images` and releases.
REGISTRY ?= localhost
# The URL of the repository, for the metadata of images and releases.
SOURCE ?=
RELEASE = -version $(VERSION) -commit $(COMMIT) -created $(CREATED) -registry "$(REGISTRY)" -source "$(SOURCE)"
# enabled is true unless a variable is empty, 0, false or no.
enabled = $(if $(filter-out 0 false no,$(1)),true,false)
PUSH = -plain-http=$(call enabled,$(PLAIN_HTTP))
COMPILE = $(GO) run ./internal/tools/compile/programs -ldflags "$(LDFLAGS)"

# These provide what a target needs of this machine, or say what is missing, before anything large is compiled.
PREPARE := $(addprefix prepare/,demo cluster test check kernels)

.PHONY: $(PREPARE)
$(PREPARE): prepare/%:
	@[ "$$(uname)" = Linux ] || { echo "error: make $* needs Linux: run it in a virtual machine"; exit 1; }
	@echo "checking this machine"
	@$(GO) build -o dist/tools/ ./e2etest/machine/prepare 2>&1 | sed '/^go: downloading/d'
	@dist/tools/prepare $* $(if $(filter kernels,$*),$(KERNELS))

##@ Start here

.PHONY: demo
demo: prepare/demo build ## show Herald on hosts that this machine makes for it; they stay up (root)
	@bin/demo --name $(LAB)

.PHONY: cluster
cluster: prepare/cluster build images-host ## the same on Kubernetes with containers, which takes long to be built the first time (root)
	@bin/demo --containers --name $(LAB)

.PHONY: test
test: prepare/test speaker-program ## run the stages logic and kernel (without root, many tests are skipped)
	@.ci/test logic kernel

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@ / {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# docs/install.md describes the variables. Only the command line sets those with common names, not the environment.
given = $(if $(filter command line,$(origin $(1))),$($(1)))

# This is empty if the images go to the nodes.
USERS_REGISTRY = $(filter-out localhost none,$(REGISTRY))
INSTALLER = dist/tools/installer -context "$(call given,CONTEXT)"
DELIVERY = $(RELEASE) $(PUSH) -pull-secret "$(PULL_SECRET)" -arch "$(call given,ARCHS)" -registry-image "$(call given,REGISTRY_IMAGE)"

.PHONY: install push uninstall installer
install push: LDFLAGS += -X heraldlb.io/herald/internal/cmdline.registry=$(USERS_REGISTRY)
install push: $(if $(USERS_REGISTRY),check-registry) heraldctl installer

install: ## build Herald, and install or upgrade it in the kubeconfig's cluster
	@$(INSTALLER) $(DELIVERY) -manifest "$(call given,MANIFEST)" -force=$(call enabled,$(call given,FORCE)) install

push: ## only build and deliver the images, and write dist/values.yaml for Helm
	@$(INSTALLER) $(DELIVERY) push

uninstall: installer ## remove Herald and its configuration from the kubeconfig's cluster, after asking
	@$(INSTALLER) -yes=$(call enabled,$(call given,YES)) uninstall

installer:
	@$(COMPILE) -o dist/tools/ ./internal/tools/installer

.PHONY: check-registry
check-registry:
	@[ -n "$(USERS_REGISTRY)" ] || { echo "error: name a registry, as in REGISTRY=registry.example.com/herald or REGISTRY=docker.io/USER"; exit 1; }
	@$(COMPILE) -o dist/tools/check-registry ./internal/tools/registry/check
	@dist/tools/check-registry -registry "$(REGISTRY)" $(PUSH) $(CHECK_FLAGS)

.PHONY: heraldctl
heraldctl: ## build bin/heraldctl, also on macOS
	@$(COMPILE) -o bin/ ./heraldctl
	@ln -sf heraldctl bin/kubectl-herald
	@ln -sf heraldctl bin/kubectl_complete-herald

##@ Build

.PHONY: build
build: ## build the programs into bin/, with the lab and the demo
	@$(COMPILE) -o bin/ ./controller ./speaker ./heraldctl ./e2etest/lab/cmd/lab ./e2etest/demo ./e2etest/app/testapp
	@$(MAKE) --no-print-directory heraldctl

.PHONY: lab
lab: ## build bin/lab, which runs a cluster on this machine
	@$(COMPILE) -o bin/ ./e2etest/lab/cmd/lab

MKIMAGES = $(GO) run ./internal/tools/oci/mkimages $(RELEASE) -tag $(TAG) -out dist/images

.PHONY: images
images: ## build images that you load into the nodes yourself, with their manifests, into dist/offline/
	@$(MKIMAGES) -arch $(ARCHS) -offline dist/offline

.PHONY: images-host
images-host:
	@$(MKIMAGES) -arch $(HOSTARCH)

.PHONY: generate
generate: metrics-doc ## update generated files: deep copies, CRDs, manifests/, tables in docs/
	$(GO) tool controller-gen object paths=./api/...
	$(GO) tool controller-gen crd paths=./api/... output:crd:dir=config/crd
	$(GO) run ./internal/tools/barchart < docs/performance.md > docs/images/failover.svg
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

.PHONY: clean
clean: ## remove bin/ and dist/
	rm -rf bin dist

include .ci/test.mk .ci/long.mk .ci/bench.mk .ci/release.mk
