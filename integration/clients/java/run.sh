#!/usr/bin/env bash
# Builds the modules and runs each in a JVM of its own: two generations of
# drivers cannot be on one class path. See ../README.md.
set -euo pipefail
cd "$(dirname "$0")"

for tool in java javac mvn; do
	if ! command -v "$tool" >/dev/null; then
		echo "$tool is not installed (JDK 25 or later, and Maven 3.10)" >&2
		exit 77
	fi
done

build() {
	# The build is too short to profit from the optimizing JIT compiler.
	MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" mvn -B -q "$@" process-classes >&2
}

# Once for what there is; offline if everything is in the local repository already.
if [ ! -e suite/target/built ] || [ -n "$(find . \( -name '*.java' -o -name pom.xml \) -newer suite/target/built)" ]; then
	build -o 2>/dev/null || build
	touch suite/target/built
fi

if [ -n "${INSTALL_ONLY:-}" ]; then
	exit
fi
for module in plain redisson3 spring7 spring6; do
	java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
		-cp "$module/target/classes:suite/target/classes:$module/target/lib/*" \
		"locks.$module.Main"
done
REDIS_URL=redis://$PROXY_HOST:$PROXY_PORT java -cp "plain/target/classes:plain/target/lib/*" locks.plain.Fencing >&2
