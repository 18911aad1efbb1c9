#!/bin/sh
# install-for-tests.sh PYTHON
# Installs the system packages that `make test` lacks, after naming all of them. PYTHON is that of its environment.
set -u
here=$(dirname "$0")

list_needs() {
    [ -x "$1" ] || { "$here/find-python.sh" --list >/dev/null; } 2>&1
    { "$here/find-java.sh" --list >/dev/null; } 2>&1
    for tool in mvn npm go g++ clang zstd logrotate chromium; do
        command -v "$tool" >/dev/null || echo "$tool"
    done
    if [ "$(uname -sm)" = "Linux x86_64" ]; then
        echo 'int main(){}' | gcc -m32 -xc - -o /dev/null 2>/dev/null || echo gcc-m32
    fi
}

# shellcheck disable=SC2046 # the needs are a list of words
"$here/install.sh" $(list_needs "$1")
