// Package acl knows who may log in to the proxy, and what each user may do, by
// the rules of Redis's ACL files.
//
//	commands := acl.NewCommands(served, refused)
//	users, err := acl.Open("users.acl", commands, env) // or acl.Only, for one who may do everything
//	account := users.Find("billing")
//	if account.Opens(password) { … }
//	denial := account.Rights().Denies("get", args) // for each command
//
// The rules a reader needs:
//
//   - An [Account] stays with a connection, its [Rights] do not: when the file is
//     read again, the next command meets the new ones. Whoever is gone from the
//     file has none.
//   - A broken file changes nothing. [Faults] name line and word, and never repeat a
//     word, which may be a password in the wrong place.
//   - Rights are never changed once they are in force.
//
// The package knows nothing of connections: who is cut off after a change is for
// package proxy to say.
package acl
