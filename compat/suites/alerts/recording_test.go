package alerts

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	scrapeInterval = 15 * time.Second
	healthyScrapes = 4 // before the fault
	allScrapes     = 16

	absent       = "_"
	headerPrefix = "# metrics: "
)

// recording has allScrapes values of each series. Its file has a line for each series, in which "0*4" stands for four zeros.
type recording struct {
	metrics []string // the names that were recorded, including those without a series
	series  map[string][]string
}

func recordingFile(name string) string { return filepath.Join("testdata", name+".scrapes") }

func (r recording) set(series string, scrape int, value string) {
	if r.series[series] == nil {
		r.series[series] = slices.Repeat([]string{absent}, allScrapes)
	}
	r.series[series][scrape] = value
}

// add stores one response of /metrics, with the labels that Prometheus adds.
func (r recording) add(scrape int, instance, body string, up bool) {
	target := fmt.Sprintf(`job="sluice",instance=%q`, instance)
	r.set("up{"+target+"}", scrape, map[bool]string{false: "0", true: "1"}[up])

	for line := range strings.Lines(body) {
		end := strings.LastIndexByte(line, ' ')
		name, labels, _ := strings.Cut(strings.TrimSuffix(line[:max(end, 0)], "}"), "{")
		value, err := strconv.ParseFloat(strings.TrimSpace(line[end+1:]), 64)
		if err == nil && slices.Contains(r.metrics, name) {
			r.set(name+"{"+strings.TrimSuffix(target+","+labels, ",")+"}", scrape, fmt.Sprintf("%.0f", value))
		}
	}
}

func (r recording) save(t *testing.T, name string) {
	lines := []string{headerPrefix + strings.Join(r.metrics, " ")}
	for _, series := range slices.Sorted(maps.Keys(r.series)) {
		fields := []string{series}
		for values := r.series[series]; len(values) > 0; {
			n := 1
			for n < len(values) && values[n] == values[0] {
				n++
			}
			fields = append(fields, strings.TrimSuffix(fmt.Sprint(values[0], "*", n), "*1"))
			values = values[n:]
		}
		lines = append(lines, strings.Join(fields, " "))
	}
	site.Must(t, os.WriteFile(recordingFile(name), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

func loadRecording(t *testing.T, name string) recording {
	header, body, _ := strings.Cut(read(t, recordingFile(name)), "\n")
	r := recording{metrics: strings.Fields(strings.TrimPrefix(header, headerPrefix)), series: map[string][]string{}}

	for line := range strings.Lines(body) {
		end := strings.LastIndexByte(line, '}') + 1
		var values []string
		for _, run := range strings.Fields(line[end:]) {
			value, count, _ := strings.Cut(run, "*")
			n, _ := strconv.Atoi(count) // A single value has no count.
			values = append(values, slices.Repeat([]string{value}, max(n, 1))...)
		}
		if len(values) != allScrapes {
			t.Fatalf("%s has %d values, want %d", line[:end], len(values), allScrapes)
		}
		r.series[line[:end]] = values
	}
	return r
}

// extend repeats the last minute of a series, so that the fault lasts for n scrapes. An age that has kept growing grows on.
func extend(series string, values []string, n int) []string {
	const perMinute = int(time.Minute / scrapeInterval)
	number := func(value string) float64 {
		v, _ := strconv.ParseFloat(value, 64) // An absent sample counts as 0.
		return v
	}

	last := len(values) - 1
	grows := strings.Contains(series, "_seconds{") && number(values[last])-number(values[last-perMinute]) > 55
	values = slices.Clone(values)
	for len(values) < n {
		next := values[len(values)-perMinute]
		if grows {
			next = fmt.Sprint(number(next) + 60)
		}
		values = append(values, next)
	}
	return values
}

// replay returns the input of promtool for a Prometheus that takes every step-th scrape, beginning with first.
func (r recording) replay(length time.Duration, first, step int) (all []inputSeries) {
	for series, recorded := range r.series {
		values := extend(series, recorded, int(length/scrapeInterval)+first+1)

		var taken []string
		for i := first; i < len(values); i += step {
			if values[i] == absent && i >= step && values[i-step] != absent {
				taken = append(taken, "stale")
			} else {
				taken = append(taken, values[i])
			}
		}
		all = append(all, inputSeries{Series: series, Values: strings.Join(taken, " ")})
	}
	return all
}
