package admin

// MEMORY USAGE and OBJECT are asked by the browsers of Redis for each key that
// they show. They are answered of what a quorum holds.

func inspectCommands() []*Command {
	return []*Command{
		withSubs("memory",
			&Command{Name: "usage", next: Inspect},
			&Command{Name: "help", run: help("MEMORY USAGE key [SAMPLES count]", "Approximate size of the key on each master, in bytes.")}),
		withSubs("object",
			&Command{Name: "encoding", next: Inspect},
			&Command{Name: "refcount", next: Inspect},
			&Command{Name: "freq", run: text("ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.")},
			&Command{Name: "idletime", run: text(Refusal("OBJECT IDLETIME", "access times are not tracked"))},
			&Command{Name: "help", run: help("OBJECT ENCODING | REFCOUNT key")}),
	}
}
