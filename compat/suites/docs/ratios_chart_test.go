package docs

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// The chart's layout, in pixels.
const (
	chartWidth          = 860
	labelRight          = 500
	barsLeft, barsRight = 550, 815
	barsTop, barPitch   = 104, 17
)

// noise is the factor by which two runs can differ.
const noise = 1.25

// barColor has the colours of the latency chart.
func barColor(ratio float64) string {
	switch {
	case ratio > noise:
		return "#0f5f7a"
	case ratio < 1/noise:
		return "#d9730d"
	default:
		return "#94a3b8"
	}
}

// ratioAxis is logarithmic, so a ratio and its inverse have bars of equal length.
type ratioAxis struct{ low, high float64 }

func (a ratioAxis) at(ratio float64) float64 {
	return barsLeft + (barsRight-barsLeft)*math.Log(ratio/a.low)/math.Log(a.high/a.low)
}

// drawRatios returns an SVG document with a bar for each comparison, the worst first. The document has its own background for
// dark pages, and no style sheet, which the console's content security policy would block.
func drawRatios(all []comparison) string {
	const title = "Sluice against Kafka: above 1, Sluice is better"

	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b comparison) int { return cmp.Compare(a.ratio(), b.ratio()) })
	axis := ratioAxis{low: min(all[0].ratio(), 0.5), high: max(all[len(all)-1].ratio(), 2)}
	bottom := barsTop + barPitch*len(all)

	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %[1]d %[2]d" width="%[1]d" height="%[2]d"`, chartWidth, bottom+16)
	svg.WriteString(` font-family="sans-serif" font-size="12" fill="#334155">` + "\n")
	fmt.Fprintf(&svg, "<title>%s</title>\n", title)
	svg.WriteString(`<rect width="100%" height="100%" rx="8" fill="#fff"/>` + "\n")
	fmt.Fprintf(&svg, `<text x="24" y="32" font-size="18" font-weight="bold" fill="#0f172a">%s</text>`+"\n", title)
	drawText(&svg, 24, 54, "start", "Sluice syncs each write and Kafka does not, unless a row says otherwise. All brokers and clients share two cores.")
	drawText(&svg, 24, 71, "start", "Grey bars are within the variation between runs. The axis is logarithmic.")

	for _, tick := range []float64{0.1, 0.25, 0.5, 1, 2, 4, 10, 25, 100} {
		if tick >= axis.low && tick <= axis.high {
			fmt.Fprintf(&svg, `<path d="M%.1f %dV%d" stroke="#e2e8f0"/>`+"\n", axis.at(tick), barsTop-4, bottom)
			drawText(&svg, axis.at(tick), barsTop-10, "middle", fmt.Sprint(tick))
		}
	}

	for i, c := range all {
		drawBar(&svg, axis, barsTop+barPitch*i, c)
	}

	fmt.Fprintf(&svg, `<path d="M%.1f %dV%d" stroke="#0f172a"/>`+"\n</svg>\n", axis.at(1), barsTop-4, bottom)
	return svg.String()
}

func drawBar(svg *strings.Builder, axis ratioAxis, top int, c comparison) {
	ratio := c.ratio()
	left := axis.at(min(ratio, 1))
	right := axis.at(max(ratio, 1))
	baseline := top + 11

	label := fmt.Sprintf("%s: %s, %s", c.section, strings.ReplaceAll(c.load, "`", ""), c.unit)
	drawText(svg, labelRight, baseline, "end", label)
	fmt.Fprintf(svg, `<rect x="%.1f" y="%d" width="%.1f" height="13" fill="%s"/>`+"\n", left, top, right-left, barColor(ratio))

	if ratio < 1 {
		drawText(svg, left-4, baseline, "end", formatRatio(ratio))
		return
	}
	drawText(svg, right+4, baseline, "start", formatRatio(ratio))
}

func drawText(svg *strings.Builder, x float64, y int, anchor, text string) {
	fmt.Fprintf(svg, `<text x="%.1f" y="%d" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
}
