#!/bin/sh
# install-for-tests.sh PYTHON TOOL...
# Installs what is missing of Python, Java and the tools, after naming all of it. PYTHON is that of the environment.
set -u
here=$(dirname "$0")

# The package with 32-bit libraries serves the system's gcc, which need not be the first on the PATH.
links_32_bits() {
    for compiler in gcc x86_64-linux-gnu-gcc; do
        echo 'int main(){}' | "$compiler" -m32 -xc - -o /dev/null 2>/dev/null && return 0
    done
    return 1
}

list_needs() {
    [ -x "$1" ] || { "$here/find-python.sh" --list >/dev/null; } 2>&1
    { "$here/find-java.sh" --list >/dev/null; } 2>&1
    shift
    for tool; do
        case $tool in
        gcc-m32) [ "$(uname -sm)" != "Linux x86_64" ] || links_32_bits || echo "$tool" ;;
        old-java) { "$here/find-java.sh" --for-old-spark --list >/dev/null; } 2>&1 ;;
        *) command -v "$tool" >/dev/null || echo "$tool" ;;
        esac
    done
}

# shellcheck disable=SC2046 # the needs are a list of words
"$here/install.sh" $(list_needs "$@")
