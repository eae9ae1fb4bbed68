package acl

import (
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/internal/descriptor"
)

// setDatabases applies Valkey's rule db=1,2.
func (r *Rights) setDatabases(list string) (fault string) {
	r.databases = []int{}
	for item := range strings.SplitSeq(list, ",") {
		db, err := strconv.Atoi(item)
		if err != nil || db < 0 {
			return "db= takes database numbers, like db=0,1"
		}
		r.databases = append(r.databases, db)
	}
	return ""
}

// databaseRules returns the rule that restricts the user's databases, if any.
func (r *Rights) databaseRules() []string {
	switch {
	case r.databases == nil:
		return nil
	case len(r.databases) == 0:
		return []string{"resetdbs"}
	}
	var numbers []string
	for _, db := range r.databases {
		numbers = append(numbers, strconv.Itoa(db))
	}
	return []string{"db=" + strings.Join(numbers, ",")}
}

// MayRunIn reports whether the user's database rules allow a command on a
// connection that has selected db. Commands that can reach another database are
// denied to every restricted user.
func (r *Rights) MayRunIn(db int, command []byte) bool {
	if r.databases == nil {
		return true
	}
	switch strings.ToLower(string(command)) {
	case "acl", "asking", "auth", "client", "cluster", "command", "discard", "echo", "exec", "hello", "info", "multi", "ping", "psubscribe",
		"publish", "pubsub", "punsubscribe", "quit", "readonly", "readwrite", "reset", "script", "select", "spublish", "ssubscribe", "subscribe",
		"sunsubscribe", "time", "unsubscribe", "unwatch":
		return true
	}
	return slices.Contains(r.databases, db) && !descriptor.Named(command).Does(descriptor.OtherDatabase)
}

// selectsDeniedDatabase reports whether a command is a SELECT that the user's
// database rules deny.
func (r *Rights) selectsDeniedDatabase(name string, args [][]byte) bool {
	if r.databases == nil || name != "select" || len(args) < 2 {
		return false
	}
	db, err := strconv.Atoi(string(args[1]))
	return err != nil || !slices.Contains(r.databases, db)
}
