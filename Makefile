# Every target installs what it needs, so each works as the first command in a new clone.
#
# PYTHON=... selects another interpreter. INSTALLER=pip installs with pip and its configuration.
PYTHON ?= python$(shell cat .python-version)
V := .venv/bin
SETUP := .venv/.ready
# The version of every package in each environment. Those of the server are the image's.
PINS := tests/requirements

# Also for the environments that tests create.
export UV_CACHE_DIR ?= $(CURDIR)/.venv/cache

PIP := $(V)/pip --disable-pip-version-check --no-cache-dir
UV := (test -x $(V)/uv || $(PIP) install -q -c $(PINS)/dev.txt uv) && $(V)/uv --system-certs

# $(call install,ENVIRONMENT,PINS) installs those packages, LittleHorse's client and this checkout. It resolves nothing,
# because that client asks for older libraries and an older Python than it needs.
packages = --no-deps -r $(PINS)/$(1).txt -r $(PINS)/littlehorse.txt -e .
ifeq ($(INSTALLER),pip)
install = $(PIP) --python $(1)/bin/python install --ignore-requires-python $(call packages,$(2))
else
install = $(UV) pip install --python $(1)/bin/python --build-constraints $(PINS)/dev.txt $(call packages,$(2))
endif

# The tests start hundreds of processes, which must not compile the same modules again.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: $(shell sed -nE 's/^([a-z-]+):.*\#\#.*/\1/p' Makefile)

EVERYDAY := setup quickstart test test-all fuzz lint types proto docs console benchmark clean help-all
describe = sed -E 's/:.*\#\# /\t/' | expand -t 20

help: ## List the everyday targets
	@for target in $(EVERYDAY); do grep "^$$target:" Makefile; done | $(describe)

help-all: ## List all targets
	@grep -E '^[a-z-]+:.*##' Makefile | $(describe)

$(V)/python:
	$(PYTHON) -m venv .venv

.venv/.server: pyproject.toml deploy/requirements.txt | $(V)/python
	$(PIP) install --no-compile --no-deps -r deploy/requirements.txt -e .
	touch $@

setup: $(SETUP) ## Create .venv with Konik and the development tools
$(SETUP): pyproject.toml $(PINS)/dev.txt $(PINS)/littlehorse.txt | $(V)/python
	$(call install,.venv,dev)
	mkdir -p .mypy/konik
	for package in api httpclient objectstore statemachine cluster sdk server bench testing; do ln -sfn ../../$$package .mypy/konik/$$package; done
	touch .venv/.server $@

pins: | $(V)/python ## Pin the newest versions of all packages, for the image and for development
	$(UV) --version
	$(V)/python scripts/pins.py

programs: ## Install the programs that `test-all` needs, from Debian or conda-forge: NAMES="helm weed", or else all
	@$(PYTHON) -m tests.programs $(NAMES)

proto: setup ## Generate api/pb from api/proto
	scripts/make_proto.sh

# ruff and import-linter have no wildcard for a part of a module's name, and read no imports in strings.
IMPORTS_A_TEST := \btests(\.\w+)*\.test_|\bimport (.*, )?test_|^ +test_\w+( as \w+)?,$$

lint: setup ## ruff: lint and format, and no import of a test module
	$(V)/ruff check .
	$(V)/ruff format --check .
	@if grep -rnE --include='*.py' '$(IMPORTS_A_TEST)' tests scripts bench; then \
		echo "These lines import a test module. Move what they need into a support module."; exit 1; fi

types: setup ## mypy, strict
	$(NICE) $(V)/mypy

layers: setup ## import-linter: the order of packages
	$(V)/lint-imports

# Markers select the tests, and folders decide which run together. These only compute.
SIMULATED := $(addprefix tests/,contract engine explorer hazards limits linearisability migrations mutants scenarios sim \
	straight unit/statemachine unit/values workflows)
# The others have real processes, sockets or timers.
REAL := tests $(addprefix --ignore=,$(SIMULATED))
# Chromium drops its requests whenever another test adds a network interface.
BROWSER := tests/console
ALONE = $(shell grep -rl --include='test_*.py' mark.alone tests)

# With FILE_TIMES=PATH, each test file's time is appended to that table.
REPORT := -q -rfEs $(if $(FILE_TIMES),--times="$(FILE_TIMES)")
PYTEST := $(V)/pytest $(REPORT) --timeout 900
BY_FILE := --dist loadfile --no-loadscope-reorder

# What only computes runs beside the real nodes, at a priority at which it cannot starve them.
NICE := nice -n 10
simulated = $(NICE) $(PYTEST) $(1) -o cache_dir=.pytest_cache/simulated -n auto $(BY_FILE) $(SIMULATED)
CONCURRENTLY := --no-print-directory -j

# $(call real,PYTEST,ARGUMENTS). With REPEAT=1, it names each failed test and runs it once more, alone.
real = $(1) --cache-clear $(2) $(if $(REPEAT),|| { test $$? = 1 && echo "Repeating the failed tests" && \
	$(1) $(2) -n 0 -vv --last-failed --last-failed-no-failures none; })

