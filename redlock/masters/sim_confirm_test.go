package masters

func (c *simScanner) reread(keys []string, _ []found) ([]copied, error) {
	return c.batch(keys, wholeValue)
}
