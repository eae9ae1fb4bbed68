#!/usr/bin/env bash
# Unpacks redis-client and its dependency into vendor/. Debian 12 lacks that library, so the
# packages come from Debian 13, through a private package list. Nothing is installed system-wide.
set -euo pipefail
cd "$(dirname "$0")"
[ ! -e vendor/lib/redis-client.rb ] || exit 0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{lists/partial,sources} vendor/lib
sed -E '/^$/Q; s/^Suites:.*/Suites: trixie/' /etc/apt/sources.list.d/debian.sources >"$work/sources/debian.sources"
apt=(apt-get -qq -o Dir::Etc::SourceList=- -o "Dir::Etc::SourceParts=$work/sources" -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work")
"${apt[@]}" update
(cd "$work" && "${apt[@]}" download ruby-redis-client ruby-connection-pool)
for package in "$work"/*.deb; do
	dpkg-deb --extract "$package" "$work/root"
done
cp -R "$work"/root/usr/share/rubygems-integration/all/gems/*/lib/. vendor/lib