test: lint layers ## Lint, types and the quick tests; needs only Python
	@$(MAKE) $(CONCURRENTLY) types test-simulated test-real

test-simulated: setup ## The quick tests that only compute
	$(call simulated)

test-real: setup ## The quick tests with real processes, sockets or timers
	$(call real,$(PYTEST),-n 2 $(BY_FILE) $(REAL))

test-all: test ## `test`, and then `test-slow`
	@$(MAKE) --no-print-directory test-slow

test-slow: setup ## The slow tests, with fixed seeds; needs the git history and `make programs`
	@$(V)/python -m tests.programs --check
	$(call real,$(PYTEST),-m "alone and not fuzz" $(ALONE))
	@$(MAKE) $(CONCURRENTLY) test-slow-simulated test-slow-real

test-slow-simulated: setup ## The slow tests that only compute
	$(call simulated,-m "slow and not fuzz")

test-slow-real: setup ## The other slow tests, except those that run alone
	$(call real,$(PYTEST),-m "slow and not fuzz and not alone" -n 3 $(BY_FILE) $(BROWSER))
	$(call real,$(PYTEST),-m "slow and not fuzz and not alone" -n 4 $(BY_FILE) $(REAL) --ignore=$(BROWSER))

# Each of the six searches gets a sixth of the time.
fuzz: export KONIK_FIRST_SEED := $(or $(SEED),$(shell date +%s | cut -c 2-))
fuzz: SHARE = $(shell $(V)/python -c 'print($(or $(MINUTES),30) * 10)')
fuzz: SEARCH = $(V)/pytest -q --seconds $(SHARE) --hypothesis-seed $(KONIK_FIRST_SEED)
fuzz: setup ## Search with fresh seeds, all parameters, mutants and chaos: MINUTES=30; SEED=1 repeats a search
	@$(V)/python -m tests.programs --check
	@echo "To repeat this search: make fuzz SEED=$(KONIK_FIRST_SEED)"
	$(SEARCH) -m fuzz -n auto $(SIMULATED)
	KONIK_ORACLE=1 $(SEARCH) -m "" -n auto tests/engine tests/explorer tests/migrations tests/workflows
	$(SEARCH) -m fuzz $(REAL)
	KONIK_TEST_PARTITIONS=3 $(SEARCH) -m "not fuzz" $(CLIENT_TESTS)
	$(V)/python -m tests.mutants --seconds $(SHARE)
	$(V)/python -m tests.chaos.chaos --seed $(KONIK_FIRST_SEED) --minutes $(shell $(V)/python -c 'print($(SHARE) / 60)')

CLIENT_TESTS = $(shell grep -l -e client_cluster -e shared_cluster tests/compat/test_*.py tests/processes/test_*.py) \
	tests/processes/test_sdk.py tests/processes/test_published_client.py

partitioned: setup ## The tests of the SDK and of LittleHorse's clients, against three partitions
	KONIK_TEST_PARTITIONS=3 $(V)/python -m pytest -q -rs -n 2 --dist loadfile $(CLIENT_TESTS)

dependencies: setup ## Test with the lowest and the newest versions that pyproject.toml allows; needs the package index
	$(V)/python scripts/dependency_versions.py lowest
	$(V)/python scripts/dependency_versions.py newest
	$(V)/python scripts/pins.py --check

releases: setup ## Record the data and the log entries of the last release, from git history
	$(V)/python -m tests.releases.record_data
	$(V)/python -m tests.releases.histories

console: setup ## Build the console and test it in a browser; needs Node
	$(V)/python scripts/console_contract.py
	cd console && npm ci --no-audit --no-fund && npm run check && npm run build
	KONIK_DOCUMENTS=1 $(V)/pytest -q -m "not fuzz" tests/console

quickstart: .venv/.server ## Run a workflow on three nodes and kill the leader meanwhile
	$(V)/python examples/quickstart/run.py

reference: setup ## Record what LittleHorse does, for tests/compat: SERVER=127.0.0.1:3023 ONLY="threads tasks"
	$(V)/python -m tests.compat.reference $(if $(SERVER),--server $(SERVER)) $(ONLY)

reference-topics: setup ## Record LittleHorse's output topics: SERVER=127.0.0.1:3023 BROKERS=127.0.0.1:9092 CLUSTER=cluster1
	$(V)/python -m tests.integrations.export.reference --server $(SERVER) --brokers $(BROKERS) --cluster $(or $(CLUSTER),cluster1)

permissions: setup ## Update the table of permissions in docs/reference/permissions.md
	$(V)/python -m tests.contract.permissions

compare: setup ## Compare random workflows on LittleHorse and Konik: SERVER=127.0.0.1:3023 FIRST=1 SEEDS=100
	$(V)/python -m tests.compat.random_workflows --server $(SERVER) \
		--first $(or $(FIRST),1) --seeds $(or $(SEEDS),100)

