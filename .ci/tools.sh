# shellcheck shell=bash
# The programs that the checks need. Sourcing this file makes the installed ones
# available; require_tools finds or installs the rest.

cache=${XDG_CACHE_HOME:-$HOME/.cache}/redlock-proxy

# Each entry is a program, then its minimum version. Debian's are too old, so these are not installed.
toolchains_gate=(python3:3.15 gcc:16 rustfmt:1.8)
toolchains_long=(node:26 javac:25 mvn:3.10 cargo:1.100)

# Each entry is a program or file, then the package that provides it.
debian_gate=(
	redis-server:redis-server redis-cli:redis-tools git:git /usr/include/stdio.h:libc6-dev
	ip:iproute2 iptables:iptables systemd-analyze:systemd prometheus:prometheus haproxy:haproxy
	ruby:ruby php:php-cli luacheck:lua-check yamllint:yamllint checkstyle:checkstyle curl:curl
)
debian_long=(
	tcc:tcc spin:spin etcd:etcd-server /usr/share/java/zookeeper.jar:libzookeeper-java
	buildah:buildah busybox:busybox-static chromium:chromium docker-compose:docker-compose
	debootstrap:debootstrap systemd-nspawn:systemd-container
	containerd:containerd runc:runc /usr/lib/cni/bridge:containernetworking-plugins openssl:openssl pgrep:procps
	qemu-system-x86_64:qemu-system-x86 cpio:cpio qemu-aarch64-static:qemu-user-static
)
conda_programs=(
	shellcheck:shellcheck=0.11.0 ruff:ruff=0.16.9
	helm:kubernetes-helm=4.2.0 biome:biome=2.4.10 actionlint:actionlint=1.7.12
)
redis6=redis-server=6.2.5
redis8=redis-server=8.8.0
valkey9=valkey-server=9.1.0
kvrocks=kvrocks=2.14.0
kubernetes_programs=(kube-apiserver:kubernetes-server=1.34.3 kubectl:kubernetes-client=1.34.3 coredns:coredns=1.8.4)

# with_release_go runs a command with the Go that builds releases. The go command downloads it.
with_release_go() { GOTOOLCHAIN=go$(<.go-version) "$@"; }

conda_prefix() { echo "$cache/${1/=/-}"; }

# kubernetes_path prints the directories of kubernetes_programs, in the form of PATH.
kubernetes_path() {
	local entry
	for entry in "${kubernetes_programs[@]}"; do echo "$(conda_prefix "${entry#*:}")/bin"; done | paste -sd :
}

# The servers stay off PATH, where redis-server is the distribution's.
export TEST_REDIS6_SERVER=${TEST_REDIS6_SERVER:-$(conda_prefix $redis6)/bin/redis-server}
export TEST_REDIS8_SERVER=${TEST_REDIS8_SERVER:-$(conda_prefix $redis8)/bin/redis-server}
export TEST_VALKEY9_SERVER=${TEST_VALKEY9_SERVER:-$(conda_prefix $valkey9)/bin/valkey-server}
export TEST_KVROCKS=${TEST_KVROCKS:-$(conda_prefix $kvrocks)/bin/kvrocks}
export TEST_DEBIAN_ROOT=${TEST_DEBIAN_ROOT:-$cache/debian-bookworm}
export TEST_GUEST_KERNEL=${TEST_GUEST_KERNEL:-$cache/guest-kernel}
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$cache/cargo}
PATH=$cache/bin:$PATH

