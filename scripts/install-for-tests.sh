#!/bin/sh
# install-for-tests.sh PYTHON TOOL...
# Installs what is missing of Python, Java and the tools, after naming all of it. PYTHON is that of the environment.
set -u
here=$(dirname "$0")

list_needs() {
    [ -x "$1" ] || { "$here/find-python.sh" --list >/dev/null; } 2>&1
    { "$here/find-java.sh" --list >/dev/null; } 2>&1
    shift
    for tool; do
        if [ "$tool" != gcc-m32 ]; then
            command -v "$tool" >/dev/null || echo "$tool"
        elif [ "$(uname -sm)" = "Linux x86_64" ]; then
            echo 'int main(){}' | gcc -m32 -xc - -o /dev/null 2>/dev/null || echo "$tool"
        fi
    done
}

# shellcheck disable=SC2046 # the needs are a list of words
"$here/install.sh" $(list_needs "$@")
