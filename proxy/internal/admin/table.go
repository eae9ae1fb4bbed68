package admin

// handlers lists every command that this package answers or hands to the session.
func handlers() []*Command {
	return []*Command{
		// These change the connection.
		{Name: "hello", run: hello},
		{Name: "auth", run: auth},
		{Name: "select", run: selectDB},
		{Name: "reset", run: reset, next: Reset},
		{Name: "quit", run: ok, next: Close},

		{Name: "ping", run: ping},
		{Name: "echo", run: echo},
		{Name: "time", run: timeNow},
		{Name: "role", run: role},
		{Name: "wait", run: wait, next: Confirm},
		{Name: "info", run: info},
		{Name: "monitor", next: Monitor},

		// Clients probe for a cluster or for modules. rueidis falls back to a single server only on
		// an error that mentions "cluster"; StackExchange.Redis takes any other reply for a cluster.
		clusterCommand(),
		{Name: "asking", run: onClusterPort(ok)},
		{Name: "readonly", run: ok},
		{Name: "readwrite", run: ok},
		withSubs("module", &Command{Name: "list", run: none}),

		{Name: "keys", later: listKeys, next: InOrder},
		{Name: "scan", later: scanKeys, next: InOrder},
		{Name: "randomkey", later: randomKey, next: InOrder},
		{Name: "dbsize", later: countKeys, next: InOrder},
		{Name: "flushdb", later: flush, next: InOrder},
		{Name: "flushall", later: flush, next: InOrder},

		// Redis GUIs send these for each key that they show. They read from a quorum.
		withSubs("memory",
			&Command{Name: "usage", next: Inspect},
			&Command{Name: "help", run: help("MEMORY USAGE key [SAMPLES count]", "Approximate size of the key on each master, in bytes.")}),
		withSubs("object",
			&Command{Name: "encoding", next: Inspect},
			&Command{Name: "refcount", next: Inspect},
			&Command{Name: "freq", run: text("ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.")},
			&Command{Name: "idletime", run: refuse("OBJECT IDLETIME", "access times are not tracked")},
			&Command{Name: "help", run: help("OBJECT ENCODING | REFCOUNT key")}),

		// The session runs these.
		{Name: "multi", next: Transact},
		{Name: "exec", next: Transact},
		{Name: "discard", next: Transact},
		{Name: "watch", next: Transact},
		{Name: "unwatch", next: Transact},
		{Name: "subscribe", next: Converse},
		{Name: "psubscribe", next: Converse},
		{Name: "unsubscribe", next: Converse},
		{Name: "punsubscribe", next: Converse},
		{Name: "publish", next: Converse},
		{Name: "ssubscribe", next: Converse},
		{Name: "sunsubscribe", next: Converse},
		{Name: "spublish", next: Converse},

		clientCommand(), configCommand(), commandCommand(), scriptCommand(), redlockCommand(), aclCommand(),
		pubsubCommand(), slowlogCommand(), latencyCommand(),
	}
}
