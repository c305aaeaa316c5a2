# Every target works on a fresh machine with Go alone, unless it says what else it needs.
GO ?= go
BIN := bin/sluice

# The version comes from the build information: the tag, or the next release with the date and commit. A tree without
# git (or one that git refuses to read) has "devel" in place of those two.
VCS := $(shell git -C $(CURDIR) status --porcelain >/dev/null 2>&1 && echo true || echo false)

# Releases 0.1 to 0.13. Their data must keep working. Targets that use them need the git history.
RELEASED := 2d8f9d3 1348085 9a30bd80 30fe13f9 a64e3349 b9282887 65430c51 ffb3d521 3bcef3ec f8ab2d1a 21fbca5b 5de1d5db f2f97b96

# Pinned tools, installed on first use. All checkouts share them, so each folder's name has the version.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/sluice/tools
checksum = $(firstword $(shell cksum <$(1)))
LINT_VERSION := v2.16.0
LINT := $(TOOLS)/golangci-lint-$(LINT_VERSION)/golangci-lint
ZENSICAL := $(TOOLS)/zensical-$(call checksum,compat/programs/site/requirements.txt)
AZURITE_PINS := log/remotetest/azurite/testdata
AZURITE := $(TOOLS)/azurite-$(call checksum,$(AZURITE_PINS)/package-lock.json)
# Later versions of SeaweedFS enable telemetry by default.
SEAWEEDFS := $(TOOLS)/conda/seaweedfs-4.18
MINIO := $(TOOLS)/conda/minio-server-2025.01.20
KUBERNETES := $(TOOLS)/conda/kubernetes-1.34
HELM := $(TOOLS)/conda/helm
NGINX := $(TOOLS)/conda/nginx
PROMETHEUS := $(TOOLS)/prometheus
SLUICE_WEED ?= $(SEAWEEDFS)/bin/weed
SLUICE_MINIO ?= $(MINIO)/bin/minio
SLUICE_NGINX ?= $(NGINX)/sbin/nginx

GO_DIRS := doc.go docs kafkaproto log replica controller txn cmd compat

# What drives clients of others, or runs for long, has targets of its own.
FOREIGN := /compat/suites/(clients|chaos|upgrade|platforms)(/|$$)
# Most tests of these packages run whole clusters in process, in virtual time. The names of the others end in OnBinary.
CLUSTER := $(addprefix ./compat/suites/,combination operations queues security mirror schemas tiering views groups internaltopics transactions prepared zones isolation)
# The tests of these need the built binary or another program, except the console's that are named …InBubble.
E2E := $(addprefix ./compat/suites/,console rolling crash diff docs) ./cmd/sluice/broker/features/objects/objectstore
# These take the built binary to its limits of memory and size.
LIMITS := $(addprefix ./compat/suites/,memory scale)
# make test runs these without a build tag, so it reuses what make build has compiled.
QUICK := $(addsuffix /...,./kafkaproto ./log ./replica ./controller ./txn ./cmd/sluice/broker/api ./cmd/sluice/broker/assembly ./cmd/sluice/broker/access ./cmd/sluice/broker/forward)
# make test-rest runs what no other target does. make verify runs compat/tidy, and the tests of log/iolock need the tag.
ELSEWHERE = $(shell $(GO) list $(QUICK) $(CLUSTER) $(E2E) $(LIMITS) ./compat/suites/smoke ./compat/tidy)
REST = $(filter-out $(ELSEWHERE),$(shell $(GO) list ./... | grep -vE '$(FOREIGN)')) ./log/iolock

# The tests of CLUSTER that also run under the race detector: a pattern, and the packages in which it matches.
RACE_SAMPLE := ShareGroupsSurviveKills|TestQueueCommands|StandbyTakesOver|SecuredMirror|UploadsSurviveKilledLeaders|RestoreAfterFailures|TestFailover
RACE_SAMPLE_PACKAGES := $(addprefix ./compat/suites/,queues mirror tiering schemas)

