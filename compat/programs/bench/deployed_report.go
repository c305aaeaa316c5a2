package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
)

// deployedReport is the result file. It has everything that the table and the chart show.
type deployedReport struct {
	Date, Commit, Kernel string
	Cores                int
	With                 string `json:",omitempty"`
	Systems              []string
	WarmUp               *warmUpResult `json:",omitempty"`
	Results              []deployedResult
}

// warmUpResult describes the end of Kafka's warm-up.
type warmUpResult struct {
	Seconds       float64
	CompilerCores float64
	Idle          bool
}

// deployedResult is one run of a row.
type deployedResult struct {
	System, Row string
	Pair        int
	Rate        int // scheduled records per second
	Charted     bool
	Delivery    delivery
	Cores       cpuUse
	DrainedMBps float64 `json:",omitempty"`
	Error       string  `json:",omitempty"`
}

// delivery describes the records of a measurement.
type delivery struct {
	RecordsPerSecond    float64
	BatchesPerSecond    float64 // known only for franz-go
	P50, P99            float64 // milliseconds from the scheduled time
	Behind              bool
	Missing, Duplicates int // of the whole run
}

// cpuUse is in seconds or in cores. Brokers excludes Compilers.
type cpuUse struct{ Brokers, Compilers, Clients float64 }

func (w warmUpResult) String() string {
	outcome := "until the limit"
	if w.Idle {
		outcome = "until its compilers were idle"
	}
	return fmt.Sprintf("Kafka warmed up for %.0f s, %s. At the end, compiling took %.2f cores.", w.Seconds, outcome, w.CompilerCores)
}

// measured is false for a run that failed before it had figures.
func (r deployedResult) measured() bool { return r.Delivery.P99 > 0 }

func (r deployedResult) String() string {
	d := r.Delivery
	text := fmt.Sprintf("%s, %s: %.0f records/s, p50 %.1f ms, p99 %.1f ms, brokers %.2f cores, compilers %.2f. %s",
		r.System, r.Row, d.RecordsPerSecond, d.P50, d.P99, r.Cores.Brokers, r.Cores.Compilers, remarks([]deployedResult{r}))
	return strings.TrimSpace(text)
}

