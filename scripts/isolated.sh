#!/bin/sh
# isolated.sh COMMAND...
# Runs a command without a network, and with its own mounts and processes. However it ends, the network namespaces and
# the processes that it has made end with it.
set -u

isolate() {
    unshare --net --pid --mount-proc --kill-child sh -ec 'mount -t tmpfs tmpfs /run; "$@"' sh "$@"
}

if ! reason=$(isolate sh -ec 'ip netns add trial; ip link add trial type bridge; nft add table ip trial' 2>&1); then
    printf 'Cannot make test hosts: %s\n' "$reason" >&2
    echo 'They need Linux, iproute2, nftables and the rights of root: use sudo, or a privileged container.' >&2
    exit 1
fi
isolate "$@"
