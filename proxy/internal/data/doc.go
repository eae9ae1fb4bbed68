// Package data passes on what is no lock to an ordinary Redis, so that an application
// has one address for its cache, sessions, queues and locks.
//
//	redis, err := data.Open(data.Config{Addr: addr, LockKeys: []string{"lock:*"}, …})
//	side, fault := redis.SideOf(args) // by the keys alone
//	conn, err := redis.Connect(…)     // for a client that needs its own, or redis.Shared(…)
//	conn.Send(command, client, receiver)
//	conn.Flush()
//
// The rules a reader needs:
//
//   - Commands go out, and replies come back, as they are: of a reply only its end is
//     looked for. Nothing holds more than a piece of it; a receiver that blocks stops
//     the reading, and with it the server.
//   - A shared connection takes only commands that have to do with none, see [Redis.MayShare],
//     and no more behind a reply that is longer than its buffer. Those that wait there already
//     do not wait for the client of that: the reply is held as a whole.
//   - A connection is never opened anew under its user, who may have a transaction or a
//     WATCH on it, see [Conn.Lost].
//   - No command is sent twice. When the server hangs or fails over, its connections are
//     retired, and commands that remain unanswered end with [Receiver.Cut].
//   - A command on a lock and on something else is refused, and nothing else is: what the
//     server thinks of a command it says itself.
//
// It knows nothing of quorums and of clients.
package data
