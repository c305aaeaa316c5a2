package main

import (
	"encoding/xml"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestVisitsAlternateBinariesAndStartKafkaOnce(t *testing.T) {
	contenders, err := parseContenders("kafka,sluice,old=/bin/old", "/bin/new", true)
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, v := range planVisits(contenders, 2) {
		got = append(got, fmt.Sprint(v.name, v.binary, v.pairs))
	}
	want := []string{"Sluice/bin/new[0]", "old/bin/old[0]", "old/bin/old[1]", "Sluice/bin/new[1]", "Kafka[0 1]"}
	if !slices.Equal(got, want) {
		t.Errorf("visits are %q, want %q", got, want)
	}
}

func TestInvalidSystemsAreRejected(t *testing.T) {
	for _, list := range []string{"", "other", "old=", "=/bin/old", "sluice,sluice", "kafka"} {
		if got, err := parseContenders(list, "/bin/new", false); err == nil {
			t.Errorf("%q without Kafka gives %v, want an error", list, got)
		}
	}
}

func TestCompilerSecondsCountOnlyCompilerThreads(t *testing.T) {
	tasks := t.TempDir()
	for i, name := range []string{"C1 CompilerThre", "C2 CompilerThre", "data-plane-kafk", "GC Thread#0"} {
		thread := filepath.Join(tasks, fmt.Sprint(i))
		os.Mkdir(thread, 0o755)
		os.WriteFile(filepath.Join(thread, "stat"), fmt.Appendf(nil, "%d (%s) S 1 1 1 0 -1 0 9 9 9 9 150 25 9 9\n", i, name), 0o644)
	}
	os.Mkdir(filepath.Join(tasks, "ended"), 0o755)

	if got, err := compilerTimeIn(tasks); got != (cpuTime{user: 3, system: 0.5}) || err != nil {
		t.Errorf("got %v s, %v; want 3 s in user mode and 0.5 s in the kernel", got, err)
	}
}

func TestCompilersAreIdleOnlyAfterWholeQuietWindow(t *testing.T) {
	for _, c := range []struct {
		name    string
		seconds []float64 // one sample every 30 s
		cores   float64
		idle    bool
	}{
		{name: "no load yet", seconds: []float64{20}},
		{name: "quiet for half a window", seconds: []float64{20, 20}},
		{name: "a pause in the compiling", seconds: []float64{20, 50, 80, 80}, cores: 0.5},
		{name: "quiet after a busy start", seconds: []float64{20, 50, 51, 51.5}, cores: 0.025, idle: true},
		{name: "compiling again", seconds: []float64{20, 20, 20, 26}, cores: 0.1},
	} {
		var samples []compilerSample
		for i, seconds := range c.seconds {
			samples = append(samples, compilerSample{at: time.Duration(i) * 30 * time.Second, seconds: seconds})
		}

		want := warmUpResult{Seconds: float64(30 * (len(samples) - 1)), CompilerCores: c.cores, Idle: c.idle}
		if got := judgeWarmUp(samples); got != want {
			t.Errorf("%s: got %#v, want %#v", c.name, got, want)
		}
	}
}

// arrivalsOf reads the output of an application that sends 100 records a second for ten seconds.
func arrivalsOf(t *testing.T, arrival func(due time.Duration) time.Duration, first string) *arrivals {
	t.Helper()
	output := "a client's log\nstart\n" + first
	for n := range int64(1000) {
		if at := arrival(dueAfter(n, 100)); at != notArrived {
			output += fmt.Sprintln("arrived", at.Microseconds(), n)
		}
	}

	a := newArrivals(1000, 100)
	starts := 0
	var other strings.Builder
	err := a.read(strings.NewReader(output+"arrived 5 99"), func() { starts++ }, &other)
	if err != nil || starts != 1 || other.String() != "a client's log\n" {
		t.Fatalf("got %v, %d starts and the log %q", err, starts, other.String())
	}
	return a
}

func TestDeliveryCountsFromScheduledTime(t *testing.T) {
	prompt := func(due time.Duration) time.Duration { return due + 5*time.Millisecond }
	for _, c := range []struct {
		name    string
		arrival func(due time.Duration) time.Duration
		first   string
		want    delivery
	}{
		{
			name: "prompt, with a duplicate", arrival: prompt, first: "arrived 1 0\nbatch 1\nbatch 3000000\nbatch 4000000\n",
			want: delivery{RecordsPerSecond: 100, BatchesPerSecond: 0.25, P50: 5, P99: 5, Duplicates: 1},
		},
		{
			name: "half the rate", arrival: func(due time.Duration) time.Duration { return 2 * due },
			want: delivery{RecordsPerSecond: 50, P50: 6000, P99: 9920, Behind: true},
		},
		{
			name: "nothing after nine seconds",
			arrival: func(due time.Duration) time.Duration {
				if due >= 9*time.Second {
					return notArrived
				}
				return prompt(due)
			},
			want: delivery{RecordsPerSecond: 87.5, P50: 5, P99: 50_930, Behind: true, Missing: 100},
		},
	} {
		got := arrivalsOf(t, c.arrival, c.first).summarize(2*time.Second, 10*time.Second, time.Minute)
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestRecordThatWasNeverSentIsAnError(t *testing.T) {
	if err := newArrivals(3, 1).read(strings.NewReader("arrived 1 3\n"), nil, nil); err == nil {
		t.Error("record 3 of 3 was accepted")
	}
}

func TestChartNamesAnUnfinishedWarmUp(t *testing.T) {
	curves := []latencyCurve{{system: "Kafka", points: []latencyPoint{{rate: 200, p50: 9, p99: 50}}}}
	for idle, want := range map[bool]string{
		false: "for 10 minutes, and was still compiling",
		true:  "for 10 minutes, until its compilers were idle",
	} {
		if svg := drawChart(curves, 2, &warmUpResult{Seconds: 600, Idle: idle}); !strings.Contains(svg, want) {
			t.Errorf("the chart lacks %q:\n%s", want, svg)
		}
	}
}

func TestChartScale(t *testing.T) {
	for _, c := range []struct {
		low, high float64
		want      []float64
	}{
		{low: 8, high: 1638, want: []float64{1, 10, 100, 1000, 10_000}},
		{low: 10, high: 100, want: []float64{10, 100}},
		{low: 0.5, high: 0.5, want: []float64{0.1, 1}},
	} {
		if got := decades(c.low, c.high); !slices.Equal(got, c.want) {
			t.Errorf("decades(%v, %v) = %v, want %v", c.low, c.high, got, c.want)
		}
	}

	upwards := logScale{low: 1, high: 1000, start: 400, end: 100}
	for value, want := range map[float64]float64{1: 400, 10: 300, 1000: 100} {
		if got := upwards.at(value); math.Abs(got-want) > 1e-9 {
			t.Errorf("%v is at %v, want %v", value, got, want)
		}
	}
	if got := (logScale{low: 200, high: 200, start: 0, end: 100}).at(200); got != 50 {
		t.Errorf("the only rate is at %v, want 50", got)
	}
}

func TestSavedResultsGiveTableAndChart(t *testing.T) {
	run := func(system, row string, pair, rate int, cores float64) deployedResult {
		return deployedResult{
			System: system, Row: row, Pair: pair, Rate: rate, Charted: rate > 0,
			Delivery: delivery{P50: 8, P99: 2000, Behind: rate > 200}, Cores: cpuUse{Brokers: cores},
		}
	}
	report := &deployedReport{
		Cores: 2, Systems: []string{"a<b", "Kafka"}, WarmUp: &warmUpResult{Seconds: 600, CompilerCores: 0.2},
		Results: []deployedResult{
			run("a<b", "light", 0, 200, 0.5), run("a<b", "light", 1, 200, 0.9),
			run("a<b", fewPartitionsRow, 0, 0, 0.2), run("a<b", manyPartitionsRow, 0, 0, 0.3),
			{System: "Kafka", Row: "light", Rate: 200, Charted: true, Error: "no leader"}, run("Kafka", "light", 1, 200, 1.2),
			run("Kafka", "busy", 0, 20_000, 1.5),
		},
	}

	dir := t.TempDir()
	file := filepath.Join(dir, "results.json")
	if err := report.save(file); err != nil {
		t.Fatal(err)
	}
	if loaded, err := loadDeployedReport(file); err != nil || !reflect.DeepEqual(loaded, report) {
		t.Fatalf("loaded %+v, %v; want %+v", loaded, err, report)
	}
	if err := compare([]string{"-deployed-redraw", "-deployed-results", file, "-out", filepath.Join(dir, "table.md")}); err != nil {
		t.Fatal(err)
	}

	table, _ := os.ReadFile(filepath.Join(dir, "table.md"))
	for _, want := range []string{
		"600 s, until the limit", "| 0.70 (0.50–0.90) | 0.75 |", "**failed**: no leader", "**falls behind** in 1 of 1", "take 1.50 times",
	} {
		if !strings.Contains(string(table), want) {
			t.Errorf("the table lacks %q:\n%s", want, table)
		}
	}

	var svg struct {
		Texts   []string `xml:"text"`
		Circles []struct {
			Y float64 `xml:"cy,attr"`
		} `xml:"circle"`
	}
	text, _ := os.ReadFile(filepath.Join(dir, "results.svg"))
	if err := xml.Unmarshal(text, &svg); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"a<b p50", "Kafka p99", "1 ms", "10 s", "20,000", "falls behind"} {
		if !slices.Contains(svg.Texts, want) {
			t.Errorf("the chart lacks the label %q: %q", want, svg.Texts)
		}
	}

	plotted := 0
	for _, circle := range svg.Circles {
		if circle.Y >= plotTop && circle.Y <= plotBottom {
			plotted++
		}
	}
	if plotted != 6 {
		t.Errorf("the plot has %d markers, want a p50 and a p99 for each of three points", plotted)
	}
}