# franz-go needs this tag in a synctest bubble. Except for make test, the targets that test or vet many packages all set it, and so share what is compiled.
TAG := synctests
# With -vet=off, as verify has vetted all.
TEST := $(GO) test -vet=off -tags $(TAG)

# Kafka's own tools: a script that runs each by its name, or a folder of kafka-*.sh.
KAFKA ?= $(abspath compat/rigs/kafka/kafka)

FUZZTIME ?= 20s

CORES := $(shell getconf _NPROCESSORS_ONLN)
# Some tests mostly wait, so make test runs one more package than there are cores.
TEST_JOBS ?= $(shell echo $$(($(CORES) + 1)))
# CI raises this, because it runs make cluster at idle priority.
CLUSTER_TIMEOUT ?= 20m
# The directory for the files of make cluster, if not the usual temporary one. CI names one in memory.
CLUSTER_TMP ?=

# Property tests draw the same cases in every run. RAPID_SEED=0 draws new ones.
export RAPID_SEED ?= 1

# The broker, its tests and vet share what is compiled. Debug information and the compiler's garbage collector would add a third
# to the time. Stack traces and profiles do not need that information; for a debugger, use go build.
# Each compiler may take 1 GiB. The caller's GOFLAGS win, so GOFLAGS=-toolexec=env or -p=1 builds in less memory
# (for make test, TEST_JOBS=1).
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=env GOGC=off GOMEMLIMIT=1GiB' $(GOFLAGS)

.PHONY: help build run test test-all test-rest cluster e2e console-kafka limits release-check stress verify generate tidy schema race race-libraries race-build tools lint lint-new releases upgrade upgrade-all darwin arm64 archives fuzz fuzz-build bench diff compat kafka-tests kafka-tests-short kafka-tests-install chaos drill drill-short xa soak site dist dist-test clean

help: ## this list
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## /\1\t/' | expand -t 14

build: ## the static binary, bin/sluice
	$(GO) build -buildvcs=$(VCS) -o $(BIN) ./cmd/sluice

run: build ## a broker on localhost:9092 that keeps its data
	$(BIN) serve --override listeners=PLAINTEXT://localhost:9092 --override sluice.schema.registry.listeners=localhost:8081 \
		--override sluice.schema.registry.port.fallback=true

# Most tests and commands have small heaps, so the garbage collector would run all the time. In chaos, compat, drill and
# limits, brokers keep the default.
test test-rest race race-libraries cluster verify darwin e2e upgrade: export GOGC ?= 400
TEST_FLAGS = -p $(TEST_JOBS) $(if $(FULL),,-short)

test: build ## the tests of the libraries and the request path, then the main job on three brokers (FULL=1 for all seeds)
	@$(GO) test -vet=off $(TEST_FLAGS) $(QUICK); status=$$?; \
	SLUICE_BIN=$(abspath $(BIN)) $(GO) test -vet=off -count=1 ./compat/suites/smoke && exit $$status

test-all: test test-rest cluster ## all tests that need only Go

test-rest: ## the tests of the front ends and features, the simulator, and the main job under each fault (FULL=1 for all seeds)
	@$(TEST) $(TEST_FLAGS) $(REST); status=$$?; \
	$(TEST) -tags $(TAG),invariants ./kafkaproto/batch && exit $$status

# A bubble's goroutines mostly run one after the other, so a second thread would only spin and wake the first.
# make stress keeps all threads.
CLUSTER_TEST = $(TEST) -count=1 -timeout $(CLUSTER_TIMEOUT) -parallel $(CORES) -exec 'env GOMAXPROCS=1 $(CLUSTER_TMP:%=TMPDIR=%)'

cluster: ## the features on whole clusters, in process and in virtual time
	@export SLUICE_BIN=only-tests-named-OnBinary-may-use-it; \
	$(CLUSTER_TEST) -skip OnBinary $(CLUSTER); status=$$?; \
	$(CLUSTER_TEST) -run InBubble ./compat/suites/console && exit $$status

