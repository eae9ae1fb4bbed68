package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

const overloadTitle = "Throughput and p99 by offered load"

// axis is the vertical axis of a panel, with evenly spaced ticks.
type axis struct {
	ticks []float64
	share func(value float64) float64 // of the panel's height
}

func linearAxis(most float64) axis {
	unit := math.Pow(10, math.Floor(math.Log10(most/4)))
	step := math.Ceil(most/4/unit) * unit
	var ticks []float64
	for v := 0.0; v < most+step; v += step {
		ticks = append(ticks, v)
	}
	return axis{ticks, func(v float64) float64 { return v / slices.Max(ticks) }}
}

// logAxis begins at 1.
func logAxis(most float64) axis {
	ticks := []float64{1}
	for v := 1.0; v < most; v *= 10 {
		ticks = append(ticks, 10*v)
	}
	return axis{ticks, func(v float64) float64 { return math.Log10(max(v, 1)) / float64(len(ticks)-1) }}
}

// overloadPlot draws a row of two panels for each chart, as SVG.
func overloadPlot(charts []chart) string {
	const width, height = panelLeft + panelWidth + 20, panelTop + panelHeight + 40
	var legend []series
	for _, c := range charts[0].curves {
		legend = append(legend, seriesOf(c.capacity.Contestant))
	}
	var b strings.Builder
	beginPlot(&b, 2*width, len(charts)*height+30, overloadTitle, append(legend, series{"○ with errors", "#333"}))
	for row, c := range charts {
		for column, p := range []overloadPanel{
			{"completed cycles per second", cyclesOf, linearAxis},
			{"p99 of completed cycles, ms", func(s sample) float64 { return s.P99 / 1000 }, logAxis},
		} {
			fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n", column*width+panelLeft+5, row*height+panelTop+20)
			p.draw(&b, c)
			b.WriteString("</g>\n")
		}
	}
	return b.String() + "</svg>\n"
}

type overloadPanel struct {
	title  string
	number func(sample) float64
	axis   func(most float64) axis
}

func (p overloadPanel) draw(b *strings.Builder, c chart) {
	most := 10.0
	for _, each := range c.curves {
		for _, r := range each.points {
			most = max(most, r.median(p.number))
		}
	}
	vertical := p.axis(most)
	x := func(i int) float64 { return panelWidth * overloadFactors[i] / slices.Max(overloadFactors) }
	y := func(v float64) float64 { return panelHeight * (1 - vertical.share(v)) }
	fmt.Fprintf(b, `<text y="-12" font-weight="bold">%s: %s</text>`+"\n", c.workload, p.title)
	for _, v := range vertical.ticks {
		fmt.Fprintf(b, `<path d="M0 %.0fH%d" stroke="#ddd"/><text x="-6" y="%.0f" text-anchor="end">%.0f</text>`+"\n", y(v), panelWidth, y(v)+4, v)
	}
	for i, factor := range overloadFactors {
		fmt.Fprintf(b, `<text x="%.0f" y="%d" text-anchor="middle">%g×</text>`+"\n", x(i), panelHeight+18, factor)
	}
	fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle">offered load ÷ own capacity</text>`+"\n", panelWidth/2, panelHeight+36)
	for _, each := range slices.Backward(c.curves) {
		var line, dots strings.Builder
		colour := seriesOf(each.capacity.Contestant).colour
		for i, r := range each.points {
			fill, height := colour, y(r.median(p.number))
			if n, _ := r.failed(); n > 0 {
				fill = "#fff"
			}
			fmt.Fprintf(&line, "%.0f,%.0f ", x(i), height)
			fmt.Fprintf(&dots, `<circle cx="%.0f" cy="%.0f" r="3.5" fill="%s"/>`, x(i), height, fill)
		}
		fmt.Fprintf(b, `<g stroke="%s" stroke-width="2"><polyline points="%s" fill="none"/>%s</g>`+"\n", colour, &line, &dots)
	}
}
