package masters_test

import (
	"fmt"
	"log"
	"log/slog"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// A program can take string locks without the proxy. For real servers, set Config.Masters instead
// of Config.Embedded. Do not share these keys with clients of a proxy, which may move a key to the
// register.
func Example() {
	cluster, err := masters.Open(masters.Config{Embedded: 3, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Panic(err)
	}
	defer cluster.Close()
	quorum, err := cluster.DB(0)
	if err != nil {
		log.Panic(err)
	}

	// A swap says what to do if the key is absent, holds the caller's token, or holds another.
	key := []byte("job")
	acquire := func(token string) redlock.Swap {
		return redlock.Swap{Key: key, Absent: redlock.Leaf{Effect: redlock.Set, Value: []byte(token), TTL: 30_000}}
	}
	release := func(token string) redlock.Swap {
		return redlock.Swap{Key: key, Token: []byte(token), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}}
	}
	run := func(what string, swap redlock.Swap) {
		outcome := quorum.Run(swap)
		if outcome.Err != nil {
			log.Panic(outcome.Err) // the outcome is unknown: the lock may be held or free
		}
		fmt.Println(what, outcome.Applied)
	}
	run("a acquires:", acquire("a"))
	run("b acquires:", acquire("b"))
	run("b releases:", release("b"))
	run("a releases:", release("a"))
	run("b acquires:", acquire("b"))
	// Output:
	// a acquires: true
	// b acquires: false
	// b releases: false
	// a releases: true
	// b acquires: true
}