WITH_STORES = SLUICE_AZURITE=$(AZURITE)/node_modules/.bin/azurite-blob SLUICE_WEED=$(SLUICE_WEED) SLUICE_MINIO=$(SLUICE_MINIO)
E2E_TEST = $(WITH_STORES) SLUICE_NGINX=$(SLUICE_NGINX) SLUICE_BIN=$(abspath $(BIN)) $(TEST) -count=1 -parallel 4 -timeout 20m

e2e: build $(AZURITE)/installed ## features end to end, on clusters of the built binary (needs Chromium, curl, npm, nginx, SeaweedFS and MinIO)
	@$(E2E_TEST) -run OnBinary $(CLUSTER); status=$$?; $(E2E_TEST) -skip 'InBubble|FromApacheKafka' $(E2E) && exit $$status

console-kafka: build ## the console with Apache Kafka: a mirror with TLS and SASL, and Java members (needs Chromium, a JDK and Maven)
	$(KAFKA) install
	@$(E2E_TEST) -run FromApacheKafka ./compat/suites/console

limits: build ## the built binary at its memory limit, and with the largest records, groups and requests
	@$(E2E_TEST) $(LIMITS)

release-check: ## before a release: the slow checks that .ci/run omits (as root; installs what they need)
	.ci/run release

stress: export PATTERN := $(value RUN)
stress: ## repeat tests under CPU load (PKG=./log/store RUN=TestName; COUNT=30, LOAD=busy processes, one for each core)
	@$(WITH_STORES) GO="$(GO)" GOFLAGS="$(GOFLAGS) -tags=$(TAG)" compat/stress.sh "$(PKG)" "$$PATTERN" $(or $(COUNT),30) $(LOAD)

verify: ## formatting, vet, repository rules, generated docs
	@status=0; \
	out=$$(find $(GO_DIRS) -name '.?*' -prune -o -name '*.go' -print0 | xargs -0 gofmt -l); test -z "$$out" || { echo "not formatted by gofmt:"; echo "$$out"; status=1; }; \
	$(GO) vet -tags $(TAG),kafka,upgrade ./... || status=1; \
	$(TEST) ./compat/tidy || status=1; \
	$(TEST) -run 'Generated|Links|Parse|Replace|WordBudget' ./compat/suites/docs && exit $$status

generate: ## regenerate the docs tables that derive from the code
	$(GO) test -count=1 ./compat/suites/docs -run TestGenerated -update
	$(GO) test -count=1 ./cmd/sluice/cli ./cmd/sluice/calls/health -run TestGenerated -update
	$(GO) test -count=1 ./compat/tidy -update

schema: ## regenerate the request layouts from Kafka's message definitions (needs a JDK and Maven)
	$(GO) run ./compat/rigs/kafka/schemagen "$$(compat/rigs/kafka/kafka install)"/kafka-clients-*.jar \
		"$$(KAFKA_VERSION=3.9.1 compat/rigs/kafka/kafka install)"/kafka-clients-*.jar cmd/sluice/broker/api/internal/schema

tidy: ## go.mod and go.sum hold what is imported, no more
	$(GO) mod tidy -diff

