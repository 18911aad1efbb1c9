#!/bin/sh
# install.sh [--list] NEED...
# Says which system packages the needs take, and then installs them. Where it may not, or with PBIO_NO_INSTALL=1, it
# prints the commands to type. With --list it only repeats the needs. Fails unless it has installed all.
set -u

# Sets `what`, and the `choices` of MANAGER:PACKAGE, for the need $1.
look_up() {
    case $1 in
    java)
        what="Java 25 or later; if your system has none, set JAVA_HOME to one from elsewhere"
        choices="apt-get:openjdk-25-jre-headless dnf:java-25-openjdk-headless
            apk:openjdk25-jre-headless brew:openjdk@25" ;;
    old-java)
        what="Java 17 or 21, for the tests on Spark before 4.2"
        choices="apt-get:openjdk-21-jre-headless apt-get:openjdk-17-jre-headless
            dnf:java-21-openjdk-headless dnf:java-17-openjdk-headless
            apk:openjdk21-jre-headless apk:openjdk17-jre-headless brew:openjdk@21" ;;
    python)
        what="Python 3.15; if your system has none, set PYTHON to one from elsewhere"
        choices="apt-get:python3.15-venv dnf:python3.15 apk:python3 brew:python@3.15" ;;
    python*-venv) what="the venv module of ${1%-venv}" choices="apt-get:$1" ;;
    mvn) what="Maven, for the tests' Kafka broker and HDFS" choices="apt-get:maven dnf:maven apk:maven brew:maven" ;;
    kinit) what="kinit, for the tests of Kerberos" choices="apt-get:krb5-user dnf:krb5-workstation apk:krb5" ;;
    ip) what="iproute2, for the test hosts" choices="apt-get:iproute2 dnf:iproute apk:iproute2" ;;
    nft) what="nftables, for the firewalls of the test hosts" choices="apt-get:nftables dnf:nftables apk:nftables" ;;
    unshare) what="util-linux, for the test hosts" choices="apt-get:util-linux dnf:util-linux apk:util-linux" ;;
    npm) what="npm, for the tests' emulator of Azure" choices="apt-get:npm dnf:npm apk:npm brew:node" ;;
    go) what="Go, for the tests' emulator of GCS" choices="apt-get:golang-go dnf:golang apk:go brew:go" ;;
    g++) what="gcc, for the tests' C programs" choices="apt-get:g++ dnf:gcc-c++ apk:g++ brew:gcc" ;;
    gcc-m32) what="gcc -m32, for the tests' 32-bit programs" choices="apt-get:gcc-multilib dnf:glibc-devel.i686" ;;
    clang) what="clang, the tests' cross compiler" choices="apt-get:clang dnf:clang apk:clang brew:llvm" ;;
    zstd) what="zstd, for the tests of compressed files" choices="apt-get:zstd dnf:zstd apk:zstd brew:zstd" ;;
    logrotate)
        what="logrotate, for the test of rotated logs"
        choices="apt-get:logrotate dnf:logrotate apk:logrotate brew:logrotate" ;;
    rsync) what="rsync, for the test of cut transfers" choices="apt-get:rsync dnf:rsync apk:rsync brew:rsync" ;;
    curl) what="curl, for the test of repeated downloads" choices="apt-get:curl dnf:curl apk:curl brew:curl" ;;
    chromium) what="Chromium, for the test of the HTML report" choices="apt-get:chromium dnf:chromium apk:chromium" ;;
    *) echo "install.sh: unknown need $1" >&2 && exit 2 ;;
    esac
}

# Whether the manager $1 knows the package $2.
has() {
    case $1 in
    apt-get) apt-cache show "$2" | grep . ;; # it succeeds without a word for a name that other packages only mention
    dnf) dnf -q list "$2" ;;
    apk) apk search -e "$2" | grep . ;;
    brew) brew info "$2" ;;
    esac >/dev/null 2>&1
}

# The words in front of a command of the manager $1, which only root may run; Homebrew refuses root.
prefix_of() {
    [ "$1" = brew ] || [ "$(id -u)" -eq 0 ] || echo sudo
}

may_run() {
    [ "${PBIO_NO_INSTALL:-0}" = 0 ] && { [ -z "$prefix" ] || sudo -n true 2>/dev/null; }
}

# Sets `command` to install the first of the choices that this machine has. Fails unless this script can run it.
choose() {
    command=
    for choice in $choices; do
        manager=${choice%%:*}
        package=${choice#*:}
        command -v "$manager" >/dev/null 2>&1 || continue
        prefix=$(prefix_of "$manager")
        if [ -z "$is_updated" ] && may_run; then
            case $manager in
            apt-get) $prefix apt-get update -qq >/dev/null && is_updated=yes ;;
            apk) $prefix apk update -q && is_updated=yes ;;
            esac
        fi
        case $manager in
        apt-get | dnf) command="$manager install -y $package" ;;
        apk) command="apk add $package" ;;
        brew) command="brew install $package" ;;
        esac
        command="${prefix:+$prefix }$command"
        has "$manager" "$package" || continue
        may_run
        return
    done
    return 1
}

if [ "${1:-}" = --list ]; then
    shift
    echo "$@"
    exit 1
fi

newline='
'
is_updated='' planned='' missing=''
for need; do
    look_up "$need"
    if choose; then
        planned="$planned    $command  # $what$newline"
    else
        missing="$missing    ${command:+$command  }# $what$newline"
    fi
done

if [ -n "$planned" ]; then
    printf 'About to install these system packages; PBIO_NO_INSTALL=1 turns this off:\n\n%s\n' "$planned"
    IFS=$newline
    for line in $planned; do
        sh -c "$line" </dev/null >/dev/null || missing="$missing$line$newline"
    done
fi
[ -z "$missing" ] && exit 0
printf 'These system packages are missing. Install them, and run make again:\n\n%s\n' "$missing"
exit 1
