# `make demo` and `make test` need make, Python 3.15 and Java 25, and install the last two if the system has them.
.DEFAULT_GOAL := help
SHORT_FORMS := test-against test-sparks test-lakehouse test-cluster test-hosts test-arm kills soak
.PHONY: help demo check test test-more test-release $(SHORT_FORMS) coverage tools lock fixtures lint bench profile docs notebooks clean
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

PYTEST = $(BIN)/python -m pytest -n $(JOBS) --dist loadgroup

ifneq ($(LONG),)
export PBIO_LONG := 1
endif

# The minutes that a run should take on two cores. The long forms have no goal.
goal = $(if $(LONG),none,$(1))

# Runs a command while the linters run, and shows their findings, if any, after its output. It fails if either fails.
beside_lint = mkdir -p build; $(MAKE) lint >build/lint.log 2>&1 & lint=$$!; status=0; \
	$(1) || status=1; if wait $$lint; then echo "Lint passed."; else cat build/lint.log; status=1; fi; exit $$status

help:  ## Show this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@printf '\n  %s\n' 'Before a landing, run .ci/run. "Tests" in CONTRIBUTING.md has the suites that ONLY picks.'
	@printf '\n  %s\n  %s\n' 'Missing system packages (Python, Java, the tools of tests) are named, and then installed.' \
		'PBIO_NO_INSTALL=1 installs none, and prints the commands instead.'

demo: $(READY_FOR_DEMO)  ## Sample this machine through three generations of a sender and read it all with Spark
	@$(SPARK) $(BIN)/python demo/monitor.py

check: $(READY)  ## Before a commit: lint, and the quick tests of the folders that the change touches
	@$(SPARK) scripts/timed.sh 2 'make check' sh -c '$(call beside_lint,$(BIN)/python -m tests.runs.changed $(PYTEST) --tier test)'

# Tests whose tool is missing are skipped. Without Python or Java, a later step fails.
test:  ## Before a push: lint, and each feature, in Spark too; JOBS=2 files at a time, LONG=1 for the thorough forms
	@scripts/install-for-tests.sh $(BIN)/python g++ || true
	@$(MAKE) --silent $(READY)
	@$(SPARK) scripts/timed.sh $(call goal,7) 'make test' sh -c '$(call beside_lint,$(PYTEST) --tier test)'

test-more: tools  ## The rest of CI: slower tests, kills, and a job with each outside system; installs their tools
	@$(SPARK) scripts/timed.sh $(call goal,33) 'make test-more' $(PYTEST) --tier more

test-release: $(READY)  ## Before a release: all that CI leaves out, in parts; ONLY="rest sparks" picks some
	@$(SPARK) JOBS=$(JOBS) $(BIN)/python -m tests.runs.release $(ONLY)

# `make test-sparks` is short for `make test-release ONLY=sparks`, and so on. Here ONLY picks within that suite.
$(SHORT_FORMS): $(READY)
	@$(SPARK) JOBS=$(JOBS) $(BIN)/python -m tests.runs.release $(@:test-%=%) --pick="$(ONLY)"

coverage: tools  ## Run the tests of CI, and report their line and branch coverage
	@$(SPARK) $(PYTEST) --tier test --tier more --cov=ecode --cov=morph --cov=pbio_spark --cov-branch

tools:
	@scripts/install-for-tests.sh $(BIN)/python old-java mvn npm go g++ clang zstd logrotate rsync curl chromium gcc-m32 || true
	@$(MAKE) --silent $(READY)

lock:  ## Pin the versions in conf/ again after a change of pyproject.toml; UPGRADE=1 takes the newest
	@scripts/lock.sh $(if $(UPGRADE),--upgrade)

fixtures: $(READY)  ## At a release: keep what this version stores in tests/releases
	@$(SPARK) $(BIN)/python -m tests.releases.add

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

# venv would keep the interpreter of an environment that another version of Python has made.
OF_OTHER_PYTHON = $(and $(wildcard $(VENV)/pyvenv.cfg),$(filter-out %/python3.15,$(wildcard $(VENV)/lib/python3.*)))

# The tools that build this package, and the libraries without a wheel, are pinned too.
INSTALL = $(BIN)/python -m pip install --disable-pip-version-check --constraint $(LOCK)
$(READY_FOR_DEMO): EXTRAS := spark
$(READY): EXTRAS := test
$(READY) $(READY_FOR_DEMO): pyproject.toml $(LOCK)
	@python="$$(scripts/find-python.sh)" && echo "Setting up $(VENV) with $$python ..." && \
		"$$python" -m venv $(if $(OF_OTHER_PYTHON),--clear) $(VENV)
	@$(INSTALL) pip setuptools hatchling editables cython
	@$(INSTALL) --no-build-isolation --editable '.[$(EXTRAS)]'
	@touch $(READY_FOR_DEMO) $@
