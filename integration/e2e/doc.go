// Package e2e tests redlock-proxy as its users meet it: the built
// program, real redis-servers as masters, and real client libraries.
//
//	cd integration/e2e && go test
//
// That runs this package's tests of the gate. integration/run.sh runs the whole
// gate, and integration/run.sh --long runs the long tier.
//
// The package needs redis-server and redis-cli in the PATH. It is in a separate module,
// so that the clients it tests with are no dependencies of the product. A few
// tests also need root, ip, iptables, a C compiler or Python; they are skipped
// where that is missing, and fail if CI is set. What a
// client sees through the proxy is compared with what it sees on one plain
// redis-server.
//
// Set TEST_PROXY_BINARY to test a program that is already built.
//
// The benchmark is the command in ../bench.
package e2e
