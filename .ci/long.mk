##@ Long tests

# The build tag long selects the long form of tests (e2etest/long).
LONG := -tags=grpcnotrace,long
LONG_TARGETS := long-stages long-fuzz long-histories long-measurements lifecycle docs migration conformance protocols kubeadm plugins kernels simulation

.PHONY: test-long long-stages long-fuzz long-histories long-measurements situations-serial
test-long: prepare/check $(LONG_TARGETS) ## run the tests that are too long for CI (root; hours)

long-stages: lab-programs ## run the three stages with more rounds, new seeds and real timers (root)
	@GOFLAGS="$(GOFLAGS) $(LONG)" TEST_TIMEOUT=3h .ci/test logic kernel cluster
	$(if $(RACE),.ci/test -race tools)
	for i in 1 2 3 4 5; do $(GO) test -count=1 -timeout 60m ./internal/bgp ./internal/bgp/bfd; done
	$(GO) test -count=1 -timeout 60m -parallel 6 ./e2etest/networks -lasts 1m
	$(GO) test $(LONG) -count=1 -timeout 15m -v ./e2etest/dhcp -kea

situations-serial:
	$(GO) test $(LONG) -count=1 -timeout 25m ./e2etest/situations -run '/^serial$$'

long-fuzz:
	@$(MAKE) --no-print-directory fuzz FUZZTIME=1m

long-histories:
	@$(MAKE) --no-print-directory histories HISTORIES='-new-seeds 20m'
	@$(MAKE) --no-print-directory histories HISTORIES='-new-seeds 10m -manifest herald-with-return-path.yaml -run /steering'

long-measurements: MEASURE = $(GO) test -count=1 -timeout 90m -v ./e2etest -part=long
long-measurements: lab-programs
	$(GO) test -count=1 -v ./e2etest -light -run '^Test(SteeringKeepsConnections|CauseComesFirst|WebPageShowsMove)$$'
	$(MEASURE) -busy $(BUSY)
	$(MEASURE) -deaths 20
	$(MEASURE) -steering-rounds 20 -proxy-mode nftables
	$(MEASURE) -steering-rounds 20 -proxy-mode iptables

# Flags of the test, such as -seeds 1-40 or -new-seeds 30m.
HISTORIES ?=

.PHONY: histories
histories: build ## play random histories of faults on light labs, with and without the steering container (root)
	$(GO) test $(LONG) -vet=off -count=1 -timeout 0 -v ./e2etest/histories $(HISTORIES)

# Flags of the test, such as -search 1h or -seed 4711.
SIMULATION ?= -search 20m

.PHONY: simulation
simulation: ## play random histories with real speakers in virtual time, and shrink those that fail
	GOGC=400 $(GO) test -vet=off -count=1 -timeout 0 -v ./e2etest/simulation -run '^TestRandomHistories$$' $(SIMULATION)

# How often `make stress` runs the tests.
ROUNDS ?= 20

.PHONY: stress
stress: lab ## repeat the tests without a cluster ROUNDS times while every core is busy
	@bin/lab tools
	@.ci/stress $(ROUNDS) "$(RACE)" $$(.ci/test -list logic tools kernel)

# For how long each target is fuzzed; `make test-long` takes a minute.
FUZZTIME ?= 3s

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME
	@FUZZTIME=$(FUZZTIME) .ci/fuzz

.PHONY: lifecycle docs migration conformance protocols kubeadm plugins
lifecycle: images-host ## test installation, upgrade and removal, by manifest and chart (root)
	$(GO) test -count=1 -timeout 2h -v ./e2etest/lifecycle

docs: images-host ## run the commands in the documentation on a real cluster (root)
	$(GO) test -count=1 -timeout 15m -v ./e2etest/docs

migration: images-host ## test the migration from MetalLB with active clients (root; builds MetalLB)
	$(GO) test -count=1 -timeout 35m -v ./e2etest/migration

conformance: images-host ## run Kubernetes' own tests for Services of type LoadBalancer, by ARP and BGP (root; builds them)
	$(GO) test -count=1 -timeout 60m -v ./e2etest/conformance

protocols: build ## hold sessions of real servers and clients through an upgrade, a move, a cordon and a join (root; fetches them)
	$(GO) test -count=1 -timeout 30m -v ./e2etest/protocols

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
