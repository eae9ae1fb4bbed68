package status

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// plot is a line chart for the status page, drawn by the server so that it needs
// no script.
type plot struct {
	Title string
	Text  string    // the same in words
	Scale [3]string // what its top, middle and bottom stand for
	Lines []plotLine
	Limit string // what is drawn where commands begin to fail; empty: nothing
	Note  string // about it
}

type plotLine struct {
	Name, Class, Now string
	Path             string
	Area             string // the same, and what is below
}

// The size of a chart, in its own units.
const plotWidth, plotHeight = 5 * (historyLength - 1), 160

// plotSeries is one line to be drawn.
type plotSeries struct {
	name, class string
	area        bool
	value       func(*sample) float64
}

// plots draws the charts of the status page; past limit a command fails.
func plots(samples []sample, limit time.Duration) []plot {
	return []plot{plotRates(samples), plotTimes(samples, limit)}
}

func plotRates(samples []sample) plot {
	most := 0.0
	for i := range samples {
		most = max(most, samples[i].served, samples[i].failed)
	}
	most = roundUp(most)
	number := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	return draw("Lock commands per second", samples, [3]string{number(most), number(most / 2), "0"},
		func(v float64) string { return number(math.Round(v)) },
		func(v float64) float64 { return v / most },
		plotSeries{"answered", "one", true, func(s *sample) float64 { return s.served }},
		plotSeries{"denied (lock held)", "two", false, func(s *sample) float64 { return s.denied }},
		plotSeries{"failed", "three", true, func(s *sample) float64 { return s.failed }})
}

// plotTimes has a logarithmic scale: a median of a millisecond and outliers of a
// hundred are both to be seen.
func plotTimes(samples []sample, limit time.Duration) plot {
	const least, decades = float64(100 * time.Microsecond), 4
	height := func(v float64) float64 {
		if v == 0 {
			return math.NaN() // there was nothing to answer
		}
		return min(1, max(0, math.Log10(v/least)/decades))
	}
	p := draw("Latency", samples, [3]string{"1 s", "10 ms", "0.1 ms"},
		func(v float64) string { return milliseconds(time.Duration(v)) }, height,
		plotSeries{"p50", "one", false, func(s *sample) float64 { return float64(s.p50) }},
		plotSeries{"p99", "two", false, func(s *sample) float64 { return float64(s.p99) }})
	if limit > 0 {
		p.Limit = fmt.Sprintf("M0 %.0fH%d", (1-height(float64(limit)))*plotHeight, plotWidth)
		p.Note = "timeout " + milliseconds(limit)
	}
	return p
}

// milliseconds is a time to answer, with two digits that matter.
func milliseconds(d time.Duration) string {
	ms := float64(d) / float64(time.Millisecond)
	switch {
	case d <= 0:
		return "–"
	case ms >= 100:
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%.2g ms", ms)
}

// draw makes a chart of some series; height is where a value stands, from 0 to 1.
func draw(title string, samples []sample, scale [3]string, format func(float64) string, height func(float64) float64, series ...plotSeries) plot {
	p := plot{Title: title, Scale: scale}
	var said []string
	for _, s := range series {
		line := plotLine{Name: s.name, Class: s.class, Now: format(0)}
		if len(samples) > 0 {
			line.Now = format(s.value(&samples[len(samples)-1]))
		}
		values, some := make([]float64, len(samples)), false
		for i := range samples {
			values[i] = height(s.value(&samples[i]))
			some = some || s.value(&samples[i]) > 0
		}
		if some { // without failures there is no red line
			line.Path = linePath(values, plotWidth, plotHeight)
		}
		if s.area && some {
			line.Area = fmt.Sprintf("%sV%dH%dz", line.Path, plotHeight, plotWidth-(len(values)-1)*plotWidth/(historyLength-1))
		}
		p.Lines = append(p.Lines, line)
		said = append(said, s.name+" "+line.Now)
	}
	p.Text = title + " now: " + strings.Join(said, ", ")
	return p
}

// linePath is a line through values from 0 to 1, one a second, the last at the right
// edge, with a gap where a value is none (NaN). Steps are relative, which is short.
func linePath(values []float64, width, height int) string {
	var b strings.Builder
	step, last, drawing := width/(historyLength-1), 0, false
	for i, v := range values {
		if math.IsNaN(v) {
			drawing = false
			continue
		}
		y := height - 1 - int(math.Round(v*float64(height-2)))
		if drawing {
			fmt.Fprintf(&b, "l%d %d", step, y-last)
		} else {
			fmt.Fprintf(&b, "M%d %dh0", width-(len(values)-1-i)*step, y) // h0: a dot, if it stays alone
		}
		last, drawing = y, true
	}
	return b.String()
}

// roundUp is the next number that is easily read and halved, so that the scale
// does not change with every sample.
func roundUp(v float64) float64 {
	if v <= 2 {
		return 2
	}
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, step := range []float64{1, 1.2, 1.6, 2, 3, 4, 6, 8} {
		if v <= step*unit {
			return step * unit
		}
	}
	return 10 * unit
}
