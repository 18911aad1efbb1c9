#!/bin/sh
# find-java.sh [--for-old-spark] [ARGUMENT...]
# Prints the home folder of Java 25 or later, installing it where that is allowed. Spark before 4.2 does not run on
# that, so --for-old-spark finds Java 17 to 21 instead. The other arguments are for install.sh.
set -u
here=$(dirname "$0")

need=java least=25 most=999
if [ "${1:-}" = --for-old-spark ]; then
    shift
    need=old-java least=17 most=21
fi

# The home of the java at $1, if that runs and has a suitable version.
home_of() {
    [ -x "$1" ] || return 1
    "$1" -XshowSettings:properties -version 2>&1 | awk -F ' = ' -v least=$least -v most=$most '
        $1 ~ /^ *java\.home$/ { home = $2 }
        $1 ~ /^ *java\.specification\.version$/ { version = $2 }
        END { if (home == "" || version + 0 < least || version + 0 > most) exit 1; print home }'
}

find_home() {
    for java in "${JAVA_HOME:+$JAVA_HOME/bin/java}" "$(command -v java)" /usr/lib/jvm/*/bin/java \
        /Library/Java/JavaVirtualMachines/*/Contents/Home/bin/java \
        /opt/homebrew/opt/openjdk*/bin/java /usr/local/opt/openjdk*/bin/java; do
        home_of "$java" && return 0
    done
    return 1
}

find_home && exit 0
"$here/install.sh" "$@" $need >&2 || exit 1
find_home && exit 0
echo "Java was installed but not found; set JAVA_HOME to its home folder." >&2
exit 1
