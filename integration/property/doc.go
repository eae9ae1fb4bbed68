// Package property sends random command sequences to two proxies on the same three
// masters and to one plain Redis, and compares the replies and the stored data.
// Each proxy has one client, and the clients take turns at random.
// A failing sequence is shrunk before it is reported.
//
// The default seed is fixed. To search further:
//
//	go test ./property -rapid.seed=0 -rapid.checks=1000
//
// The reference is the redis-server on PATH, 7.0 or newer. Commands and options
// that it does not have are left out.
package property
