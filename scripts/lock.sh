#!/bin/sh
# Pins the two development environments in conf/. Arguments go to `uv pip compile`.
set -eu
cd "$(dirname "$0")/.."
"$(scripts/find-python.sh)" -m venv build/uv
build/uv/bin/python -m pip install --quiet --disable-pip-version-check uv

pin() {
    build/uv/bin/uv pip compile pyproject.toml --extra test --group build --python build/uv/bin/python \
        --python-version 3.11 --no-annotate --quiet --custom-compile-command "make lock" "$@"
}

pin --universal --output-file conf/requirements.txt "$@"

# What users install is held at its lower bounds; the tools of the tests are not.
build/uv/bin/python - >build/uv/lower-bounds.txt <<'END'
import re, tomllib
project = tomllib.load(open("pyproject.toml", "rb"))["project"]
extras = (needs for name, needs in project["optional-dependencies"].items() if name != "test")
for need in sum(extras, project["dependencies"]):
    print(re.sub(r"(\[.*\])?>=", "==", need))
END
pin --constraint build/uv/lower-bounds.txt --output-file conf/requirements-oldest.txt "$@"
