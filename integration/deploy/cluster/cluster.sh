#!/usr/bin/env bash
# Runs a Kubernetes cluster of three nodes with real kubelets on one machine, without a registry.
#
#	cluster.sh check              fail, and say why, if this machine cannot run the cluster
#	cluster.sh with COMMAND...    run a command in a cluster that ends with it
#	cluster.sh up                 start a cluster in CLUSTER_DIR
#	cluster.sh run COMMAND...     run kubectl, helm or a client; Services and their names work
#	cluster.sh image TAG BINARY   load BINARY as the image redlock-proxy:TAG
#	cluster.sh kill NODE          cut the link of node1, node2 or node3, and kill its processes
#	cluster.sh start NODE         boot that node again, with its disk
#	cluster.sh down               stop the cluster, and delete its state
#
# "integration/run.sh --install --long tools" installs the programs. All processes, mounts, addresses
# and firewall rules live in namespaces without a route to the outside, and end with one process.
# The cluster has no authorization, enforces no network policy, and ignores the sizes of volumes.
set -euo pipefail
self=$(realpath "$0")
here=${self%/*}
# shellcheck source=.ci/tools.sh
. "$here/../../../.ci/tools.sh"
# shellcheck source=integration/deploy/cluster/namespaces.sh
. "$here/namespaces.sh"
# shellcheck source=integration/deploy/cluster/images.sh
. "$here/images.sh"

export CLUSTER_DIR=${CLUSTER_DIR:-${TMPDIR:-/tmp}/redlock-kubernetes}
export KUBECONFIG=$CLUSTER_DIR/kubeconfig KUBECACHEDIR=$CLUSTER_DIR/cache HELM_CACHE_HOME=$CLUSTER_DIR/cache
PATH=$(kubernetes_path):$PATH

# Node N has the address 10.200.0.N, and its pods 10.244.N.0/24. Services have 10.96.0.0/16.
nodes=(node1 node2 node3)
control_address=10.200.0.254

die() {
	echo "cluster.sh: $*" >&2
	exit 1
}

# await SECONDS COMMAND... repeats a command until it succeeds.
await() {
	local end=$((SECONDS + $1))
	until "${@:2}" >/dev/null 2>&1; do
		if ((SECONDS >= end)); then
			tail -n 5 "$CLUSTER_DIR"/log/* >&2
			die "timed out: ${*:2}"
		fi
		sleep 0.5
	done
}

daemon() { "$@" >>"$CLUSTER_DIR/log/$(hostname)-$1.log" 2>&1 </dev/null & }

check() {
	[ "$EUID" = 0 ] || die "the cluster needs root"
	[ "$(uname -sm)" = 'Linux x86_64' ] || die "the cluster needs Linux on x86-64"
	[ -d /sys/fs/cgroup/memory ] || die "the cluster needs cgroup v1"
	[ -w /sys/fs/cgroup/memory ] || die "the cluster needs writable cgroups"
}

up() {
	check
	[ ! -e "$CLUSTER_DIR/log" ] || die "$CLUSTER_DIR already has a cluster"
	mkdir -p "$CLUSTER_DIR"/{log,images}
	build_base_images
	isolate control
	enter control "$self" _control
}

down() {
	[ -d "$CLUSTER_DIR/images" ] || return 0
	destroy control
	rm -rf "$CLUSTER_DIR"
}

with() {
	check
	CLUSTER_DIR=$(mktemp -d -t redlock-kubernetes.XXXXXX)
	trap '"$self" down' EXIT
	trap 'exit 130' INT TERM HUP PIPE
	"$self" up
	"$self" run "$@"
}

# control runs in the namespaces "control", which have the control plane, the nodes' network and the clients.
control() {
	local node
	join_cgroups
	create_network
	create_credentials
	start_control_plane
	for node in "${nodes[@]}"; do start_node "$node"; done
	load_images "$CLUSTER_DIR"/images/*.tar
	await 180 kubectl wait --for condition=Ready "${nodes[@]/#/node/}"
	start_kube_proxy node1 # for the clients; it needs the name of some node
	create_volumes
	kubectl apply --filename "$here/addons.yaml" >/dev/null
	kubectl --namespace kube-system wait --for condition=Available --timeout 180s deployment --all >/dev/null
}

create_network() {
	local n
	ip link add lan type bridge
	ip address add "$control_address/24" dev lan
	ip link set lan address 02:00:00:00:00:fe up
	ip route add 10.96.0.0/16 dev lan
	for n in "${nodes[@]#node}"; do ip route add "10.244.$n.0/24" via "10.200.0.$n"; done
	echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables # the bridge stands for a switch
}

create_credentials() (
	umask 077
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >"$CLUSTER_DIR/tokens"
	openssl genrsa -out "$CLUSTER_DIR/accounts.key" 2048
	cat >"$KUBECONFIG" <<-END
		{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		 "clusters": [{"name": "test", "cluster": {"server": "https://$control_address:6443", "certificate-authority": "$CLUSTER_DIR/pki/apiserver.crt"}}],
		 "users": [{"name": "test", "user": {"token": "$token"}}],
		 "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}
	END
)

start_control_plane() {
	local key=$CLUSTER_DIR/accounts.key common=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
	daemon etcd --data-dir /run/etcd
	daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir "$CLUSTER_DIR/pki" --advertise-address "$control_address" \
		--token-auth-file "$CLUSTER_DIR/tokens" --service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP \
		--service-account-issuer test --service-account-key-file "$key" --service-account-signing-key-file "$key"
	await 180 kubectl get --raw /readyz
	daemon kube-controller-manager "${common[@]}" --root-ca-file "$CLUSTER_DIR/pki/apiserver.crt" \
		--service-account-private-key-file "$key" --flex-volume-plugin-dir /run/flex
	daemon kube-scheduler "${common[@]}"
}

start_kube_proxy() {
	daemon kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override "$1" --proxy-mode iptables \
		--cluster-cidr 10.244.0.0/16 --oom-score-adj 0 --conntrack-max-per-core 0
}

# create_volumes creates volumes that every node can mount, like network disks. None is used twice.
create_volumes() {
	local n
	for n in {1..50}; do
		mkdir -p "$CLUSTER_DIR/volumes/$n"
		cat <<-END
			---
			{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume-$n},
			 spec: {storageClassName: shared, capacity: {storage: 2Gi}, accessModes: [ReadWriteOnce], local: {path: "$CLUSTER_DIR/volumes/$n"},
			  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
		END
	done | kubectl create --filename - >/dev/null
}

start_node() {
	! is_running "$1" || die "$1 is running"
	isolate "$1"
	ip link add "$1" type veth peer name eth0 address "02:00:00:00:00:0${1#node}" netns "$(<"$CLUSTER_DIR/$1.pid")"
	ip link set "$1" master lan up
	enter "$1" "$self" _boot "${1#node}"
}

kill_node() {
	ip link delete "$1" # first, so that no peer learns of the closed connections
	destroy "$1"
}

# boot N runs in the namespaces of node N.
boot() {
	join_cgroups
	mount_node_files "node$1"
	connect_node "$1"
	daemon containerd --config "$here/containerd.toml"
	await 60 ctr version
	daemon kubelet --config "$here/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "10.200.0.$1" \
		--max-open-files "$(ulimit -Hn)" --node-labels "topology.kubernetes.io/zone=zone$1"
	start_kube_proxy "node$1"
}

mount_node_files() {
	local directory setting copy
	for directory in lib log; do
		mkdir -p "$CLUSTER_DIR/$1/$directory"
		mount --bind "$CLUSTER_DIR/$1/$directory" "/var/$directory"
	done
	# The kubelet insists on these settings, which belong to the whole machine. It gets copies.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		copy=/run/${setting//\//-}
		echo "${setting#*=}" >"$copy"
		mount --bind "$copy" "/proc/sys/${setting%=*}"
	done
	mount --make-rshared /
}

connect_node() {
	local n
	ip address add "10.200.0.$1/24" dev eth0
	ip link set eth0 up
	ip route add default via "$control_address"
	for n in "${nodes[@]#node}"; do
		[ "$n" = "$1" ] || ip route add "10.244.$n.0/24" via "10.200.0.$n"
	done
	echo 1 >/proc/sys/net/ipv4/ip_forward
	echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
	mkdir /run/cni.d
	cat >/run/cni.d/pods.conflist <<-END
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
		 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.$1.0/24"}}]}
	END
}

case ${1:-} in
check | with | up | down) "$@" ;;
run) enter control "${@:2}" ;;
image | kill | start)
	if [ -n "${CLUSTER_INSIDE:-}" ]; then "$self" "_$1" "${@:2}"; else enter control "$self" "$@"; fi
	;;
# The script calls these itself, inside the namespaces.
_init) init "$2" ;;
_control) control ;;
_boot) boot "$2" ;;
_image) load_proxy_image "$2" "$3" ;;
_kill) kill_node "$2" ;;
_start) start_node "$2" ;;
*)
	sed -n '2,/^set/s/^# \?//p' "$self" >&2
	exit 2
	;;
esac
