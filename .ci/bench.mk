##@ Benchmarks, for an idle machine

.PHONY: bench
bench: build images-host ## run benchmarks of pure packages, and of many Services on a real cluster (root)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench . -benchmem ./internal/... | tee dist/bench.txt
	$(GO) test -run '^$$' -bench '^Benchmark(Services|Assign)$$' -benchtime 1x -timeout 1h ./e2etest/bench | tee -a dist/bench.txt
	$(GO) tool benchstat dist/bench.txt

# How often `make bench-l2` and `make bench-bgp` have each fault happen, and with how many nodes the former does.
ROUNDS ?= 20
NODES ?= 3,30
# Which faults and programs `make bench-l2` measures, such as '(link-cut|busy-cores)/Herald', which programs
# `make bench-reboots` does, or which clusters `make bench-scale` does, such as 'BGP-AllNodes' or 'failover'. Empty for all.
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

# Further flags of `make bench-scale`, such as '-sizes 100x10,1000x10'. See e2etest/scale/main_test.go.
SCALE ?=

.PHONY: bench-scale
bench-scale: build ## measure what events cost among up to 10,000 Services on 100 nodes (root; 20 minutes)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench '^BenchmarkScale$$/$(CASES)' -benchtime 1x -timeout 2h ./e2etest/scale $(SCALE) | tee dist/bench-scale.txt

.PHONY: bench-dns
bench-dns: build ## measure what steering costs in DNS queries per second, and in lost ones (root; three minutes)
	@mkdir -p dist
	$(GO) test -run '^$$' -bench '^BenchmarkDNS$$' -benchtime 1x -timeout 30m -v ./e2etest/protocols | tee dist/bench-dns.txt

.PHONY: bench-reboots
bench-reboots: build images-host ## count the connections that reboots end, compared with the last build and MetalLB (root; half an hour)
	$(GO) test -run '^$$' -bench '^BenchmarkReboots$$/$(CASES)' -benchtime 1x -timeout 2h ./e2etest/bench | tee dist/bench-reboots.txt

.PHONY: bench-gossip
bench-gossip: ## simulate the detection of failures with 100 and 1,000 members (20 minutes)
	$(GO) test -count=1 -timeout 2h -run '^TestLargeRings$$' -v ./internal/gossip -large

# For how long `make bench-idle` measures.
IDLE ?= 1m

.PHONY: bench-idle
bench-idle: ## measure what idle programs use, compared with keepalived and MetalLB (root; five minutes, after MetalLB was built)
	$(GO) test -vet=off $(LONG) -count=1 -timeout 2h -run Idle -v ./e2etest/networks -idle $(IDLE)
