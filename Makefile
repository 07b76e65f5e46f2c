# Thin words over npm scripts and bin/predastore.

NODE_MODULES := node_modules/.package-lock.json
CLUSTER ?= 3node
SECONDS ?= 300
# RELEASE=dist/release makes test-package and test-image take the files of a release instead of building any.
RELEASE ?=
PACKAGES := $(or $(RELEASE),dist/packages)
RUN_TESTS := node dist/scripts/test/run-tests.js
NATS_CLI_VERSION := v0.5.0
# Scripts of package.json that can run side by side, the longest first.
CHECKS := $(addprefix check-,format rust-and-shell lint layers asyncapi dead contracts compatibility site prose tests)

# The server runs only on Linux. Say so before anything is installed or compiled.
LINUX_GOALS := $(filter-out help clean docker%,$(MAKECMDGOALS))
ifneq ($(LINUX_GOALS),)
ifneq ($(shell uname -s),Linux)
$(error "make $(LINUX_GOALS)" needs Linux. Use a container: "make docker" builds the image, and "make docker-up" runs three nodes. See "In a container" in README.md)
endif
endif

.DEFAULT_GOAL := help
.PHONY: help compile build dev test-servers test-tools shipped-programs nats-cli test test-all test-durations test-long test-without-core test-long-without-core test-faults test-growth test-site test-guests test-kubernetes test-recovery test-kills test-bit-flips test-simulation test-sanitized simulate check $(CHECKS) preflight audit upstream docs certs bench bench-release bench-overload bench-disk-space bench-perturbation clean \
	release client package test-package image test-image docker docker-up docker-down docker_s3d docker_compose_up docker_compose_down

EVERYDAY := dev test check test-all build docs

help:
	@awk -F ':.*## ' -v everyday='$(EVERYDAY)' ' \
		function show(name) { printf "  make %-19s %s\n", name, about[name]; delete about[name] } \
		/^[a-z-]+:.*## / { about[$$1] = $$2; all[++count] = $$1 } \
		END { \
			print "Every day:"; for (at = 1; at <= split(everyday, first, " "); at++) show(first[at]); \
			print "\nOther targets:"; for (at = 1; at <= count; at++) if (all[at] in about) show(all[at]) \
		}' $(MAKEFILE_LIST)

# npm would warn that @nats-io/nuid asks for Node.js 22, although it runs on 20, and list the install scripts.
$(NODE_MODULES): package-lock.json
	npm ci --loglevel=error
	@touch $@

compile: $(NODE_MODULES)
	npm run --silent build

build: compile ## compile to dist/ and make bin/s3d and bin/predastore
	@node dist/scripts/build/build-native.js --beside
	./scripts/build/make-launchers.sh

dev: build ## run a cluster (CLUSTER=3node) until Ctrl-C
	@node dist/scripts/fetch-nats-server.js --for-dev
	@exec ./bin/predastore dev $(CLUSTER)

test-servers: build
	@node dist/scripts/fetch-nats-server.js
	@node dist/scripts/build/build-native.js

test-tools: test-servers ## install the clients, browsers and servers that integration and cluster tests run
	@./scripts/test/fetch-test-clients.sh

shipped-programs: compile
	@node dist/scripts/test/fetch-shipped-programs.js

# Only long tests use it. It compiles for minutes, even without optimization.
nats-cli:
	@[ "$$(.cache/bin/nats --version 2>&1)" = $(NATS_CLI_VERSION) ] || \
		GOBIN='$(CURDIR)/.cache/bin' go install -gcflags='github.com/...=-N -l -dwarf=false' -ldflags='-s -w' \
			github.com/nats-io/natscli/nats@$(NATS_CLI_VERSION) || echo 'the nats CLI could not be built (it needs Go 1.26)' >&2

test: test-servers ## the quick deterministic tests and one real cluster, in under 3 minutes
	@$(RUN_TESTS) quick

