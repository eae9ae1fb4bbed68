package replica

import (
	_ "embed"
	"slices"
	"strconv"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/register/acceptor"
)

// Head is what a master shows of a key without reading a value.
type Head struct {
	IsRecord bool
	Accepted acceptor.Ballot
	// MayLock is false if the key certainly holds no string lock, frozen or not.
	MayLock bool
}

// Value is the value of a record on one master.
type Value struct {
	Index    int // of its key, among those that were asked for
	Accepted acceptor.Ballot
	Age      time.Duration
	Size     int
	Stored   []byte // nil if it is too large
}

//go:embed values.lua
var valuesScript string

// Values returns the values of the records at some keys, and only the size of a value that
// exceeds so many bytes. If there are signs, it omits a value that contains none of them.
func (c *ScanConn) Values(keys []string, bytes int, signs []string) (values []Value, err error) {
	script := codec.WithGrants(c.quorum, valuesScript)
	command := append([]string{"EVAL", script, "0", strconv.Itoa(ReadBytes), strconv.Itoa(bytes), strconv.Itoa(len(signs))}, signs...)
	for done := 0; done < len(keys); {
		batch := keys[done:][:batchOf(keys[done:])]
		answer, err := c.query(slices.Concat(command, batch))
		if err != nil {
			return nil, err
		}
		if len(answer)%valueFields != 1 {
			return nil, dial.ErrOutOfStep
		}
		examined := int(answer[0].Int())
		if examined < 1 || examined > len(batch) {
			return nil, dial.ErrOutOfStep
		}
		for fields := range slices.Chunk(answer[1:], valueFields) {
			v := valueOf(fields)
			if v.Index < 0 || v.Index >= examined {
				return nil, dial.ErrOutOfStep
			}
			v.Index += done
			values = append(values, v)
		}
		done += examined
	}
	return values, nil
}

// valueFields is the number of elements that valuesScript returns for a value.
const valueFields = 4

func valueOf(fields []dial.Reply) Value {
	v := Value{Index: int(fields[0].Int()), Age: time.Duration(fields[2].Int()) * time.Microsecond}
	v.Accepted, _ = acceptor.ParseBallot(fields[1].Text) // a foreign hash can have any fields
	if value := fields[3]; value.Kind == ':' {
		v.Size = int(value.Int())
	} else {
		v.Size, v.Stored = len(value.Text), []byte(value.Text)
	}
	return v
}
