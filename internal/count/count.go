// Package count has the function that package slices lacks.
package count

// Func returns the number of elements that match. It passes them by address, because many are large.
func Func[T any](list []T, matches func(*T) bool) (n int) {
	for i := range list {
		if matches(&list[i]) {
			n++
		}
	}
	return n
}
