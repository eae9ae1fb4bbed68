package main

import (
	"fmt"
	"strings"
)

// The size of a panel of the plot, and what is around its lines.
const (
	panelWidth, panelHeight = 360, 200
	panelLeft, panelTop     = 50, 40
)

// series is how a contestant is drawn.
type series struct{ label, colour string }

var (
	proxySeries   = series{"redlock-proxy", "#c6302b"}
	redsyncSeries = series{"redsync", "#2f6db5"}
)

// seriesOf takes any contestant that it does not know for the baseline.
func seriesOf(contestant string) series {
	switch contestant {
	case currentBuild:
		return proxySeries
	case redsyncRueidis:
		return redsyncSeries
	case oneRedis:
		return series{oneRedis, "#777"}
	}
	return series{contestant, "#d9930d"}
}

// beginPlot writes the start of an SVG image, up to its title and legend.
func beginPlot(b *strings.Builder, width, height int, title string, legend []series) {
	fmt.Fprintf(b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12" fill="#333">
<title>%s</title>
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%d" y="18" font-weight="bold">%[3]s:`, width, height, title, panelLeft)
	for _, who := range legend {
		fmt.Fprintf(b, `<tspan dx="12" fill="%s">%s</tspan>`, who.colour, who.label)
	}
	b.WriteString("</text>\n")
}
