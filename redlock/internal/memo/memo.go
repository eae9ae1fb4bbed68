// Package memo caches the results of parsing texts that rarely change.
package memo

import "sync"

// capacity bounds a cache. A full cache starts over.
const capacity = 256

// Cache maps texts to parsed values. It is safe for concurrent use. The zero value is
// empty, and a nil Cache stores nothing.
type Cache[T any] struct {
	mu     sync.Mutex
	values map[string]T
}

// Get returns the value of text, calling parse if it is not cached. Errors are not cached.
// Callers share the value and must not modify it.
func (c *Cache[T]) Get(text []byte, parse func() (T, error)) (T, error) {
	if c == nil {
		return parse()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if v, ok := c.values[string(text)]; ok {
		return v, nil
	}
	v, err := parse()
	if err != nil {
		return v, err
	}
	if c.values == nil || len(c.values) == capacity {
		c.values = make(map[string]T)
	}
	c.values[string(text)] = v
	return v, nil
}
