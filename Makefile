# `make demo` and `make test` need nothing but Python 3.11 to 3.14 and make; the rest they set up by themselves.
.DEFAULT_GOAL := help
.PHONY: help demo check test test-more durations coverage test-oldest test-against test-sparks test-lakehouse test-cluster test-hosts test-arm lock fixtures kills soak lint bench profile docs notebooks clean
MAKEFLAGS += --no-print-directory

VENV := .venv
BIN := $(VENV)/bin
JOBS ?= 2
LOCK := conf/requirements.txt
READY := $(VENV)/.ready
READY_FOR_DEMO := $(VENV)/.ready-for-demo

# Spark starts its Python workers itself: they must be the environment's Python too. A bench or a test that is run by hand
# with the environment active needs none of this.
SPARK := JAVA_HOME="$$(scripts/find-java.sh)" && export JAVA_HOME && \
	PATH="$(abspath $(BIN)):$$PATH" PYSPARK_PYTHON="$(abspath $(BIN))/python" SPARK_CONF_DIR="$(CURDIR)/conf"

# Tests start hundreds of processes, each of which would compile the sources again.
unexport PYTHONDONTWRITEBYTECODE

PYTEST = $(if $(LONG),PBIO_LONG=1) $(BIN)/python -m pytest -n $(JOBS) --dist loadgroup

# Runs a command while the linters run, and shows their findings after its output. It fails if either fails.
beside_lint = mkdir -p build; $(MAKE) lint >build/lint.log 2>&1 & lint=$$!; status=0; \
	$(1) || status=1; wait $$lint || status=1; cat build/lint.log; exit $$status

help:  ## Show this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@printf '\n  %s\n  %s\n' 'Missing system packages (Python, Java, the tools of tests) are named, and then installed.' \
		'PBIO_NO_INSTALL=1 installs none, and prints the commands instead.'

demo: $(READY_FOR_DEMO)  ## Sample this machine through three generations of a sender and read it all with Spark
	@$(SPARK) $(BIN)/python demo/monitor.py

check: $(READY)  ## Before a commit: lint, the fastest tests, and a seed of each model
	@$(call beside_lint,$(PYTEST) --tier check)

# Tests whose tool is missing are skipped. Without Python or Java, a later step fails.
test:  ## Lint, and test each feature, in Spark too; JOBS=2 files at a time, LONG=1 for the thorough forms
	@scripts/install-for-tests.sh $(BIN)/python g++ || true
	@$(MAKE) --silent $(READY)
	@$(call beside_lint,$(SPARK) $(PYTEST) --tier test)

test-more:  ## Run all other tests: servers, browsers, kills, notebooks, the oldest Spark; installs their tools
	@scripts/install-for-tests.sh $(BIN)/python mvn npm go g++ clang zstd logrotate chromium gcc-m32 || true
	@$(MAKE) --silent $(READY)
	@$(SPARK) $(PYTEST) --tier more

durations: $(READY)  ## Time all tests with an empty kernel cache, which decides their tiers
	@rm -rf build/kernels
	@$(SPARK) ECODE_CACHE_DIR="$(CURDIR)/build/kernels" $(PYTEST) --store-durations

coverage: $(READY)  ## Report line and branch coverage, and choose the slow tests that `make test` needs for it
	@$(SPARK) $(PYTEST) --cov=ecode --cov=morph --cov=pbio_spark --cov-branch --cov-context=test
	@$(BIN)/python -m pytest --collect-only -p tests.tiers -p tests.covering -qq

ifeq ($(VENV),.venv)
test-oldest:  ## Run the tests with the oldest dependencies that pyproject.toml allows; ONLY=tests/cli picks some
	@PYTHON=python3.11 $(MAKE) test-oldest VENV=build/oldest LOCK=conf/requirements-oldest.txt
else
# Old libraries use what their own dependencies have deprecated since; Spark 4.0 and s3fs leave sockets open.
test-oldest: $(READY)
	@$(SPARK) $(PYTEST) -W ignore::DeprecationWarning -W ignore::ResourceWarning \
		-W "ignore:coroutine 'ClientCreatorContext.__aexit__' was never awaited" $(ONLY)
endif

test-against: $(READY)  ## Check that jobs which were right on the commit RELEASE (1.6.0) give the same values; SEEDS=100
	@$(BIN)/python -m tests.releases.compare $(or $(RELEASE),ca79db1f) $(or $(SEEDS),100)

