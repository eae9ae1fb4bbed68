// Package resp is the wire between Redis clients and the proxy: how their bytes
// become commands, and how replies are written, in RESP2 or RESP3. What commands
// mean is not its business, see package commands.
//
//	guarded := resp.Listen(ln, resp.Limits{}) // its connections are Guards
//	cmds, err := guard.ReadCommands()                // whole, valid commands that came at once
//	reply = resp.AppendStatus(reply, "OK")           // for each
//
// The rules a reader needs:
//
//   - Bytes are checked before they are parsed. A [Guard] finds where commands
//     end and applies the [Limits]; redcon's parser sees nothing else. What a
//     client can make us hold or compute grows with what it has sent, never
//     with what it has announced, unless [Guard.Reserve] decides so.
//   - The Append functions write replies. They append and return, like append.
//   - It never logs; what clients send stays out of its error values, except
//     where Redis quotes it.
package resp