# The race detector makes a test that copies much data ten times slower. So it omits the slowest packages that have only
# one goroutine, and the sweeps. kafkaproto/batch runs once, with its invariants.
SEQUENTIAL_PACKAGES := /(kraft|ops/manual|controller/(config|meta|placement)|kafkaproto/feature|log/(keyindex|producer)|replica/group|share/internal/window)$$
RACE_SKIPPED := compat/sweeps.txt
RACE_OMITTED := /compat/|/kafkaproto/batch$$|$(SEQUENTIAL_PACKAGES)
# CORE=1 keeps the libraries and the broker's request path. It omits the front ends, the features and their clusters,
# the balancer, whose tests step a manual clock, and the largest tests.
ifdef CORE
RACE_OMITTED := $(RACE_OMITTED)|/cmd/sluice/(cli|web|ops|broker/features)(/|$$)|/controller/balancer$$|/log/schema/
RACE_SKIPPED += compat/large.txt
RACE_SAMPLE_PACKAGES :=
endif
RACE_SKIP = $(shell sed '/^\#/d' $(RACE_SKIPPED) | paste -sd '|' -)
# CORE=1 also omits the packages that import none of these, even in tests. Their callers still run them under the detector.
RACE_IMPORTS := $(if $(CORE),[ ](sync|sync/atomic|testing/synctest)[ ],.)
WITH_IMPORTS := {{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}} .
RACE_PACKAGES = $(shell $(GO) list -f '$(WITH_IMPORTS)' ./... | grep -E '$(RACE_IMPORTS)' | cut -d' ' -f1 | grep -vE '$(RACE_OMITTED)') ./compat/suites/mainjob
RACE_TEST := $(TEST) -race -timeout 25m

# By default, each test binary sleeps for a second before it exits.
race race-libraries: export GORACE ?= atexit_sleep_ms=0
race race-libraries race-build: export CGO_ENABLED := 1
race: ## the tests under the race detector (needs a C compiler; CORE=1 omits front ends and features)
	@$(RACE_TEST) -short -skip '^($(RACE_SKIP))$$' $(RACE_PACKAGES); status=$$?; \
	$(RACE_TEST) -tags $(TAG),invariants ./kafkaproto/batch || status=1; \
	$(if $(RACE_SAMPLE_PACKAGES),$(RACE_TEST) -count=1 -run '$(RACE_SAMPLE)' -skip OnBinary $(RACE_SAMPLE_PACKAGES) &&) exit $$status

race-libraries: RACE_SKIPPED += compat/large.txt
race-libraries: ## the part of make race that CI runs: log and replica, without their largest tests
	@$(RACE_TEST) -short -skip '^($(RACE_SKIP))$$' $(shell $(GO) list ./log/... ./replica/... | grep -vE '$(RACE_OMITTED)|/log/schema/')

race-build: ## only compile what make race needs
	@$(GO) list -export -deps -test -tags $(TAG) -race $(RACE_PACKAGES) $(RACE_SAMPLE_PACKAGES) >/dev/null

tools: $(addsuffix /installed,$(AZURITE) $(SEAWEEDFS) $(MINIO) $(NGINX) $(KUBERNETES) $(HELM) $(PROMETHEUS)) ## install the servers for e2e, compat and dist-test (needs npm, micromamba, apt and Maven)
	test ! -f $(KAFKA) || $(KAFKA) install
	$(GO) mod download

$(SEAWEEDFS)/installed: SPEC = $(subst -,=,$(notdir $(SEAWEEDFS)))
$(MINIO)/installed: SPEC = $(subst server-,server=,$(notdir $(MINIO)))
$(KUBERNETES)/installed: SPEC = $(subst -,-server=,$(notdir $(KUBERNETES))) etcd
$(HELM)/installed: SPEC = kubernetes-helm
$(NGINX)/installed: SPEC = nginx
$(TOOLS)/conda/%/installed:
	rm -rf $(@D) && micromamba create -qy -p $(@D) -c conda-forge $(SPEC) && touch $@

# The package is only unpacked, because installing it starts a service.
$(PROMETHEUS)/installed:
	rm -rf $(@D) && mkdir -p $(@D)
	cd $(@D) && apt-get update -q && apt-get download -q prometheus && dpkg-deb -x prometheus_*.deb . && touch $@

$(AZURITE)/installed:
	mkdir -p $(@D) && cp $(addprefix $(AZURITE_PINS)/,package.json package-lock.json .npmrc) $(@D)
	cd $(@D) && npm ci && touch $@

$(LINT):
	GOBIN=$(@D) $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION)

lint: $(LINT) ## golangci-lint on the whole module
	$(LINT) run ./...

lint-new: $(LINT) ## golangci-lint on the files added since the first release
	compat/lint.sh $(LINT) $(firstword $(RELEASED))