# link_conda_programs links each program into one directory, because a package's own
# bin directory also has its dependencies, such as another Python. It prints an entry
# per link; the link dangles until the pinned version is installed.
link_conda_programs() {
	local entry
	mkdir -p "$cache/bin"
	for entry in "${conda_programs[@]}"; do
		ln -sf "$(conda_prefix "${entry#*:}")/bin/${entry%:*}" "$cache/bin/"
		echo "$cache/bin/$entry"
	done
}

# missing_packages ENTRY... prints the packages whose program or file is absent.
missing_packages() {
	local entry
	for entry; do
		case $entry in
		/*) [ -e "${entry%:*}" ] ;;
		*) command -v "${entry%:*}" >/dev/null ;;
		esac || echo "${entry##*:}"
	done
}

# check_toolchains ENTRY... names each program that is absent or older than its minimum, and then fails.
check_toolchains() {
	local entry found status=0
	for entry; do
		found=$("${entry%:*}" --version 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+' | sed -n 1p) || found=
		printf '%s\n' "${entry#*:}" "$found" | sort --version-sort --check=quiet && continue
		echo "${entry%:*} ${entry#*:} or later is required; found: ${found:-none}" >&2
		status=1
	done
	return "$status"
}

install_debian() {
	echo "apt-get install $*"
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "$@" >/dev/null
}

install_conda() {
	local package
	if ! command -v micromamba >/dev/null; then
		echo "micromamba is required to install $*" >&2
		return 1
	fi
	for package; do
		echo "micromamba create $package"
		micromamba create --quiet --yes --prefix "$(conda_prefix "$package")" --override-channels --channel conda-forge "$package"
	done
}

# install_debian_root installs the machine that the step "package" boots, unless it exists.
install_debian_root() {
	local partial=$TEST_DEBIAN_ROOT.partial
	[ ! -e "$TEST_DEBIAN_ROOT/usr/sbin/haproxy" ] || return 0 # an older root lacks it
	echo "debootstrap bookworm"
	rm -rf "$partial"
	unshare --mount debootstrap --variant=minbase \
		--include=systemd,systemd-sysv,libnss-systemd,dbus,iproute2,redis-server,haproxy,cron,curl,openssl,rpm bookworm "$partial" >/dev/null
	rm -rf "$TEST_DEBIAN_ROOT"
	mv "$partial" "$TEST_DEBIAN_ROOT"
}

# install_guest unpacks the kernel that the step "vm" boots, unless it exists. The modules are
# those of the guest's network card, numbered in the order in which they must be loaded.
install_guest() (
	local partial=$TEST_GUEST_KERNEL.partial package module number=0
	[ ! -d "$TEST_GUEST_KERNEL" ] || return 0
	[ "$(id -u)" != 0 ] || apt-get update -qq
	package=$(apt-cache depends linux-image-cloud-amd64 | awk '$1 == "Depends:" { print $2 }')
	echo "apt-get download $package"
	rm -rf "$partial"
	mkdir -p "$partial/modules"
	cd "$partial" || return
	apt-get download -qq "$package"
	dpkg-deb --extract ./*.deb unpacked
	mv unpacked/boot/vmlinuz-* vmlinuz
	for module in virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci failover net_failover virtio_net; do
		find unpacked -name "$module.ko*" -exec mv {} "modules/$((++number))-$module.ko" \;
	done
	rm -r unpacked ./*.deb
	mv "$partial" "$TEST_GUEST_KERNEL"
)

# require_tools gate|long INSTALL installs what is missing. With an empty INSTALL
# it lists the packages and fails instead.
require_tools() {
	local toolchains=("${toolchains_gate[@]}") debian=("${debian_gate[@]}") conda entry
	mapfile -t conda < <(link_conda_programs)
	conda+=("$TEST_REDIS8_SERVER:$redis8" "$TEST_VALKEY9_SERVER:$valkey9")
	if [ "$1" = long ]; then
		toolchains+=("${toolchains_long[@]}")
		debian+=("${debian_long[@]}")
		conda+=("$TEST_REDIS6_SERVER:$redis6" "$TEST_KVROCKS:$kvrocks")
		for entry in "${kubernetes_programs[@]}"; do conda+=("$(conda_prefix "${entry#*:}")/bin/$entry"); done
	fi
	check_toolchains "${toolchains[@]}" || return
	mapfile -t debian < <(missing_packages "${debian[@]}")
	mapfile -t conda < <(missing_packages "${conda[@]}")
	php --ri redis >/dev/null 2>&1 || debian+=(php-redis)
	if [ -z "$2" ] && [ -n "${debian[*]}${conda[*]}" ]; then
		echo "missing Debian packages: ${debian[*]:-none}" >&2
		echo "missing conda-forge packages: ${conda[*]:-none}" >&2
		echo "to install them, run again as root with --install" >&2
		return 1
	fi
	[ ${#debian[@]} -eq 0 ] || install_debian "${debian[@]}"
	[ ${#conda[@]} -eq 0 ] || install_conda "${conda[@]}"
}
