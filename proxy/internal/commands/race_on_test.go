//go:build race

package commands

// raceDetector is on: a sync.Pool then drops at random what is put into it.
const raceDetector = true
