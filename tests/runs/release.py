"""`make test-release`: the suites that CI leaves out, in parts that should take at most 45 minutes each.

`ONLY=sparks` runs all parts of that suite, and `ONLY=sparks-4.1.4` runs one. A part that fails does not stop the later
ones. Its set-up is not counted in its time.
"""

import argparse
import os
import shlex
import subprocess
import sys
from dataclasses import dataclass, field

from tests.conftest import ROOT
from tests.platforms.sparks import VERSIONS

GOAL_MINUTES = 45
LAST_RELEASE = "a337c86d"

PYTHON = sys.executable
PYTEST = ["-m", "pytest"]
PARALLEL_PYTEST = [*PYTEST, "-n", os.environ.get("JOBS", "2"), "--dist", "loadgroup"]


def divide(folder, others, **parts):
    """Return pytest's arguments for parts that together have each test of a folder once.

    Each of `parts` lists some subfolders. The part with the name `others` has what remains.
    """
    arguments = {name: [f"{folder}/{subfolder}" for subfolder in subfolders] for name, subfolders in parts.items()}
    ignored = [f"--ignore={path}" for paths in arguments.values() for path in paths]
    return arguments | {others: [folder, *ignored]}


ALL_TESTS = divide(
    "tests",
    others="core",
    spark=["spark", "platforms", "lakehouse", "parity", "c"],
    channels=["channels", "connectors", "storage", "releases", "pages", "cli"],
)
SOAK_TESTS = {
    **divide("tests/channels", others="channels", concentrator=["concentrator"], derive=["derive"], live=["live"]),
    **divide("tests/connectors/gateways", others="evpath", grid=["grid"]),
    "spark": ["tests/spark/channels/test_kills.py"],
}


@dataclass(frozen=True)
class Suite:
    """A command that tests something.

    Attributes:
        command: the program, and the arguments that all parts share.
        parts: the further arguments of each part, by its name. Without them, the suite is one part.
        environment: the variables that the command gets in addition.
        set_up: a command that installs what the suite needs. The suite fails if it does.
        tools: the system packages to install if they are missing.
        picks_by_name: whether `--pick` is an expression for pytest's `-k`. Otherwise it is a list of arguments.
    """

    command: list[str]
    parts: dict[str, list[str]] = field(default_factory=dict)
    environment: dict[str, str] = field(default_factory=dict)
    set_up: list[str] = field(default_factory=list)
    tools: list[str] = field(default_factory=list)
    picks_by_name: bool = False


def setting(name, default):
    """Return a variable of make, which passes those of its command line on in the environment."""
    return os.environ.get(name) or default


CI_TOOLS = ["make", "tools"]
WITH_OLD_SPARK = ["old-java", "mvn"]

SUITES = {
    # The long forms count this tier as `more`, which would leave it empty.
    "rest": Suite([PYTHON, *PARALLEL_PYTEST, "--tier", "release"], environment={"PBIO_LONG": ""}, set_up=CI_TOOLS),
    "compiled": Suite([PYTHON, *PARALLEL_PYTEST], ALL_TESTS, {"PBIO_MACHINE_CODE": "1"}, set_up=CI_TOOLS),
    "against": Suite(
        [PYTHON, "-m", "tests.releases.compare", setting("RELEASE", LAST_RELEASE), setting("SEEDS", "100")]
    ),
    "sparks": Suite(
        [PYTHON, "-m", "tests.platforms.sparks"], {version: [version] for version in VERSIONS}, tools=WITH_OLD_SPARK
    ),
    "lakehouse": Suite([PYTHON, "-m", "tests.lakehouse.test_session"], tools=WITH_OLD_SPARK, picks_by_name=True),
    "cluster": Suite(
        [PYTHON, *PYTEST, "tests/hadoop/cluster.py"], tools=["old-java", "mvn", "kinit"], picks_by_name=True
    ),
    "hosts": Suite(
        ["scripts/isolated.sh", PYTHON, *PYTEST, "-sv", "--tb=short", "--no-showlocals", "tests/hosts/scenarios.py"],
        environment={"PBIO_SEEDS": setting("SEEDS", "")},
        tools=["ip", "nft", "unshare"],
        picks_by_name=True,
    ),
    "arm": Suite([PYTHON, "-m", "tests.platforms.arm"]),
    "kills": Suite(
        [PYTHON, *PYTEST, "-s", "-m", "kills"],
        {name: [f"tests/{name}"] for name in ("channels", "spark", "connectors")},
        {"PBIO_KILLS": setting("KILLS", "100")},
        tools=["mvn"],
    ),
    "soak": Suite([PYTHON, *PYTEST], SOAK_TESTS, {"PBIO_LONG": "1"}, tools=["mvn"]),
}


@dataclass(frozen=True)
class Part:
    name: str
    suite: Suite
    arguments: list[str]


def list_parts(suite_name, pick=""):
    """Return the parts of a suite; or one part with only the tests that `pick` names."""
    suite = SUITES[suite_name]
    if pick:
        return [Part(suite_name, suite, ["-k", pick] if suite.picks_by_name else shlex.split(pick))]
    parts = [Part(f"{suite_name}-{name}", suite, arguments) for name, arguments in suite.parts.items()]
    return parts or [Part(suite_name, suite, [])]


def run_part(part):
    """Run a part after its set-up, and return whether it passed."""
    suite = part.suite
    print(f"Part {part.name}", flush=True)
    if suite.tools:
        subprocess.run(["scripts/install-for-tests.sh", PYTHON, *suite.tools], cwd=ROOT, check=False)
    if suite.set_up and subprocess.run(suite.set_up, cwd=ROOT, check=False).returncode:
        return False
    timed = ["scripts/timed.sh", str(GOAL_MINUTES), f"Part {part.name}", *suite.command, *part.arguments]
    return subprocess.run(timed, cwd=ROOT, env=os.environ | suite.environment, check=False).returncode == 0


def main(arguments):
    parser = argparse.ArgumentParser(prog="make test-release", usage='%(prog)s ONLY="NAME ..."')
    parser.add_argument("names", nargs="*")
    parser.add_argument("--pick", default="")
    asked = parser.parse_args(arguments)

    all_parts = {part.name: part for name in SUITES for part in list_parts(name)}
    parts = []
    for name in asked.names or SUITES:
        if name in SUITES:
            parts += list_parts(name, asked.pick)
        elif name in all_parts:
            parts.append(all_parts[name])
        else:
            parser.error(f"{name} is unknown; the suites are {', '.join(SUITES)}; the parts are {', '.join(all_parts)}")

    failed = [part.name for part in parts if not run_part(part)]
    if failed:
        print(f"These parts failed: {' '.join(failed)}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
