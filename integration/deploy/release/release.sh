#!/usr/bin/env bash
# Makes a release in dist/: archives for Linux and macOS, Debian and RPM packages,
# images for `docker load`, the Helm chart, checksums, and notes.
#
#     integration/deploy/release/release.sh 1.0.0 [os/arch …]
#
# It needs a Debian machine with Go and git, and downloads the Go of .go-version. The same
# commit gives the same bytes, as long as the machine's CA certificates are the same.
set -euo pipefail
shopt -s nullglob
umask 022
cd "$(dirname "$0")/../../.."
here=integration/deploy/release
dist=${DIST:-dist}
tar2rpm=github.com/google/rpmpack/cmd/tar2rpm@v0.7.1

version=${1:?"the version, such as 1.0.0"}
package_version=${version/-/\~} # 1.0.0~rc.1 is older than 1.0.0
shift
[ $# -gt 0 ] || set -- linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
if [ -z "${COMMIT:-}" ]; then # whoever has no repository gives both
	if [ -n "$(git status --porcelain)" ]; then
		echo "$0: there are changes that are not committed" >&2
		exit 1
	fi
	COMMIT=$(git rev-parse --short=12 HEAD)
	SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
fi
GOTOOLCHAIN=go$(<.go-version)
export SOURCE_DATE_EPOCH GOTOOLCHAIN

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$dist"
mkdir -p "$dist"

# pack FOLDER NAME…: an archive that depends on nothing but names and contents.
pack() {
	tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --format=gnu -C "$1" -c "${@:2}"
}

# fill FILE: with the values of this release, and of the target at hand.
fill() {
	sed -e "s/@VERSION@/$version/g" -e "s/@PACKAGE_VERSION@/$package_version/g" -e "s/@COMMIT@/$COMMIT/g" \
		-e "s/@ARCH@/${arch:-}/g" -e "s/@LAYER@/${layer:-}/g" -e "s/@SIZE@/${size:-}/g" \
		-e "s/@DATE@/$(date --utc --date "@$SOURCE_DATE_EPOCH" +%FT%TZ)/g" "$1"
}

# licenses: ours, and of all that is in the program.
licenses() {
	cat LICENSE
	go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' . | sort -u |
		while read -r module dir; do
			printf '\n---- %s\n\n' "$module"
			cat "$dir"/{LICENSE,NOTICE}*
		done
	printf '\n---- Go\n\n'
	cat "$(go env GOROOT)/LICENSE"
}

# scriptlet FILE: prints a script for the RPM. It still stops at an error, but exits with 0,
# because a failed scriptlet fails the whole transaction.
scriptlet() {
	echo "trap 'exit 0' EXIT"
	cat "$1"
}

# packages PROGRAM: for Debian's and Red Hat's kin, from one tree.
packages() {
	local tree=$work/$arch machine=x86_64 size=$(($(stat --format %s "$1") / 1024))
	install -D "$1" "$tree/usr/bin/redlock-proxy"
	install -Dm644 integration/deploy/redlock-proxy.service -t "$tree/usr/lib/systemd/system"
	install -D integration/deploy/redlock-proxy-check-config -t "$tree/usr/bin"
	# Minimal systems do not install /usr/share/doc.
	install -Dm644 integration/deploy/{redis.conf,redlock-proxy.env,haproxy.cfg,haproxy.lua} \
		integration/observe/{alerts.yml,dashboard.json} -t "$tree/usr/share/redlock-proxy"
	install -Dm644 "$work/LICENSE" "$tree/usr/share/doc/redlock-proxy/copyright"

	[ "$arch" = amd64 ] || machine=aarch64
	# All other folders belong to other packages.
	pack "$tree" usr | go run "$tar2rpm" -use_dir_allowlist -dir_allowlist_file <(printf '%s\n' /usr/share/{doc/,}redlock-proxy) \
		-name redlock-proxy -version "$package_version" -release 1 -arch "$machine" -build_time "$SOURCE_DATE_EPOCH" \
		-licence MIT -requires 'systemd>=250' \
		-summary "$(sed -n 's/^Description: //p' $here/control)" -description "$(sed -n 's/^ //p' $here/control)" \
		-postin "$(scriptlet $here/postinst)" -preun "$(scriptlet $here/prerm)" \
		-file "$dist/redlock-proxy-$version-1.$machine.rpm" -

	install -D $here/{postinst,prerm,postrm} -t "$tree/DEBIAN"
	fill $here/control >"$tree/DEBIAN/control"
	dpkg-deb --root-owner-group -Zgzip --build "$tree" "$dist/redlock-proxy_${version}_$arch.deb" >/dev/null
}

# image PROGRAM: the Dockerfile's target "minimal", which has no shell, on standard output.
image() {
	local image=$work/image-$arch layer link
	install -D "$1" "$image/root/redlock-proxy"
	install -Dm644 /etc/ssl/certs/ca-certificates.crt -t "$image/root/etc/ssl/certs"
	mkdir -p "$image/root/usr/local/bin"
	for link in {redis,valkey}-{server,cli}; do
		ln -s /redlock-proxy "$image/root/usr/local/bin/$link"
	done
	pack "$image/root" etc redlock-proxy usr >"$image/layer.tar"
	layer=$(sha256sum <"$image/layer.tar" | cut -d ' ' -f 1)
	fill $here/image.json >"$image/config.json"
	echo "[{\"Config\":\"config.json\",\"RepoTags\":[\"redlock-proxy:$version\"],\"Layers\":[\"layer.tar\"]}]" >"$image/manifest.json"
	pack "$image" config.json layer.tar manifest.json
}

# copy_linked FOLDER PATH…: copies each path and, recursively, what its Markdown links to.
copy_linked() {
	local path link
	for path in "${@:2}"; do
		[ ! -f "$1/$path" ] || continue
		cp -rL --parents --no-preserve=mode "$path" "$1"
		[[ $path == *.md ]] || continue
		while read -r link; do
			copy_linked "$1" "$(realpath --no-symlinks --relative-to=. "$(dirname "$path")/$link")"
		done < <(grep -oP '\]\(\K[\w./-]+(?=[#)])' "$path" | sort -u)
	done
}

# adapt_to_archive FOLDER: replaces the steps that need the source code.
adapt_to_archive() {
	{
		sed '/^## Install/,$d' README.md
		fill $here/install.md
		sed -n '/^The proxy listens on/,$p' README.md | sed 's/^    go run \./    redlock-proxy/'
	} >"$1/README.md"
	sed -i -e "/^  build:/,+1c\\  image: redlock-proxy:$version" -e '/^    image: redlock-proxy$/d' "$1/integration/deploy/compose.yaml"
}

licenses >"$work/LICENSE"
for target; do
	os=${target%/*} arch=${target#*/} name=redlock-proxy_${version}_${target/\//_}
	mkdir "$work/$name"
	cp "$work/LICENSE" "$work/$name"
	copy_linked "$work/$name" README.md integration/deploy/helm integration/observe/{alerts.yml,dashboard.json}
	adapt_to_archive "$work/$name"
	GOOS=$os GOARCH=$arch CGO_ENABLED=0 go build -pgo=release.pgo -tags nethttpomithttp2 -trimpath -buildvcs=false \
		-ldflags "-s -w -X main.version=$version -X main.commit=$COMMIT" -o "$work/$name/redlock-proxy" .
	pack "$work" "$name" | gzip -n >"$dist/$name.tar.gz"
	if [ "$os" = linux ]; then
		packages "$work/$name/redlock-proxy"
		image "$work/$name/redlock-proxy" | gzip -n >"$dist/$name.image.tar.gz"
	fi
done

cp -rL integration/deploy/helm "$work/redlock-proxy"
sed -i -E "s/^(version|appVersion):.*/\1: $version/" "$work/redlock-proxy/Chart.yaml"
pack "$work" redlock-proxy | gzip -n >"$dist/redlock-proxy-$version.tgz"

(cd "$dist" && sha256sum -- * >SHA256SUMS)
# The newest section of the changes, without its heading.
{
	fill $here/notes.md
	awk '/^## / { section++; next } section == 1' CHANGELOG.md
} >"$dist/NOTES.md"
ls -l "$dist"
