#!/bin/busybox sh
# shellcheck shell=dash
# Process 1 of the guest. It runs /command, prints its exit code, and turns the machine off.
/bin/busybox --install -s /bin
export PATH=/usr/bin:/bin
mkdir -p /dev /proc /sys /tmp
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t cgroup2 -o nsdelegate cgroup2 /sys/fs/cgroup
echo '+memory +cpu' >/sys/fs/cgroup/cgroup.subtree_control
stty -onlcr
ip link set lo up
ulimit -n 65536
# The kernel derives its limit on all TCP buffers from the machine's memory. With that of a small
# guest, it would protect the proxy. These are the values for 32 GiB.
echo 393216 524288 786432 >/proc/sys/net/ipv4/tcp_mem

sh -e /command
echo "guest: exit code $?"
poweroff -f
