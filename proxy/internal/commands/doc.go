// Package commands knows what a command, a transaction or a script asks of a
// lock, and the reply that it gets.
//
// The way of a command through the package:
//
//	errText := env.Parse(&cmd, args, db) // fills cmd.Swaps
//	// … a redlock.Quorum decides each swap; the outcomes are outs …
//	reply, more := cmd.Reply(reply, proto, outs, &again)
//
// parse.go has the table of commands. Where a table of swaps cannot tell what one
// does, and in scripts and transactions, it is run on a model of its keys (model*.go,
// machine.go), and what that shows becomes a swap (plan*.go).
//
// What is no plain lock is kept as the keys of a group, see package keyspace. Then the
// command is not asked of a quorum but run on them:
//
//	if cmd.NeedsKeys() || errText == "" && cmd.Counts() {
//		names, errText := cmd.Touches()
//		// … somebody loads the keys of their groups …
//		ran := cmd.RunOn(keys, proto) // any number of times
//	}
//
// The rules a reader needs:
//
//   - A command means what it means in Redis, to the text of its errors, or it
//     is refused with the reason and nothing is sent. The exceptions serve one
//     promise, that no lock stays forever: see [Env.DefaultTTL].
//   - Plain commands and scripts become the same thing, a [redlock.Swap] that
//     says what to do in each case, with a reply for each case. A [Command] whose
//     reply depends on more than the case has a leaf redlock.Learn, and asks
//     for a second swap when it has seen the state.
//   - Scripts are known by what they do, not by their text: [Scripts] runs them,
//     by package lua, on a model of their keys. One that does the same whatever
//     its arguments are is understood once, when it is loaded
//     (template.go); every other is run for each call. A list that a script
//     only writes, to wake up waiters, takes no part in its swap (model_list.go has
//     the rules).
//   - The arguments of a command are slices of what was read, and belong to the
//     command: who parses it must not modify them again, for they go to the
//     masters as they are. Tokens and keys are any bytes, empty ones too.
//
// The package has no connections, keeps no order between commands and decides no
// votes: package redlock votes, package proxy serves. It never logs.
package commands
