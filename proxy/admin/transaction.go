package admin

// transactionCommands are answered by the session.
func transactionCommands() []*Command {
	return []*Command{
		{Name: "multi", next: Transact},
		{Name: "exec", next: Transact},
		{Name: "discard", next: Transact},
		{Name: "watch", next: Transact},
		{Name: "unwatch", next: Transact},
	}
}