test-all: test-tools nats-cli shipped-programs ## every test, with and without the core, and new seeds; MINUTES=20 runs the next part
	@$(RUN_TESTS) all $(MINUTES)

test-durations: compile ## update test/durations.json from the results of test-all
	@$(RUN_TESTS) record-durations

test-long: test-tools nats-cli ## every test file that `make test` leaves out, once
	@$(RUN_TESTS) others

test-long-without-core: test-tools
	@$(RUN_TESTS) others-without-core

test-without-core: test-servers ## the tests that depend on the native core, with its TypeScript fallbacks
	@$(RUN_TESTS) without-core

test-faults: build ## real clusters under faults for SECONDS (300) each; SEED=... repeats a schedule
	@node dist/scripts/fetch-nats-server.js
	FAULTS_SECONDS=$(SECONDS) FAULTS_SEED=$(SEED) npm test -- test/faults/cluster -w 1

test-growth: build ## grow one machine to seven in network namespaces, under a writing client; needs root; ARGS=--kills
	@node dist/scripts/fetch-nats-server.js
	./scripts/test/growth.sh $(ARGS)

test-site: package ## a small site's life under systemd; needs root; ARGS='--from OLD.deb' and the options of site-life.sh
	./scripts/test/site-life.sh --to "$(PACKAGES)/$$(grep -o 'predastore_.*_amd64\.deb' $(PACKAGES)/SHA256SUMS)" $(ARGS)

test-guests: package ## what a client with one address feels of restarts and crashes under systemd; needs root and Go; ARGS: see site-life.sh
	./scripts/test/site-life.sh guests --to "$(PACKAGES)/$$(grep -o 'predastore_.*_amd64\.deb' $(PACKAGES)/SHA256SUMS)" $(ARGS)

test-kubernetes: image ## follow docs/guide/kubernetes.md on a real kubelet, in namespaces; needs root and containerd
	./scripts/test/test-kubernetes.sh $(ARGS)

test-recovery: build ## every cluster shape under every kind of loss, restore and rollback; ARGS="-t 'two machines'" selects cells
	@node dist/scripts/fetch-nats-server.js
	./scripts/test/test-recovery.sh $(ARGS)

test-kills: build ## kill -9 a storage engine under load, KILLS (250) times
	KILLS=$(or $(KILLS),250) npm test -- test/faults/storage/segments/kill -w 1

test-bit-flips: build ## flip one bit in a view or a store, in RUNS (10000) trials each
	BIT_FLIPS=$(or $(RUNS),10000) FLIPS=$(or $(RUNS),10000) npm test -- bit-flips -w 1

test-simulation: build ## power cuts in RUNS (2000) random histories of the engine; SEED=... begins elsewhere
	SIMULATION_RUNS=$(or $(RUNS),2000) $(if $(SEED),SIMULATION_SEED=$(SEED)) npm test -- test/simulation/segments/canaries -t 'without a bug' -w 1

simulate: $(NODE_MODULES) ## simulate whole clusters from new seeds for SECONDS (300); SEED=... repeats one
	npm run --silent simulate -- $(if $(SEED),--seed $(SEED),--seconds $(SECONDS)) $(ARGS)

test-sanitized: build ## the tests of the native core under AddressSanitizer, RUNS (500) fuzzed connections; wants Rust nightly
	FUZZ_RUNS=$(or $(RUNS),500) FUZZ_SEED=$(SEED) ./scripts/test/test-sanitized.sh

check: compile ## types, format, lint, import rules, contracts, dead code, prose, the manual's site and commit subjects
	@$(MAKE) --no-print-directory --keep-going --jobs 2 $(CHECKS)
	npm run --silent check:commits

$(CHECKS): check-%:
	npm run --silent check:$*

audit: compile ## known vulnerabilities of the npm, Rust and Go dependencies; ARGS='--waive npm' excuses one that cannot run
	node dist/scripts/release/audit.js $(ARGS)

preflight: check test test-long audit ## check, every test file once, and audit