// save does nothing without a file name.
func (r *deployedReport) save(file string) error {
	if file == "" {
		return nil
	}

	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

func loadDeployedReport(file string) (*deployedReport, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	var r deployedReport
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if len(r.Results) == 0 {
		return nil, fmt.Errorf("%s has no results", file)
	}
	return &r, nil
}

// rows returns the names in the order of their first results.
func (r *deployedReport) rows() []string {
	var names []string
	for _, result := range r.Results {
		if !slices.Contains(names, result.Row) {
			names = append(names, result.Row)
		}
	}
	return names
}

func (r *deployedReport) runs(system, row string) []deployedResult {
	return slices.DeleteFunc(slices.Clone(r.Results), func(x deployedResult) bool { return x.System != system || x.Row != row })
}

// figureOfRuns has one figure of each run that has figures.
func figureOfRuns(runs []deployedResult, of func(deployedResult) float64) []float64 {
	var figures []float64
	for _, run := range runs {
		if run.measured() {
			figures = append(figures, of(run))
		}
	}
	return figures
}

// cpuRatios divides the brokers' CPU within each pair.
func cpuRatios(runs, baseline []deployedResult) []float64 {
	var ratios []float64
	for _, run := range runs {
		i := slices.IndexFunc(baseline, func(other deployedResult) bool { return other.Pair == run.Pair })
		if i >= 0 && run.measured() && baseline[i].measured() && baseline[i].Cores.Brokers > 0 {
			ratios = append(ratios, run.Cores.Brokers/baseline[i].Cores.Brokers)
		}
	}
	return ratios
}

// spreadCell is empty for a figure that a row does not have.
func spreadCell(format string, figures []float64) string {
	if len(figures) == 0 || slices.Max(figures) == 0 {
		return ""
	}
	return newTable(settings{manual: true}).spread(format, figures)
}

func remarks(runs []deployedResult) string {
	var notes []string
	if drained := spreadCell("%.0f", figureOfRuns(runs, func(r deployedResult) float64 { return r.DrainedMBps })); drained != "" {
		notes = append(notes, "drains "+drained+" MB/s")
	}

	behind := 0
	duplicates := 0
	for _, run := range runs {
		duplicates += run.Delivery.Duplicates
		if run.Delivery.Behind {
			behind++
		}
		if run.Error != "" {
			notes = append(notes, "**failed**: "+strings.ReplaceAll(run.Error, "\n", ": "))
		}
	}

	if behind > 0 {
		notes = append(notes, fmt.Sprintf("**falls behind** in %d of %d", behind, len(runs)))
	}
	if duplicates > 0 {
		notes = append(notes, fmt.Sprintf("%d duplicates", duplicates))
	}
	return strings.Join(notes, "; ")
}

var deployedColumns = []struct {
	title, format string
	of            func(deployedResult) float64
}{
	{title: "records/s", format: "%.0f", of: func(r deployedResult) float64 { return r.Delivery.RecordsPerSecond }},
	{title: "batches/s", format: "%.0f", of: func(r deployedResult) float64 { return r.Delivery.BatchesPerSecond }},
	{title: "p50 ms", format: "%.1f", of: func(r deployedResult) float64 { return r.Delivery.P50 }},
	{title: "p99 ms", format: "%.1f", of: func(r deployedResult) float64 { return r.Delivery.P99 }},
	{title: "clients' cores", format: "%.2f", of: func(r deployedResult) float64 { return r.Cores.Clients }},
	{title: "compilers' cores", format: "%.2f", of: func(r deployedResult) float64 { return r.Cores.Compilers }},
	{title: "brokers' cores", format: "%.2f", of: func(r deployedResult) float64 { return r.Cores.Brokers }},
}

// markdown compares each system's CPU with that of the last.
func (r *deployedReport) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, commit %s, %s. Brokers and clients share %d cores. Several runs show their median (least–most).\n",
		r.Date, r.Commit, r.Kernel, r.Cores)
	if r.WarmUp != nil {
		fmt.Fprintln(&b, r.WarmUp)
	}
	if r.With != "" {
		fmt.Fprintf(&b, "Sluice with %s.\n", r.With)
	}

	titles := []string{"load", "system"}
	for _, column := range deployedColumns {
		titles = append(titles, column.title)
	}
	titles = append(titles, "CPU ratio", "remarks")
	fmt.Fprintf(&b, "\n| %s |\n|%s\n", strings.Join(titles, " | "), strings.Repeat(" --- |", len(titles)))

	for _, row := range r.rows() {
		for _, system := range r.Systems {
			if cells := r.cells(system, row); cells != nil {
				fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
			}
		}
	}

	for _, system := range r.Systems {
		if ratios := cpuRatios(r.runs(system, manyPartitionsRow), r.runs(system, fewPartitionsRow)); len(ratios) > 0 {
			fmt.Fprintf(&b, "\n%s: the same batches take %s times the CPU on 1,000 partitions as on 96.\n", system, spreadCell("%.2f", ratios))
		}
	}
	return b.String()
}

// cells is nil if the system has not run the row.
func (r *deployedReport) cells(system, row string) []string {
	runs := r.runs(system, row)
	if len(runs) == 0 {
		return nil
	}

	cells := []string{row, system}
	for _, column := range deployedColumns {
		cells = append(cells, spreadCell(column.format, figureOfRuns(runs, column.of)))
	}

	ratio := ""
	if baseline := r.Systems[len(r.Systems)-1]; system != baseline {
		ratio = spreadCell("%.2f", cpuRatios(runs, r.runs(baseline, row)))
	}
	return append(cells, ratio, remarks(runs))
}

// curves has the medians of the sweep, for each system that has run it.
func (r *deployedReport) curves() []latencyCurve {
	var curves []latencyCurve
	for _, system := range r.Systems {
		curve := latencyCurve{system: system}
		for _, row := range r.rows() {
			runs := r.runs(system, row)
			if !slices.ContainsFunc(runs, deployedResult.measured) || !runs[0].Charted {
				continue
			}

			curve.points = append(curve.points, latencyPoint{
				rate:   runs[0].Rate,
				p50:    middle(figureOfRuns(runs, func(r deployedResult) float64 { return r.Delivery.P50 })),
				p99:    middle(figureOfRuns(runs, func(r deployedResult) float64 { return r.Delivery.P99 })),
				behind: slices.ContainsFunc(runs, func(r deployedResult) bool { return r.Delivery.Behind || r.Error != "" }),
			})
		}

		if len(curve.points) > 0 {
			curves = append(curves, curve)
		}
	}
	return curves
}
