package masters

import "context"

func (c *simIO) Note(ctx context.Context, key string) (text string, err error) {
	err = c.do(ctx, func(m *simMaster) {
		value, _, _ := m.get(key)
		text = string(value)
	})
	return text, err
}

func (c *simIO) SetNote(ctx context.Context, key, text string, ttl int64) error {
	return c.do(ctx, func(m *simMaster) { m.set(key, []byte(text), ttl) })
}

func (c *simIO) SwapNote(ctx context.Context, key, old, text string, ttl int64) (swapped bool, err error) {
	err = c.do(ctx, func(m *simMaster) {
		if value, _, _ := m.get(key); string(value) == old {
			m.set(key, []byte(text), ttl)
			swapped = true
		}
	})
	return swapped, err
}
