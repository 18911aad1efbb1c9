#!/bin/sh
# Pins the development environment in conf/. Arguments go to `uv pip compile`.
set -eu
cd "$(dirname "$0")/.."
"$(scripts/find-python.sh)" -m venv --clear build/uv
build/uv/bin/python -m pip install --quiet --disable-pip-version-check uv
build/uv/bin/uv pip compile pyproject.toml --extra test --group build --python build/uv/bin/python --universal \
    --no-annotate --quiet --custom-compile-command "make lock" --output-file conf/requirements.txt "$@"
