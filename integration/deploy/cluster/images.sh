# shellcheck shell=bash disable=SC2154 # cluster.sh sets the variables
# Builds the cluster's images from this machine's programs.

# add_program ROOT PROGRAM PATH copies a program with its shared libraries.
add_program() {
	local library
	install -D "$2" "$1$3"
	for library in $(ldd "$2" 2>/dev/null | grep -o '/[^ ]*'); do
		install -D "$library" "$1/lib/x86_64-linux-gnu/${library##*/}"
		[[ $library != */ld-linux* ]] || install -D "$library" "$1/lib64/${library##*/}"
	done
}

add_busybox() {
	local name
	add_program "$1" "$(command -v busybox)" /bin/busybox
	for name in $(busybox --list); do
		[ "$name" = busybox ] || ln -s busybox "$1/bin/$name"
	done
}

# pack ROOT NAME SETTINGS turns a directory into an image archive, and deletes it.
pack() {
	local work=$1.work
	mkdir "$work"
	chmod 755 "$1"
	tar -C "$1" -cf "$work/layer.tar" .
	printf '{"architecture":"amd64","os":"linux","config":{%s},"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
		"$3" "$(sha256sum <"$work/layer.tar" | cut -d ' ' -f 1)" >"$work/config.json"
	printf '[{"Config":"config.json","RepoTags":["docker.io/library/%s"],"Layers":["layer.tar"]}]' "$2" >"$work/manifest.json"
	tar -C "$work" -cf "$CLUSTER_DIR/images/${2/:/-}.tar" config.json layer.tar manifest.json
	rm -rf "$1" "$work"
}

build_base_images() {
	local root=$CLUSTER_DIR/root name
	add_busybox "$root"
	pack "$root" pause:1 '"Entrypoint":["/bin/sleep","2147483647"],"User":"65535:65535"'

	add_program "$root" "$(command -v coredns)" /coredns
	pack "$root" coredns:1 '"Entrypoint":["/coredns"]'

	for name in redis-server redis-cli; do
		add_program "$root" "${TEST_REDIS8_SERVER%/*}/$name" "/usr/local/bin/$name"
	done
	install -d -o 999 -g 999 "$root/data"
	pack "$root" redis:8 '"Env":["PATH=/usr/local/bin"],"WorkingDir":"/data","Cmd":["redis-server"]'
}

# load_proxy_image TAG BINARY follows the Dockerfile's target "minimal", so the chart cannot rely on a shell.
load_proxy_image() {
	local root=$CLUSTER_DIR/root-$1 name
	add_program "$root" "$2" /redlock-proxy
	mkdir -p "$root/usr/local/bin"
	for name in {redis,valkey}-{server,cli}; do ln -s /redlock-proxy "$root/usr/local/bin/$name"; done
	# GODEBUG gives a binary with cgo the resolver of the static one.
	pack "$root" "redlock-proxy:$1" '"User":"65532:65532","Entrypoint":["/redlock-proxy"],"StopSignal":"SIGTERM",
		"Env":["PATH=/usr/local/bin","REDLOCK_LISTEN=0.0.0.0:6379","REDLOCK_PROTECTED_MODE=false","GODEBUG=netdns=go"]'
	load_images "$CLUSTER_DIR/images/redlock-proxy-$1.tar"
}

load_images() {
	local node archive
	for node in "${nodes[@]}"; do
		for archive; do enter "$node" ctr --namespace k8s.io images import "$archive" >/dev/null; done
	done
}
