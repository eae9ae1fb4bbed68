// Package property sends random command sequences to the built proxy with three
// masters and to a plain Redis, and compares the replies and the stored data.
// A failing sequence is shrunk before it is reported.
//
// The default seed is fixed. To search further:
//
//	go test ./property -rapid.seed=0 -rapid.checks=1000
//
// The reference is the redis-server on PATH, 7.0 or newer. Commands and options
// that it does not have are left out.
package property