docs: build ## the manual as a static site with search, in dist/site; fetches mdBook with micromamba or cargo
	@node dist/scripts/docs/build-site.js

certs: build ## make certificates for a cluster on this machine
	@./bin/predastore dev certs $(CLUSTER)

bench: build ## measure a cluster
	./scripts/bench.sh $(CLUSTER)

bench-release: shipped-programs ## fail if a request costs a tenth more CPU than in PREVIOUS, a tag or commit; ARGS: see s3-table.ts
	./scripts/release/compare-cpu.sh '$(PREVIOUS)' $(ARGS)

bench-overload: build ## slow, flooding and aborting clients against one node, 9 minutes; ARGS=--help lists the options
	node dist/scripts/bench/overload.js $(ARGS)

bench-disk-space: build ## fill, empty and overwrite small ext4 disks; needs root; ARGS=--help lists the options
	node dist/scripts/bench/disk-space.js $(ARGS)

bench-perturbation: build ## three nodes on slow links and disks; needs root and Go; ARGS=--help lists the options
	@node dist/scripts/fetch-nats-server.js
	./scripts/bench/perturbation.sh $(ARGS)

upstream: compile ## which files of Spinifex's contract have changed; ARGS='--upstream DIRECTORY' names the clones
	@node dist/scripts/release/check-upstream.js $(ARGS)

release: compile ## audit the clean commit, build every file of a release in dist/release, and tag it; takes the ARGS of audit and upstream
	node dist/scripts/release/release.js $(ARGS)

client: compile ## the TypeScript client without the server, as an npm package in dist/client
	@node dist/scripts/release/pack-client.js

# `compile` is not a prerequisite, because `npm ci` compiles too, and the check must come first even with --jobs.
package: ## a tarball and a .deb that install without a network, in dist/packages; ARGS=--fast compresses less
	@./scripts/package/check-prerequisites.sh $(or $(CHECKED_TARGET),package)
	@$(MAKE) --no-print-directory compile
	node dist/scripts/build/build-native.js --required
	node dist/scripts/package/package.js $(ARGS)

test-package: $(if $(RELEASE),,package) ## install both in a bare Debian root without a network, and use them; needs root, debootstrap and systemd-container
	./scripts/test/test-package.sh $(PACKAGES)
	./scripts/test/test-spinifex.sh $(PACKAGES)

image: CHECKED_TARGET := image
image: package ## build the images `predastore` and `predastore-root` from that package, without a registry, and load them into podman, docker or buildah
	node dist/scripts/package/image.js

test-image: $(if $(RELEASE),$(NODE_MODULES),image) ## run those images; needs podman or docker; CONTAINER_RUN_FLAGS adds flags to `run`
	@./scripts/test/fetch-testcontainers.sh
	TEST_IMAGE=predastore TEST_IMAGE_DIRECTORY=$(PACKAGES) npm test -- test/cluster/host/image -w 1

docker: ## build the same images from the sources, with base images from a registry
	docker build --build-arg PREDASTORE_COMMIT="$$(git rev-parse --short=7 HEAD)" --tag predastore .
	docker build --file scripts/package/root.Dockerfile --tag predastore-root scripts/package

docker-up: ## run three nodes in containers, and print how to use them
	docker compose up --detach --wait
	@mkdir -p .cache && docker compose exec -T node1 predastore ca > .cache/docker-ca.pem
	@echo 'export AWS_ENDPOINT_URL=https://localhost:8443 AWS_CA_BUNDLE=$(CURDIR)/.cache/docker-ca.pem'
	@echo "export AWS_DEFAULT_REGION=us-east-1 AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=$$(docker compose exec -T node1 cat /keys/admin.secret)"

docker-down: ## stop them; their volumes stay (docker compose down --volumes)
	docker compose down

# As the Predastore in Go names them.
docker_s3d: docker
docker_compose_up: docker-up
docker_compose_down: docker-down

clean: ## remove what was built
	rm -rf dist bin coverage
