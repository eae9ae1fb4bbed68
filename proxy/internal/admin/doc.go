// Package admin answers every command that is not about a lock: HELLO and AUTH,
// CLIENT, CONFIG, COMMAND, INFO, ACL, SCRIPT, REDLOCK, and the refusals of what a
// proxy for locks does not serve.
//
//	all := admin.New(admin.Config{…}, users)
//	all.Welcome(&client, addr, laddr)                      // for each connection
//	reply, next, later := all.Run(&client, args, nil)      // for each command
//
// The rules a reader needs:
//
//   - A connection has a [Client], which commands change and nobody else does.
//   - [Commands.Run] neither blocks nor asks a master. What takes longer is returned
//     as a [Later], with what the connection has to do about it in [Next].
//   - A command is a row in the table of its file: name and handler. Replies are
//     Redis's to the byte, for clients look at them; tests compare them with a real
//     server.
//   - Commands on transactions and messages are only listed here: they act on the
//     connection, which answers them itself.
package admin
