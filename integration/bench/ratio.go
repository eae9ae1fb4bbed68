package main

import (
	"fmt"
	"math"
	"strconv"
)

// figure formats a measured number as an integer, or with three significant digits if it is below 100.
func figure(n float64) string {
	if n < 100 {
		return fmt.Sprintf("%.3g", n)
	}
	return fmt.Sprintf("%.0f", n)
}

// quotient divides two printed numbers, so that a reader who divides them gets the same result.
// It returns NaN if one of them is not a number.
func quotient(dividend, divisor string) float64 {
	a, errA := strconv.ParseFloat(dividend, 64)
	b, errB := strconv.ParseFloat(divisor, 64)
	if errA != nil || errB != nil {
		return math.NaN()
	}
	return a / b
}

// ratio divides the medians of two results, as [figure] prints them.
func ratio(a, b *result, number func(sample) float64) float64 {
	return quotient(figure(a.median(number)), figure(b.median(number)))
}

// timesWithRange is [times], followed by the least and the greatest ratio within one round.
// Both results must come from the same contest. It omits the range if fewer than two rounds
// have a ratio.
func timesWithRange(a, b *result, number func(sample) float64) string {
	var ratios []float64
	for round, s := range a.Samples {
		if divisor := number(b.Samples[round]); divisor > 0 {
			ratios = append(ratios, number(s)/divisor)
		}
	}
	if len(ratios) < 2 {
		return times(a, b, number)
	}
	s := spreadOf(ratios)
	return fmt.Sprintf("%s (%.2f–%.2f)", times(a, b, number), s.least, s.most)
}