test-sparks: $(READY)  ## Run the main Spark tests on each minor version of Spark; ONLY=4.1.4 picks some
	@$(SPARK) $(BIN)/python -m tests.platforms.sparks $(ONLY)

test-lakehouse: $(READY)  ## Run all tests with Delta and Iceberg, also a killed driver, running queries and Declarative Pipelines; needs Maven
	@$(SPARK) $(BIN)/python -m tests.lakehouse.test_session -k "$(ONLY)"

test-cluster:  ## Ship the wheel to YARN and run jobs on HDFS, also with Kerberos; ONLY=client picks tests by name
	@scripts/install-for-tests.sh $(BIN)/python mvn kinit || true
	@$(MAKE) --silent $(READY)
	@$(SPARK) $(BIN)/python -m pytest tests/hadoop/cluster.py -k "$(ONLY)"

test-hosts:  ## Run channels between three hosts with faults; needs Linux and root; SEEDS="1 2", ONLY=drawn picks tests
	@scripts/install-for-tests.sh $(BIN)/python ip nft unshare || true
	@scripts/isolated.sh true
	@$(MAKE) --silent $(READY)
	@PBIO_SEEDS="$(SEEDS)" scripts/isolated.sh $(BIN)/python -m pytest -sv --tb=short --no-showlocals tests/hosts/scenarios.py -k "$(ONLY)"

test-arm: $(READY)  ## Run the README's examples without Spark on emulated ARM Linux; needs micromamba or conda
	@$(BIN)/python -m tests.platforms.arm

lock:  ## Pin the versions in conf/ again after a change of pyproject.toml; UPGRADE=1 takes the newest
	@scripts/lock.sh $(if $(UPGRADE),--upgrade)

fixtures: $(READY)  ## At a release: keep what this version stores and offers in tests/releases
	@$(SPARK) $(BIN)/python -m tests.releases.add

kills: $(READY)  ## Kill writers, Spark streams, subscribers and gateways KILLS times (100) while code and parameters change
	@$(SPARK) PBIO_KILLS=$(or $(KILLS),100) $(BIN)/python -m pytest -s -m kills

soak: $(READY)  ## Run the long forms of tests of channels and gateways only; ONLY=tests/connectors/gateways picks some
	@$(SPARK) PBIO_LONG=1 $(BIN)/python -m pytest $(or $(ONLY),tests/channels tests/spark/channels/test_kills.py tests/connectors/gateways)

lint: $(READY)  ## ruff, mypy --strict, and the direction of imports
	@status=0; $(BIN)/ruff check --quiet . || status=1; $(BIN)/ruff format --check . || status=1; \
	$(BIN)/mypy || status=1; $(BIN)/lint-imports --no-cache --no-logo || status=1; exit $$status

bench: $(READY)  ## Benchmarks, two things side by side; ONLY="decode encode" picks some, CLOCK=cpu takes CPU time
	@$(SPARK) BENCH_CLOCK=$(or $(CLOCK),wall) $(BIN)/python -m benchmarks $(ONLY)

profile: $(READY)  ## Where the time of tasks goes; WHAT=write (or read, write-channel, stream-in, stream-out), KIND=list picks rows
	@$(SPARK) $(BIN)/python -m benchmarks.spark.stages $(or $(WHAT),write) $(KIND)

docs: $(READY)  ## Write the generated pages of docs/, and build the manual as a site in build/site
	@$(BIN)/python docs/reference/generate.py
	@NO_MKDOCS_2_WARNING=1 $(BIN)/python -m mkdocs build

notebooks: $(READY)  ## Run the notebooks, and store with them what they show
	@$(SPARK) $(BIN)/python -m tests.test_notebooks

clean:  ## Remove the environment and everything that can be made again
	rm -rf $(VENV) .mypy_cache .pytest_cache .ruff_cache .hypothesis .coverage build dist spark-warehouse metastore_db derby.log
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

# The tools that build this package and pyspark are pinned, too.
INSTALL = $(BIN)/python -m pip install --disable-pip-version-check --constraint $(LOCK)
$(READY_FOR_DEMO): EXTRAS := spark
$(READY): EXTRAS := test
$(READY) $(READY_FOR_DEMO): pyproject.toml $(LOCK)
	@python="$$(scripts/find-python.sh)" && echo "Setting up $(VENV) with $$python ..." && "$$python" -m venv $(VENV)
	@$(INSTALL) pip setuptools hatchling editables
	@$(INSTALL) --no-build-isolation --editable '.[$(EXTRAS)]'
	@touch $(READY_FOR_DEMO) $@
