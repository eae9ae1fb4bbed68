package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// The size of a panel of the plot, and what is around its lines.
const (
	panelWidth, panelHeight = 360, 200
	panelLeft, panelTop     = 50, 40
)

// plotted is who is drawn, how called and in which colour.
var plotted = []struct{ contestant, label, colour string }{
	{rueidisProxy, "redlock-proxy", "#c6302b"},
	{redsyncRueidis, "redsync", "#2f6db5"},
}

// plot draws cycles per second over the number of callers, a panel for each number of
// masters, as SVG.
func plot(results []result) string {
	var masters, callers []int
	most := 0.0
	for _, r := range results {
		if isPlotted(r.Contestant) {
			masters, callers = append(masters, r.Masters), append(callers, r.Callers)
			most = max(most, r.median(cyclesOf))
		}
	}
	masters, callers = unique(masters), unique(callers)
	top := math.Ceil(most/10_000) * 10_000
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12" fill="#333">
<title>Lock cycles per second by number of callers</title>
<rect width="100%%" height="100%%" fill="#fff"/>
`, len(masters)*(panelLeft+panelWidth)+20, panelTop+panelHeight+50)
	for i, n := range masters {
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n", i*(panelLeft+panelWidth)+panelLeft, panelTop)
		fmt.Fprintf(&b, `<text y="-18" font-weight="bold">%d masters: locks per second</text>`+"\n", n)
		panel(&b, results, n, callers, top)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	return b.String()
}

// panel draws the axes and the lines for one number of masters.
func panel(b *strings.Builder, results []result, masters int, callers []int, top float64) {
	height := func(v float64) float64 { return panelHeight * (1 - v/top) }
	place := func(i int) float64 { return 15 + float64(i)*(panelWidth-130)/float64(max(len(callers)-1, 1)) }
	for _, v := range []float64{0, top / 2, top} {
		fmt.Fprintf(b, `<path d="M0 %.0fH%d" stroke="#ddd"/><text x="-6" y="%.0f" text-anchor="end">%.0f</text>`+"\n", height(v), panelWidth-100, height(v)+4, v)
	}
	for i, c := range callers {
		fmt.Fprintf(b, `<text x="%.0f" y="%d" text-anchor="middle">%d</text>`+"\n", place(i), panelHeight+18, c)
	}
	fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle">callers</text>`+"\n", (panelWidth-100)/2, panelHeight+36)
	for _, who := range plotted {
		var points []string
		last := 0.0
		for i, c := range callers {
			if r := find(results, who.contestant, masters, c); r != nil {
				last = height(r.median(cyclesOf))
				points = append(points, fmt.Sprintf("%.0f,%.0f", place(i), last))
			}
		}
		fmt.Fprintf(b, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2.5"/><text x="%.0f" y="%.0f" fill="%s">%s</text>`+"\n",
			strings.Join(points, " "), who.colour, place(len(callers)-1)+6, last+4, who.colour, who.label)
	}
}

func isPlotted(contestant string) bool {
	for _, who := range plotted {
		if who.contestant == contestant {
			return true
		}
	}
	return false
}

func unique(all []int) []int {
	slices.Sort(all)
	return slices.Compact(all)
}
