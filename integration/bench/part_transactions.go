package main

import "fmt"

// runTransactions compares a string lock with a script over two keys, in one group and in two.
func (b *bench) runTransactions() (s section, err error) {
	const masters = 3
	f, err := b.startField(masters)
	if err != nil {
		return s, err
	}
	defer f.close()
	contestants := []contestant{
		{name: "string lock", open: openRueidis},
		{name: "lock and counter under one hash tag", open: openCounted(func(key string) string { return "{" + key + "}:n" })},
		{name: "lock and counter in a transaction", open: openTransaction},
	}
	for _, callers := range registerCallers {
		results, err := b.contest("transactions", masters, callers, f.entries(distinctKeys, callers, contestants))
		if err != nil {
			return s, err
		}
		s.Results = append(s.Results, results...)
		s.tables = append(s.tables, relativeTable(fmt.Sprintf("%d masters, callers: %d", masters, callers), results))
	}
	return s, nil
}