releases: ## build the latest release, which make upgrade runs, unless it is under ~/.cache/sluice
	GO="$(GO)" compat/release.sh $(lastword $(RELEASED))

upgrade: build ## rolling upgrade from the latest release and rollback, under load; opens the data of every release (the clients need a JDK, Maven, Python and npm)
	SLUICE_BIN=$(abspath $(BIN)) $(GO) test -vet=off -count=1 -parallel 4 -timeout 30m ./compat/suites/upgrade

upgrade-all: build ## also the tests that build the older releases (needs a JDK and Maven)
	SLUICE_BIN=$(abspath $(BIN)) $(GO) test -vet=off -count=1 -timeout 60m -tags upgrade ./compat/suites/upgrade ./compat/suites/prepared
	SLUICE_BIN=$(abspath $(BIN)) REPAIR=1 compat/run import

darwin: ## type-check all code and tests for macOS on arm64
	$(TEST) -count=1 -timeout 60m -run Darwin ./compat/suites/platforms

arm64: ## write, kill and read with the binary for Linux on arm64 (needs qemu-user)
	$(TEST) -count=1 -timeout 30m -run ARM64 ./compat/suites/platforms

archives: build ## write a release's data to compat/suites/upgrade/testdata, if it is not there (RELEASE=commit, by default the latest)
	SLUICE_BIN=$(abspath $(BIN)) $(GO) test -vet=off -count=1 -timeout 30m -tags upgrade -run TestNewArchives/$(or $(RELEASE),$(lastword $(RELEASED))) ./compat/suites/upgrade -save

fuzz: ## every fuzz target, for FUZZTIME each (20s)
	@GO="$(GO)" FUZZTIME="$(FUZZTIME)" compat/fuzz.sh

fuzz-build: ## only compile the fuzz targets, into FUZZDIR, where make fuzz then finds them
	@GO="$(GO)" FUZZTIME="$(FUZZTIME)" compat/fuzz.sh build

# The cases of make bench that compare brokers. docs/contributing/benchmarks.md describes them.
BENCH_clients = BENCH="$(BENCH)" compat/programs/bench/manual.sh clients
BENCH_kafka = bin/bench $(BENCH)
BENCH_volume = bin/bench -volume -pairs 1 $(BENCH)
BENCH_full = bin/bench -full -pairs 1 $(BENCH)
BENCH_overload = bin/bench -overload -pairs 1 $(BENCH)
BENCH_distance = bin/bench -distances 1,30,70 -pairs 1 -warm 20m $(BENCH)
BENCH_age = bin/bench -age $(BENCH)
BENCH_zones = { compat/programs/bench/zones_clients/run install; bin/bench -zones $(BENCH); }
BENCH_deployed = BENCH="$(BENCH)" compat/programs/bench/manual.sh deployed
BENCH_manual = BENCH="$(BENCH)" compat/programs/bench/manual.sh $(PARTS)

bench: ## the Go benchmarks; or a comparison: CASE=clients, kafka, deployed, volume, full, overload, distance, zones, age or manual (BENCH="-only consume")
ifdef CASE
	$(if $(BENCH_$(CASE)),,$(error there is no benchmark named $(CASE)))
	$(GO) build -buildvcs=false -o bin/bench ./compat/programs/bench
	export GO="$(GO)" SLUICE_BIN=$(or $(SLUICE_BIN),$(abspath $(BIN))) SLUICE_WEED=$(SLUICE_WEED); $(BENCH_$(CASE))
bench: $(if $(SLUICE_BIN),,build) $(if $(filter zones manual,$(CASE)),$(SEAWEEDFS)/installed)
else
	$(GO) test -run '^$$' -bench . -benchmem -count $(or $(COUNT),1) $(shell $(GO) list ./... | grep -v /compat/) ./compat/programs/bench
endif

diff: ## responses compared field by field with those recorded from Apache Kafka 4.4
	$(GO) test -count=1 ./compat/suites/diff

