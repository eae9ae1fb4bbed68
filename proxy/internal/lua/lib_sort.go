package lua

// sorter is table.sort. The sort is not stable, so it makes the same comparisons
// as Lua 5.1's median-of-three quicksort: ties then end up as they do in Redis.
// After an error it does nothing.
type sorter struct {
	attempt
	table   *Table
	compare *Func // nil: the < operator
}

func tableSort(m *Machine, args []Value) error {
	a := m.arguments("sort", args)
	t, compare := a.table(), nth(args, 1)
	if a.given(1) && compare.Kind != KindFunction {
		a.mismatch(1, "function")
	}
	s := sorter{attempt: a.attempt, table: t, compare: compare.Func}
	s.sort(1, t.length())
	m.ret = m.ret[:0]
	return s.err
}

func (s *sorter) sort(low, high int) {
	if low >= high || s.err != nil {
		return
	}
	s.order(low, high)
	if high-low == 1 {
		return
	}
	middle := (low + high) / 2
	if !s.order(low, middle) {
		s.order(middle, high)
	}
	if high-low == 2 {
		return
	}
	pivot := s.partition(low, middle, high)
	s.sort(low, pivot-1)
	s.sort(pivot+1, high)
}

// partition returns the final position of the item at middle.
func (s *sorter) partition(low, middle, high int) int {
	pivot := s.table.item(middle)
	s.swap(middle, high-1)
	i, j := low+1, high-2
	for ; s.err == nil; i, j = i+1, j-1 {
		for s.less(s.table.item(i), pivot) && s.consistent(i <= high) {
			i++
		}
		for s.less(pivot, s.table.item(j)) && s.consistent(j >= low) {
			j--
		}
		if j < i {
			break
		}
		s.swap(i, j)
	}
	s.swap(high-1, i)
	return i
}

// consistent fails the sort if the comparison has led it out of its range.
func (s *sorter) consistent(inRange bool) bool {
	if !inRange {
		s.err = s.m.throwf("invalid order function for sorting")
	}
	return inRange
}

// order swaps two items if the second is less than the first.
func (s *sorter) order(i, j int) (swapped bool) {
	if swapped = s.less(s.table.item(j), s.table.item(i)); swapped {
		s.swap(i, j)
	}
	return swapped
}

func (s *sorter) swap(i, j int) {
	a, b := s.table.item(i), s.table.item(j)
	s.setItem(s.table, i, b)
	s.setItem(s.table, j, a)
}

func (s *sorter) less(a, b Value) bool {
	var v Value
	switch m := s.m; {
	case !s.step(1):
	case s.compare != nil:
		v, s.err = m.callback(s.compare, a, b)
	default:
		native := m.native
		m.native = true // the error has no position
		v, s.err = m.less(a, b, false, m.frame.line)
		m.native = native
	}
	return s.err == nil && v.truthy()
}
