#!/bin/sh
# Prints the command of a Python 3.15 that can make virtual environments, installing what is missing where that is
# allowed. Its arguments are for install.sh.
set -u
here=$(dirname "$0")

find_name() {
    for name in ${PYTHON:-} python3 python3.15 python; do
        "$name" -c 'import sys; sys.exit(sys.version_info[:2] != (3, 15))' 2>/dev/null && return 0
    done
    return 1
}

if ! find_name; then
    "$here/install.sh" "$@" python >&2 || exit 1
    find_name || { echo "No Python 3.15 was found; set PYTHON to its path." >&2 && exit 1; }
fi
# Debian and Ubuntu ship Python without the part that puts pip into a virtual environment.
"$name" -c 'import ensurepip, venv' 2>/dev/null || "$here/install.sh" "$@" python3.15-venv >&2 || exit 1
echo "$name"
