# shellcheck shell=bash disable=SC2154 # cluster.sh sets the variables
# Named sets of namespaces and cgroups, which stand for machines. The nodes are nested in "control".

# hierarchies prints the controllers of each hierarchy of cgroup v1, and this process's group in it.
hierarchies() { sed -nE 's/^[1-9][0-9]*:([^:]+):/\1 /p' /proc/self/cgroup; }

# isolate NAME starts init as process 1 of new namespaces.
isolate() {
	local state=$CLUSTER_DIR/$1 group
	create_cgroups "$1" >"$state.cgroups"
	rm -f "$state.ready"
	(
		while read -r group; do echo "$BASHPID" >"$group/cgroup.procs"; done <"$state.cgroups"
		exec setsid unshare --mount --net --pid --uts --ipc --cgroup --fork --mount-proc "$self" _init "$1"
	) >>"$CLUSTER_DIR/log/$1.log" 2>&1 </dev/null &
	await 60 test -e "$state.ready"
	pgrep --parent $! >"$state.pid"
}

# create_cgroups NAME prints the new groups. They are children of the caller's, so its limits still apply.
create_cgroups() {
	local controllers own parent group
	hierarchies | while read -r controllers own; do
		[ -z "${CLUSTER_INSIDE:-}" ] || own=/ # the root of the cgroup namespace
		parent=/sys/fs/cgroup/${controllers#name=}$own
		group=$parent/${CLUSTER_DIR##*/}-$1
		mkdir -p "$group"
		echo "$group"
		if [ "$controllers" = cpuset ]; then
			cat "$parent/cpuset.cpus" >"$group/cpuset.cpus"
			cat "$parent/cpuset.mems" >"$group/cpuset.mems"
		fi
		[ ! -e "$group/cpu.shares" ] || echo 4096 >"$group/cpu.shares" # the weight of four processes
	done
}

init() {
	local controllers
	hostname "$1"
	ip link set lo up
	umount --recursive --lazy /sys
	mount -t sysfs sysfs /sys
	mount -t tmpfs tmpfs /sys/fs/cgroup
	hierarchies | while read -r controllers _; do
		mkdir "/sys/fs/cgroup/${controllers#name=}"
		mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
	done
	printf 'nameserver 10.96.0.10\nsearch svc.cluster.local\n' >"$CLUSTER_DIR/$1.resolv.conf"
	mount --bind "$CLUSTER_DIR/$1.resolv.conf" /etc/resolv.conf
	mount -t tmpfs tmpfs /run
	touch "$CLUSTER_DIR/$1.ready"
	while :; do # Bash reaps orphans while it waits
		sleep 3600 &
		wait $!
	done
}

# is_running NAME also checks the command line, because the process ID may have been reused.
is_running() { [ -s "$CLUSTER_DIR/$1.pid" ] && grep -qsa "_init.$1" "/proc/$(<"$CLUSTER_DIR/$1.pid")/cmdline"; }

# enter NAME COMMAND... runs a command in the namespaces, which cannot reach the machine's HTTP proxy.
enter() {
	is_running "$1" || die "$1 is not running"
	CLUSTER_INSIDE=1 nsenter --target "$(<"$CLUSTER_DIR/$1.pid")" --mount --net --pid --uts --ipc --cgroup \
		env --chdir="$PWD" -u http_proxy -u https_proxy -u HTTP_PROXY -u HTTPS_PROXY "${@:2}"
}

# join_cgroups moves this shell to the groups of the namespaces that it has entered.
join_cgroups() {
	local group
	for group in /sys/fs/cgroup/*; do echo $$ >"$group/cgroup.procs"; done
}

# destroy NAME kills process 1, and with it every process of the namespaces.
destroy() {
	! is_running "$1" || kill -KILL "$(<"$CLUSTER_DIR/$1.pid")"
	[ ! -e "$CLUSTER_DIR/$1.cgroups" ] || await 60 remove_cgroups "$1"
	rm -f "$CLUSTER_DIR/$1".{pid,cgroups}
}

remove_cgroups() {
	local group
	while read -r group; do
		[ ! -d "$group" ] || find "$group" -depth -type d -delete || return
	done <"$CLUSTER_DIR/$1.cgroups"
}
