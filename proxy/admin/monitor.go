package admin

// monitorCommands shows every command that clients send, tokens too.
func monitorCommands() []*Command {
	return []*Command{{Name: "monitor", next: Monitor}}
}
