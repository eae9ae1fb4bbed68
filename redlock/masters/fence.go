package masters

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
)

//go:embed fence.lua
var fenceScript string

// fenceKeys are the KEYS of fenceScript behind the lock.
func fenceKeys(quorum string, key []byte) [3]string {
	return [...]string{membership.OwnKey(quorum, "fence:"+string(key)), membership.OwnKey(quorum, "fence"), membership.OwnKey(quorum, "fence floor")}
}

// Fence implements [redlock.Numberer]. It is no batch of the worker's: few ask for numbers.
func (u *upstream) Fence(n redlock.Numbering, answer func(redlock.Numbered)) {
	go func() {
		conn, why := u.connection()
		if conn == nil {
			answer(redlock.Numbered{Reason: why})
			return
		}
		_, _, voted := u.present()
		word, keys := "", fenceKeys(u.config.Name, n.Key)
		if n.Draw {
			word = "draw"
		} else if n.Anew {
			word = "anew"
		}
		command := dial.AppendCommand(nil, "EVAL", withGrants(u.config.Name, fenceScript), "4", string(n.Key), keys[0], keys[1], keys[2], strconv.FormatInt(n.Number, 10), word, string(n.Token))
		sent := u.clock.Now()
		replies, end, err := conn.exchange(command, 1, true)
		if err != nil {
			answer(redlock.Numbered{Reason: dial.WhyLost(err)})
			return
		}
		r, _ := dial.Cut(replies)
		a := []redlock.Answer{{Status: redlock.Answered}}
		fields := r.Elements()
		if len(fields) != 3 {
			a[0] = refused(r)
		}
		u.judge(conn, []*redlock.Call{{Table: &redlock.Swap{}}}, voted, a, sent, u.clock.Now(), end)
		if !a[0].Votes {
			answer(redlock.Numbered{Reason: a[0].Reason})
			return
		}
		answer(redlock.Numbered{Votes: true, Mine: fields[0].Int() > 0, Given: fields[0].Int() == 1, Number: fields[1].Int(), ID: parseTag(fields[2].Text).id})
	}()
}

// Fence implements [redlock.Numberer].
func (e *embedded) Fence(n redlock.Numbering, answer func(redlock.Numbered)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		e.read(ctx, false, func(reader) error {
			answer(e.store.fence(e.clock.Now().Milliseconds()+1, "", n))
			return nil
		})
	}()
}

// fence is fenceScript.
func (s *store) fence(now int64, quorum string, n redlock.Numbering) redlock.Numbered {
	if n.Draw {
		return s.draw(now, quorum, n)
	}
	e, held := s.find(now, n.Key)
	if !held || e.kind != redlock.Text || string(e.value) != string(n.Token) {
		return redlock.Numbered{Votes: true}
	}
	keys := fenceKeys(quorum, n.Key)
	switch floor := max(s.numberAt(now, keys[0]), s.numberAt(now, keys[2])); {
	case e.number > 0 && !n.Anew:
		return redlock.Numbered{Votes: true, Mine: true, Given: true, Number: e.number, ID: e.id}
	case n.Number <= floor:
		return redlock.Numbered{Votes: true, Mine: true, Number: floor, ID: e.id}
	}
	e.number = n.Number
	s.put(now, n.Key, e)
	s.issue(now, keys, n.Number, e.expiry+time.Hour.Milliseconds())
	return redlock.Numbered{Votes: true, Mine: true, Given: true, Number: n.Number, ID: e.id}
}

// draw is fenceScript for [redlock.Numbering.Draw].
func (s *store) draw(now int64, quorum string, n redlock.Numbering) redlock.Numbered {
	keys := fenceKeys(quorum, n.Key)
	if floor := max(s.numberAt(now, keys[0]), s.numberAt(now, keys[2])); n.Number <= floor {
		return redlock.Numbered{Votes: true, Mine: true, Number: floor}
	}
	s.issue(now, keys, n.Number, max(s.entries[keys[0]].expiry, now+time.Hour.Milliseconds()))
	return redlock.Numbered{Votes: true, Mine: true, Given: true, Number: n.Number}
}

// issue records a key's last fencing token.
func (s *store) issue(now int64, keys [3]string, number, expiry int64) {
	s.put(now, []byte(keys[0]), entry{kind: redlock.Text, value: fmt.Append(nil, number), expiry: expiry})
	s.put(now, []byte(keys[1]), entry{kind: redlock.Text, value: fmt.Append(nil, max(s.numberAt(now, keys[1]), number))})
}

// numberAt is the number that a key holds, 0 for none.
func (s *store) numberAt(now int64, key string) (number int64) {
	e, _ := s.find(now, []byte(key))
	fmt.Sscan(string(e.value), &number)
	return number
}

// numbers implements [reader].
func (c *scanConn) numbers(locks []copied) ([]int64, error) {
	numbers := make([]int64, len(locks))
	c.Conn.SetDeadline(time.Now().Add(dial.AnswerTimeout))
	replies, err := c.Do([]string{"EXISTS", fenceKeys(c.quorum, nil)[1], fenceKeys(c.quorum, nil)[2]}, []string{"SCRIPT", "LOAD", withGrants(c.quorum, fenceScript)})
	if err != nil || replies[0].Int() == 0 { // nobody has ever asked for one
		return numbers, err
	}
	var commands [][]string
	for _, l := range locks {
		own := fenceKeys(c.quorum, []byte(l.key))
		commands = append(commands, []string{"EVALSHA", replies[1].Text, "4", l.key, own[0], own[1], own[2], "0", "", l.value}) // 0: give it none
	}
	c.Conn.SetDeadline(time.Now().Add(dial.AnswerTimeout))
	replies, err = c.Do(commands...)
	for i, r := range replies {
		if f := r.Elements(); len(f) == 3 && f[0].Int() == 1 {
			numbers[i] = f[1].Int()
		}
	}
	return numbers, err
}

// numbers implements [reader].
func (r storeReader) numbers(locks []copied) ([]int64, error) {
	numbers := make([]int64, len(locks))
	for i := range locks {
		e, _ := r.find(r.now, []byte(locks[i].key))
		numbers[i] = e.number
	}
	return numbers, nil
}

// wall is the time in microseconds as the masters have it: that of the one in the middle.
func (s *reconciler) wall() int64 {
	now := s.clock.Now()
	var all []int64
	for _, u := range s.ups {
		if clock, drift, _ := u.present(); clock.known {
			all = append(all, clock.latest(now, drift).Microseconds())
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2]
}
