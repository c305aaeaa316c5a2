package console

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

const (
	// minSlots makes a chart span at least one minute.
	minSlots   = 13
	sparkSlots = 36
)

type chart struct {
	Title string
	Lines []line
	X, Y  []string
	Times string // of all samples, separated by |
}

type line struct {
	Name, Latest string
	Values       string // separated by |
	Curve        *curve
}

// curve holds SVG paths in a 100 by 100 box.
type curve struct{ Stroke, Area string }

type series struct {
	name   string
	values []float32
}

func isSample(v float32) bool { return v != activity.Unknown }

// span returns the number of slots since the first sample, but at least minSlots if there is one.
func span(values []float32) int {
	first := slices.IndexFunc(values, isSample)
	if first < 0 {
		return 0
	}
	return min(max(len(values)-first, minSlots), len(values))
}

// newChart plots series of equal length that end at the slot until.
func newChart(title string, until activity.Slot, unit func(float64) string, all ...series) *chart {
	c, slots, top := &chart{Title: title}, 0, 0.0
	all = slices.DeleteFunc(all, func(s series) bool { return span(s.values) == 0 })
	if len(all) == 0 {
		return c
	}
	for _, s := range all {
		slots, top = max(slots, span(s.values)), max(top, roundUp(slices.Max(s.values)))
	}
	for _, s := range all {
		values, labels := s.values[len(s.values)-slots:], make([]string, slots)
		for i := range values {
			labels[i] = latest(values[:i+1], unit)
		}
		c.Lines = append(c.Lines, line{s.name, labels[slots-1], strings.Join(labels, "|"), newCurve(values, top)})
	}
	times := make([]string, slots)
	for i := range times {
		times[i] = (until - activity.Slot(slots-1-i)).Time().UTC().Format(time.TimeOnly)
	}
	c.Times = strings.Join(times, "|")
	c.X = []string{times[0], times[slots/2], times[slots-1] + " UTC"}
	c.Y = []string{unit(top), unit(top / 2), "0"}
	return c
}

// roundUp returns an axis maximum whose half is also a round number.
func roundUp(v float32) float64 {
	step := 2 * math.Pow(10, math.Floor(math.Log10(max(float64(v)/2, 1))))
	return max(math.Ceil(float64(v)/step), 1) * step
}

func latest(values []float32, unit func(float64) string) string {
	if len(values) == 0 || !isSample(values[len(values)-1]) {
		return absent
	}
	return unit(float64(values[len(values)-1]))
}

// newCurve leaves a gap where samples are missing.
func newCurve(values []float32, top float64) *curve {
	var stroke, area strings.Builder
	x := func(i int) float64 { return 100 * float64(i) / float64(max(len(values)-1, 1)) }
	for i := 0; i < len(values); i++ {
		var points []byte
		first := i
		for ; i < len(values) && isSample(values[i]); i++ {
			points = fmt.Appendf(points, " %.1f %.1f", x(i), 100-100*float64(values[i])/top)
		}
		if i > first {
			fmt.Fprintf(&stroke, "M%sh0", points)
			fmt.Fprintf(&area, "M%.1f 100%sV100z", x(first), points)
		}
	}
	return &curve{stroke.String(), area.String()}
}

// trend is a number with a sparkline.
func trend(label string, values []float32) cell {
	c := number(label)
	c.Spark = &curve{}
	if n := min(span(values), sparkSlots); n > 0 {
		values = values[len(values)-n:]
		c.Spark = newCurve(values, max(float64(slices.Max(values)), 1))
	}
	return c
}

// lagSeries returns a group's lag. The leaders of a queue each sample a part of its backlog.
func lagSeries(report *activity.Report, group string) []float32 {
	lag := report.GroupLag(group)
	if slices.ContainsFunc(report.Queues, func(p activity.QueuePartition) bool { return p.Group == group }) {
		return report.Coverage.Only(lag)
	}
	return lag
}

func throughputCharts(r *request, report *activity.Report, topic string) columns {
	return columns{
		newChart("Throughput", r.slot(), byteRate,
			series{"In", report.Rate(activity.BytesIn, topic)}, series{"Out", report.Rate(activity.BytesOut, topic)}),
		newChart("Records", r.slot(), recordRate, series{"Produced", report.Rate(activity.RecordsIn, topic)}),
	}
}
