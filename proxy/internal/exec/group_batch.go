package exec

import (
	"time"

	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/keyspace"
)

// keysTask is one operation on the keys of a group.
type keysTask struct {
	q     Quorum
	group []byte
	run   func(*keyspace.Keys) any
}

// keysOp returns an operation that calls run on the keys of a group. The result's Reply is
// what run returned, or an error if the group cannot be decoded. run must not keep the keys:
// later operations of the same round change them.
func keysOp(q Quorum, group []byte, run func(*keyspace.Keys) any, done func(register.Result, error)) *register.Op {
	return &register.Op{Group: group, Task: &keysTask{q, group, run}, RunBatch: runTasks, Done: done}
}

// runTasks decodes a group once, runs tasks on it and encodes it once. It stops before a
// task that cannot share the keys, such as a script aborted after a write; the register
// then calls it again for the rest.
func runTasks(tasks []any, value []byte, age time.Duration) []register.Result {
	first := tasks[0].(*keysTask)
	keys, err := keyspace.Decode(first.group, value, age, first.q.Grace)
	if err != nil {
		return []register.Result{{Reply: err}}
	}
	results := make([]register.Result, len(tasks))
	var lastWrite *register.Result
	for i, task := range tasks {
		r := &results[i]
		if r.Reply = task.(*keysTask).run(keys); keys.Changed() {
			r.Write, r.TTL, lastWrite = true, keys.Given(), r
		}
		if keys.Next() {
			continue
		}
		if i > 0 {
			return runTasks(tasks[:i], value, age)
		}
		results = results[:1]
		break
	}
	if lastWrite != nil {
		lastWrite.Value, lastWrite.Life = keys.Encode(make([]byte, 0, len(value)+len(value)/16)), keys.Life()
	}
	return results
}