probes: setup ## Compare random expressions on LittleHorse and Konik: SERVER=127.0.0.1:3023 SEED=1 COUNT=1000
	$(V)/python -m tests.compat.probes --server $(SERVER) --seed $(or $(SEED),1) --count $(or $(COUNT),1000)

scale: setup ## Run and retain 200,000 WfRuns
	$(V)/python -m tests.processes.scale --wf-runs 200000

crash: setup ## Kill all nodes at once, repeatedly
	$(V)/pytest -q -m "" tests/processes/test_crash.py --rounds 10

chaos: setup ## Inject faults into real nodes: MINUTES=5, or 0 for each kind once; SEED=1; NODES=5; PARTITIONS=4; SPLITS=1; WRITE=--write updates docs/reliability.md
	$(V)/python -m tests.chaos.chaos --minutes $(or $(MINUTES),5) $(if $(SEED),--seed $(SEED)) \
		--nodes $(or $(NODES),3) --partitions $(or $(PARTITIONS),1) --splits $(or $(SPLITS),0) $(WRITE)

distance: setup ## Measure three nodes behind delayed, thin links
	$(V)/python -m tests.chaos.distance

failovers: setup ## Measure five ways to lose the leader: TIMES=50; WRITE=--write updates it too
	$(V)/python -m tests.chaos.failover --times $(or $(TIMES),50) $(WRITE)

steady: setup ## Count elections under full load: MINUTES=30
	$(V)/python -m tests.chaos.steady --minutes $(or $(MINUTES),30)

kubernetes: setup ## Test the chart on the cluster of KUBECONFIG, with IMAGE=REPOSITORY:TAG, BEFORE=…, EVENTS=…; WRITE=--write as above
	$(V)/python -m tests.kubernetes.journey --image "$(IMAGE)" $(if $(BEFORE),--before "$(BEFORE)") $(if $(EVENTS),--events $(EVENTS)) $(WRITE)

restore-drill: setup ## Lose a cluster on Kubernetes and restore it from a bucket: IMAGE as above; ADDRESS=this machine's, for the pods
	$(V)/python -m tests.kubernetes.drill --image "$(IMAGE)" --address "$(ADDRESS)"

machines: setup ## Run the events of `kubernetes`, without the split, on separate systemd machines
	$(V)/python -m tests.operations.journey

starvation: setup ## Give nodes on Kubernetes a fifth of a core each: IMAGE as above; MINUTES=10
	$(V)/python -m tests.kubernetes.starvation --image "$(IMAGE)" --minutes $(or $(MINUTES),10)

# The other systems are not in .venv.
WITH_PEERS := $(filter peers queues,$(PART))
benchmark: $(if $(WITH_PEERS),comparison-setup,setup) ## Compare speed with the last release, or run PART="jobs disk"; OPTIONS=--help lists the parts; WRITE=--write updates docs/performance.md
ifneq ($(filter peers,$(PART)),)
	npm install --prefix .venv-comparison --ignore-scripts --no-audit --no-fund $$(grep -v '^#' $(PINS)/comparison-npm.txt)
endif
	$(if $(WITH_PEERS),.venv-comparison/bin,$(V))/python -m scripts.benchmark $(PART) \
		$(if $(LITTLEHORSE),--littlehorse "$(LITTLEHORSE)") $(if $(PIDS),--pids "$(PIDS)") $(OPTIONS) $(WRITE)

sim: setup ## Simulate whole nodes: SEED=1 SEEDS=200 STEPS=20000
	$(V)/python -m tests.sim.run_nodes $(or $(SEED),1) $(or $(SEEDS),200) inf $(or $(STEPS),20000)

explore: setup ## Check the laws of a run in every small history, and print the violations: OPTIONS=--help
	$(V)/python -m tests.explorer $(OPTIONS)

mutants: setup ## Break each safety rule, and check that its test fails: ONLY=text
	$(V)/python -m tests.mutants $(if $(ONLY),--only "$(ONLY)")

dist: setup ## Build the wheel
	rm -rf build dist && $(V)/python -m build -q --wheel

release: setup ## Cut a release into dist/: VERSION=0.1.0; the image over BASE, if that is set
	$(V)/python scripts/release.py "$(VERSION)"

docs: setup ## Write docs/reference from the code, and build the site: build/site/docs/index.html
	$(V)/python scripts/reference.py
	$(V)/sphinx-build -q -W --keep-going -c docs . build/site

comparison-setup: $(V)/python ## Install the systems that Konik is compared with into .venv-comparison
	test -x .venv-comparison/bin/python || $(PYTHON) -m venv .venv-comparison
	$(call install,.venv-comparison,comparison)

comparison: comparison-setup ## Write the table in docs/comparison.md; needs a server (LHC_API_PORT) and Temporal's program (TEMPORAL)
	.venv-comparison/bin/python scripts/comparison.py

clean: ## Remove build output
	rm -rf .venv .venv-comparison .mypy .mypy_cache .ruff_cache .pytest_cache .import_linter_cache build dist *.egg-info
