package main

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
)

// latencyCurve is a system's sweep, in the order of the rates.
type latencyCurve struct {
	system string
	points []latencyPoint
}

type latencyPoint struct {
	rate     int
	p50, p99 float64 // milliseconds
	behind   bool
}

// logScale maps the values from low to high onto the pixels from start to end.
type logScale struct{ low, high, start, end float64 }

func (s logScale) at(value float64) float64 {
	if s.low == s.high {
		return (s.start + s.end) / 2
	}
	return s.start + (s.end-s.start)*math.Log(value/s.low)/math.Log(s.high/s.low)
}

// decades returns at least two consecutive powers of ten, which enclose low and high.
func decades(low, high float64) []float64 {
	exponent := int(math.Floor(math.Log10(low)))
	powers := []float64{math.Pow10(exponent), math.Pow10(exponent + 1)}
	for powers[len(powers)-1] < high {
		powers = append(powers, math.Pow10(exponent+len(powers)))
	}
	return powers
}

func durationLabel(milliseconds float64) string {
	if milliseconds >= 1000 {
		return fmt.Sprintf("%g s", milliseconds/1000)
	}
	return fmt.Sprintf("%g ms", milliseconds)
}

// The chart's size and the edges of its plot, in pixels.
const (
	chartWidth, chartHeight = 860, 492
	plotLeft, plotRight     = 84, 750
	plotTop, plotBottom     = 104, 380
)

// The chart has its own background, so it is legible on light and dark pages. It has no style sheet, which the console's
// content security policy would block.
const (
	chartInk    = "#0f172a"
	chartMuted  = "#475569"
	chartGrid   = "#e2e8f0"
	chartDashes = "6 5"
)

// curveColors differ for colour-blind readers too.
var curveColors = []string{"#0f5f7a", "#d9730d", "#7c3aed", "#64748b"}

// chart is an SVG document.
type chart struct {
	strings.Builder
	x, y logScale
}

// drawChart plots latency against rate. It needs at least one point. warmUp is nil in a run without Kafka.
func drawChart(curves []latencyCurve, cores int, warmUp *warmUpResult) string {
	var rates, latencies []float64
	for _, curve := range curves {
		for _, p := range curve.points {
			rates = append(rates, float64(p.rate))
			latencies = append(latencies, p.p50, p.p99)
		}
	}
	slices.Sort(rates)
	rates = slices.Compact(rates)
	levels := decades(slices.Min(latencies), slices.Max(latencies))

	const inset = 30
	c := &chart{
		x: logScale{low: rates[0], high: rates[len(rates)-1], start: plotLeft + inset, end: plotRight - inset},
		y: logScale{low: levels[0], high: levels[len(levels)-1], start: plotBottom, end: plotTop},
	}
	c.frame(cores, warmUp)
	c.axes(rates, levels)
	c.legend(curves)
	c.nameLines(curves)
	for i, curve := range curves {
		color := curveColors[i%len(curveColors)]
		c.curve(curve.points, color, chartDashes, func(p latencyPoint) float64 { return p.p99 })
		c.curve(curve.points, color, "none", func(p latencyPoint) float64 { return p.p50 })
	}

	fmt.Fprintln(c, "</svg>")
	return c.String()
}