chaos: build ## three and five brokers through faults, also under seven default producers (as root: network namespaces, full disks)
	SLUICE_BIN=$(abspath $(BIN)) $(GO) test -vet=off -count=1 -timeout 15m -v ./compat/suites/chaos

drill: $(if $(SLUICE_BIN),,build) ## how long real clients wait in each failure of a broker, as root, in 20 minutes (DRILL="-systems kafka,sluice -faults kill")
	SLUICE_BIN=$(abspath $(or $(SLUICE_BIN),$(BIN))) compat/suites/drill/run $(DRILL)

drill-short: DRILL = -faults isolate -watch 15s -grace 90s -apps '^([a-z-]+(.all)?|franz-go.rack|java.share|kcat.single)$$'
drill-short: drill ## each client must write and read while its broker is cut off from its peers (as root; about a minute)

xa: build ## two-phase commit with Postgres through kill -9 of each participant (needs Debian's postgresql)
	cd compat/suites/xa && $(GO) vet ./... && SLUICE_BIN=$(abspath $(BIN)) $(GO) test -vet=off -count=1 -v .

soak: ## the randomized tests at full length (SOAK="-only kill")
	$(GO) run ./compat/programs/soak $(SOAK)

compat: build ## third-party clients and tools against the built broker (installs them under ~/.cache/sluice; SUITES="go java")
	@SLUICE_BIN=$(abspath $(BIN)) compat/run $(SUITES); status=$$?; \
	command -v java >/dev/null && test -e "$(KAFKA)" || { echo "!! SKIPPED tutorial: no JVM, or no Kafka's tools at $(KAFKA)"; exit $$status; }; \
	SLUICE_BIN=$(abspath $(BIN)) SLUICE_README="$(KAFKA)" $(GO) test -vet=off -count=1 -run Readme ./compat/suites/docs && exit $$status

kafka-tests: export PATTERN := $(value RUN)
kafka-tests: $(if $(SLUICE_BIN),,build) ## Apache Kafka's own integration tests (needs Linux, a JDK and Maven; RUN=Class#method, KAFKA_TESTS="-replicated" or "-kafka")
	$(GO) run ./compat/suites/kafkatests -bin $(or $(SLUICE_BIN),$(BIN)) $(KAFKA_TESTS) $${PATTERN:+"$$PATTERN"}

kafka-tests-short: KAFKA_TESTS = -short -jobs 3 $(SLUICE_ARTIFACTS:%=-out %/kafka-tests)
kafka-tests-short: kafka-tests ## the fixed part of them that CI runs, in under five minutes

kafka-tests-install: ## only fetch their jars and compile their harness, under ~/.cache/sluice
	$(GO) run ./compat/suites/kafkatests -install

site: ## the manual as a static website with search, in bin/site; fails on a broken link (needs the Python of .python-version)
	compat/suites/clients/venv $(ZENSICAL) compat/programs/site/requirements.txt
	rm -rf bin/site bin/site-source
	$(ZENSICAL)/bin/python compat/programs/site/stage.py bin/site-source
	cd bin/site-source && $(ZENSICAL)/bin/zensical build --strict
	mv bin/site-source/html bin/site && rm -r bin/site-source
	@echo "to read it: python3 -m http.server -b 127.0.0.1 -d bin/site"

dist: ## archives, deb, rpm, images and the Helm chart, in dist/ (PLATFORMS=linux/amd64,darwin/arm64)
	$(GO) -C cmd/sluice/packaging/release run . -platforms "$(PLATFORMS)"

dist-test: ## install and run the host's packages, also under systemd, and the image and chart (as root; needs the tools in docs/contributing/testing.md)
	PATH="$$PATH:$(HELM)/bin:$(KUBERNETES)/bin:$(PROMETHEUS)/usr/bin" $(GO) -C cmd/sluice/packaging/release test -vet=off -count=1 -parallel 4 -timeout 40m .

clean: ## remove build output
	rm -rf bin dist
