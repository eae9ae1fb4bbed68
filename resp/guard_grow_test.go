package resp

import (
	"bytes"
	"testing"
)

func TestBufferIsCountedBeforeItGrows(t *testing.T) {
	g, client := guardOverTCP(t, Limits{Held: func(int) {}})
	g.Authenticated()
	reservations := 0
	g.Reserve = func(step, _ int, take func(int)) error {
		reservations++
		if take(step); g.Held() < step-weightStep || cap(g.unread.data) >= step {
			t.Errorf("for %d bytes, %d are counted and %d allocated", step, g.Held(), cap(g.unread.data))
		}
		return nil
	}
	// Each command keeps its buffer, which must not be used for the next one.
	sizes := []int{20_000, 40_000, 10, 1 << 20, 65_000, 65_000, 30_000, 300_000}
	var input []byte
	for i, size := range sizes {
		input = AppendBulk(AppendArray(input, 1), bytes.Repeat([]byte{byte('a' + i)}, size))
	}
	go func() { _, _ = client.Write(input) }() // if it fails, so does the read
	var values [][]byte
	for len(values) < len(sizes) {
		cmds, err := g.ReadCommands()
		if err != nil {
			t.Fatal(err)
		}
		for _, cmd := range cmds {
			values = append(values, cmd.Args[0])
		}
	}
	for i, size := range sizes {
		if !bytes.Equal(values[i], bytes.Repeat([]byte{byte('a' + i)}, size)) {
			t.Errorf("command %d was changed", i)
		}
	}
	if reservations < 5 || g.Held() != 0 {
		t.Errorf("got %d reservations for 5 large commands, and %d bytes are still counted", reservations, g.Held())
	}
}
