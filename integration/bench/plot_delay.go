package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	delayPanelWidth = 250
	barWidth        = 26
)

var plotted = []series{proxySeries, redsyncSeries}

// ratios returns the p50 of each plotted contestant relative to one Redis.
func (r delayRow) ratios() []float64 {
	one := p50Millis(r.one)
	return []float64{quotient(p50Millis(r.proxy), one), quotient(p50Millis(r.redsync), one)}
}

// delayPlot draws the rows as an SVG bar chart, with a panel for each number of callers.
func delayPlot(rows []delayRow, callers []int) string {
	const title = "Acquire p50 ÷ one Redis at the same distance"
	top := 1.5
	for _, r := range rows {
		top = max(top, math.Ceil(2*slices.Max(r.ratios()))/2)
	}
	var b strings.Builder
	beginPlot(&b, len(callers)*(panelLeft+delayPanelWidth)+20, panelTop+panelHeight+50, title, plotted)
	for i, n := range callers {
		fmt.Fprintf(&b, `<g transform="translate(%d %d)" text-anchor="middle">`+"\n", i*(panelLeft+delayPanelWidth)+panelLeft, panelTop)
		delayPanel(&b, slices.DeleteFunc(slices.Clone(rows), func(r delayRow) bool { return r.proxy.Callers != n }), top)
		fmt.Fprintf(&b, `<text x="%d" y="%d">added round trip; callers: %d</text></g>`+"\n", delayPanelWidth/2, panelHeight+38, n)
	}
	return b.String() + "</svg>\n"
}

func delayPanel(b *strings.Builder, rows []delayRow, top float64) {
	height := func(v float64) int { return int(panelHeight * (1 - v/top)) }
	for _, v := range []float64{0, 1, top} {
		fmt.Fprintf(b, `<path d="M0 %dH%d" stroke="#bbb"/><text x="-18" y="%d">%.1f×</text>`+"\n", height(v), delayPanelWidth, height(v)+4, v)
	}
	for i, r := range rows {
		center := (2*i + 1) * delayPanelWidth / (2 * len(rows))
		for k, v := range r.ratios() {
			x, y := center+(k-1)*barWidth, height(v)
			fmt.Fprintf(b, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/><text x="%d" y="%d" font-size="10">%.2f</text>`+"\n",
				x, y, barWidth-2, panelHeight-y, plotted[k].colour, x+barWidth/2-1, y-4, v)
		}
		fmt.Fprintf(b, `<text x="%d" y="%d">%d ms</text>`+"\n", center, panelHeight+18, r.roundTrip.Milliseconds())
	}
}