func (c *chart) frame(cores int, warmUp *warmUpResult) {
	const title = "End-to-end latency on three brokers (lower is better)"
	fmt.Fprintf(c, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %[1]d %[2]d" width="%[1]d" height="%[2]d"`, chartWidth, chartHeight)
	fmt.Fprintf(c, ` font-family="sans-serif" font-size="14" fill="%s">`+"\n", chartMuted)
	fmt.Fprintf(c, "<title>%s</title>\n", title)
	fmt.Fprintf(c, `<rect width="%d" height="%d" rx="8" fill="#fff"/>`+"\n", chartWidth, chartHeight)

	fmt.Fprintf(c, `<text x="24" y="32" font-size="18" font-weight="bold" fill="%s">%s</text>`+"\n", chartInk, title)
	c.label(24, 54, "start", "Three replicas, TLS, SCRAM and ACLs. Keyed 1 KiB records on 96 partitions, read by a consumer group.")
	c.label(24, 76, "start", "The client is franz-go, with a linger of 5 ms.")
	c.label(24, chartHeight-38, "start", fmt.Sprintf(
		"All brokers and clients share %d cores, so latency under load mostly shows which system needs less CPU.", cores))
	if warmUp == nil {
		return
	}

	outcome := "and was still compiling"
	if warmUp.Idle {
		outcome = "until its compilers were idle"
	}
	c.label(24, chartHeight-16, "start", fmt.Sprintf(
		"Only Sluice syncs each write. Kafka warmed up for %.0f minutes, %s.", warmUp.Seconds/60, outcome))
}

func (c *chart) axes(rates, levels []float64) {
	for _, level := range levels {
		y := c.y.at(level)
		fmt.Fprintf(c, `<path d="M%d %.1fH%d" stroke="%s"/>`+"\n", plotLeft, y, plotRight, chartGrid)
		c.label(plotLeft-8, y+5, "end", durationLabel(level))
	}

	for _, rate := range rates {
		x := c.x.at(rate)
		fmt.Fprintf(c, `<path d="M%.1f %dV%d" stroke="%s"/>`+"\n", x, plotTop, plotBottom+5, chartGrid)
		c.label(x, plotBottom+22, "middle", groupDigits(strconv.Itoa(int(rate))))
	}
	c.label((plotLeft+plotRight)/2, plotBottom+44, "middle", "records per second (both axes are logarithmic)")
}

// legend explains the hollow marker, if the chart has one.
func (c *chart) legend(curves []latencyCurve) {
	for _, curve := range curves {
		if slices.ContainsFunc(curve.points, func(p latencyPoint) bool { return p.behind }) {
			c.marker(plotRight-4, plotTop-22, chartInk, true)
			c.label(plotRight+8, plotTop-17, "start", "falls behind")
			return
		}
	}
}

// nameLines writes the name of each line beside its end, in its colour. It moves a name down that would cover another.
func (c *chart) nameLines(curves []latencyCurve) {
	const lineHeight = 16
	type name struct {
		y           float64
		text, color string
	}

	var names []name
	for i, curve := range curves {
		if len(curve.points) == 0 {
			continue
		}
		last := curve.points[len(curve.points)-1]
		color := curveColors[i%len(curveColors)]
		names = append(names,
			name{y: c.y.at(last.p99), text: curve.system + " p99", color: color},
			name{y: c.y.at(last.p50), text: curve.system + " p50", color: color})
	}
	slices.SortStableFunc(names, func(a, b name) int { return cmp.Compare(a.y, b.y) })

	y := 0.0
	for _, n := range names {
		y = max(n.y, y+lineHeight)
		fmt.Fprintf(c, `<text x="%d" y="%.1f" fill="%s">%s</text>`+"\n", plotRight+8, y+2, n.color, html.EscapeString(n.text))
	}
}

func (c *chart) curve(points []latencyPoint, color, dashes string, latency func(latencyPoint) float64) {
	var corners []string
	for _, p := range points {
		corners = append(corners, fmt.Sprintf("%.1f,%.1f", c.x.at(float64(p.rate)), c.y.at(latency(p))))
	}
	c.stroke(strings.Join(corners, " "), color, dashes)

	for _, p := range points {
		c.marker(c.x.at(float64(p.rate)), c.y.at(latency(p)), color, p.behind)
	}
}

func (c *chart) stroke(corners, color, dashes string) {
	fmt.Fprintf(c, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2.5" stroke-dasharray="%s"/>`+"\n", corners, color, dashes)
}

// marker is hollow where the system falls behind.
func (c *chart) marker(x, y float64, color string, behind bool) {
	if behind {
		fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="6" fill="#fff" stroke="%s" stroke-width="2"/>`+"\n", x, y, color)
		return
	}
	fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="4" fill="%s"/>`+"\n", x, y, color)
}

func (c *chart) label(x, y float64, anchor, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
}
