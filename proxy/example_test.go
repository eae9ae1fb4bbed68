package proxy_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net"

	"github.com/redis/rueidis"

	"redlock-proxy/proxy"
	"redlock-proxy/redlock/masters"
)

// A test can run the proxy in its own process, on masters in memory. Any Redis client can then
// connect to the listener's address.
func Example() {
	ctx, quiet := context.Background(), slog.New(slog.DiscardHandler)
	locks, err := masters.Open(masters.Config{Embedded: 3, Logger: quiet})
	if err != nil {
		log.Panic(err)
	}
	defer locks.Close()
	server, err := proxy.NewServer(proxy.Config{Locks: locks, Logger: quiet})
	if err != nil {
		log.Panic(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Panic(err)
	}
	go func() { _ = server.Serve(listener) }() // it returns after Shutdown
	defer func() { _ = server.Shutdown(ctx) }()

	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{listener.Addr().String()}})
	if err != nil {
		log.Panic(err)
	}
	defer client.Close()
	for _, owner := range []string{"first", "second"} {
		err := client.Do(ctx, client.B().Set().Key("job").Value(owner).Nx().PxMilliseconds(30_000).Build()).Error()
		if err != nil && !rueidis.IsRedisNil(err) {
			log.Panic(err)
		}
		fmt.Println(owner, "has the lock:", err == nil)
	}
	// Output:
	// first has the lock: true
	// second has the lock: false
}
