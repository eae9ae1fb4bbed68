package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// instances is how many clients of each library contend.
const instances = 2

// client is an instance of a library, with its own connections.
type client struct {
	library
	name    string // unique in the trial
	id      string // unique in the agent
	control *thread
}

// openClients connects one client after the other, so that a Service sends the instances of a library
// with a single connection to different proxies. The caller must close the clients even after an error.
func openClients(a *agents, s *site) (clients []*client, err error) {
	addresses := slices.Clone(s.addresses)
	for _, lib := range libraries {
		for i := range instances {
			c := &client{library: lib, name: fmt.Sprint(lib.name, "-", i+1)}
			c.id = filepath.Base(s.dir) + "/" + c.name
			if c.control, err = a.dial(lib.language); err != nil {
				return clients, err
			}
			if err := c.control.require("open", c.id, lib.name, lib.ttl.Milliseconds(), s.mode, strings.Join(addresses, ",")); err != nil {
				return clients, err
			}
			clients = append(clients, c)
			if err := c.verify(s); err != nil {
				return clients, fmt.Errorf("%s: %w", c.name, err)
			}
			slices.Reverse(addresses) // one instance asks the failing proxy first
		}
	}
	return clients, nil
}

// verify uses a lock once, and checks that the observer can find its key.
func (c *client) verify(s *site) error {
	if err := c.control.require("acquire", c.id, c.name); err != nil {
		return err
	}
	if err := awaitReply(s.front.addr(), ":1", "EXISTS", c.prefix+c.name); err != nil {
		return err
	}
	return c.control.require("release")
}

func closeClients(clients []*client) error {
	var closing sync.WaitGroup
	errs := make([]error, len(clients))
	for i, c := range clients {
		closing.Go(func() {
			errs[i] = c.control.require("close", c.id)
			c.control.close()
		})
	}
	closing.Wait()
	return errors.Join(errs...)
}
