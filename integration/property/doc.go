// Package property sends random command sequences to two proxies on the same three
// masters and to one plain Redis, and compares the replies and the stored data.
// Each proxy has one client, and the clients take turns at random.
// Some sequences use values on both sides of each size at which the proxy changes its method.
// A failing sequence is shrunk before it is reported.
//
// TestInterleavedPipelines instead runs several clients at once, with slow masters and
// disconnects, on proxies that assert their invariants.
//
// The default seed is fixed. To search further:
//
//	go test ./property -run . -rapid.seed=0 -rapid.checks=1000
//
// The reference is the redis-server on PATH, 7.0 or newer. Commands and options
// that it does not have are left out.
package property
