// Package hosts tests the proxy on emulated hardware: masters that lose power, and proxies on arm64.
//
// Its tests share a cluster of three masters with the shipped settings, clients that record every
// acknowledged lock, fencing token and counter value in a ledger, and an audit of that ledger.
//
// A power cut kills the processes, and drops or damages the bytes that no fsync has covered. It does
// not reorder changes of directories. The kernel survives, so peers see their connections close at once.
package hosts
