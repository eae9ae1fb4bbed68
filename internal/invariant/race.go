//go:build race

package invariant

const race = true
