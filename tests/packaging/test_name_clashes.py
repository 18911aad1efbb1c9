"""The wheel beside another project that has a package `ecode` or `morph`."""

from __future__ import annotations

import shlex
import zipfile
from pathlib import Path

import pytest

from tests.packaging.environment import Environment

pytestmark = pytest.mark.more


def install_other(environment: Environment, package: str) -> None:
    wheel = environment.root.parent / "other-1.0-py3-none-any.whl"
    files = {
        f"{package}/__init__.py": "raise SystemExit('the other project runs')\n",
        "other-1.0.dist-info/METADATA": "Metadata-Version: 2.1\nName: other\nVersion: 1.0\n",
        "other-1.0.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "other-1.0.dist-info/RECORD": "",
    }
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text or "".join(f"{listed},,\n" for listed in files))
    environment.pip("install", "--no-index", wheel)


def doctor(environment: Environment, **env: str) -> str:
    """Its words on the packages. Without Java it fails in any case, and compiles no adapter."""
    ran = environment.run(environment.pbio, "doctor", JAVA_HOME=str(environment.folder), **env)
    return ran.stdout.partition("\nFAILED  Java")[0] + ran.stderr


def follow_hint(environment: Environment, report: str) -> None:
    for command in report[report.index("pip ") :].split("&&"):
        _, verb, *arguments = shlex.split(command)
        environment.pip(verb, "--yes" if verb == "uninstall" else "--no-index", *arguments)


@pytest.mark.parametrize("package", ["ecode", "morph"])
@pytest.mark.release_cases("morph")
def test_an_overwritten_package_is_named_and_the_hint_mends_it(installed: Environment, package: str) -> None:
    install_other(installed, package)
    report = doctor(installed)
    assert report.startswith(f"[PBIO_BAD_SETUP] the project 'other' has overwritten the package '{package}'")
    last_line = installed.run(installed.python, "-c", "import pbio_spark").stderr.splitlines()[-1]
    assert last_line.startswith("ImportError: [PBIO_BAD_SETUP] the project 'other'")
    follow_hint(installed, report)
    assert doctor(installed).startswith("ok      packages")


@pytest.mark.release
def test_uninstalling_the_other_project_is_not_enough(installed: Environment) -> None:
    install_other(installed, "morph")
    installed.pip("uninstall", "--yes", "other")
    report = doctor(installed)
    assert "has removed the package 'morph'" in report
    follow_hint(installed, report)
    assert doctor(installed).startswith("ok      packages")


@pytest.mark.release
def test_ours_has_overwritten_the_other(installed: Environment, wheel: Path) -> None:
    install_other(installed, "morph")
    installed.pip("install", "--force-reinstall", "--no-deps", "--no-index", wheel)
    assert doctor(installed).startswith("FAILED  packages [PBIO_BAD_SETUP] pbio-spark has overwritten the package")
    assert (
        installed.output(installed.python, "-c", "import pbio_spark, morph; print(morph.Policy.__name__)") == "Policy\n"
    )


def test_a_file_earlier_on_the_path_shadows_ours(installed: Environment) -> None:
    (shadow := installed.folder / "morph.py").write_text("raise SystemExit('the other module runs')\n")
    report = doctor(installed, PYTHONPATH=str(installed.folder))
    assert f"{shadow}, of another project, shadows the package 'morph'" in report
    assert "hint: rename it" in report
