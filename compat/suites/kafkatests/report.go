package main

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"text/tabwriter"
)

// maxNotRun limits the list of tests that did not run, which is long for an unfinished run.
const maxNotRun = 20

// report prints the verdict on the run in dir, and returns an error unless the run has passed.
func report(w io.Writer, dir string, expected expectations) error {
	p, err := readPlan(dir)
	if err != nil {
		return err
	}
	results, err := readResults(dir)
	if err != nil {
		return err
	}
	v := judge(p, results, expected)

	for _, test := range v.nowPassing {
		fmt.Fprintln(w, "passed, although expected.txt lists it:", test)
	}
	for _, r := range v.unexpected {
		fmt.Fprintf(w, "--- FAIL: %s %s\n    %s\n    %s\n", r.test, r.outcome, r.detail, filepath.Join(dir, r.transcript))
	}
	for _, name := range v.notRun[:min(len(v.notRun), maxNotRun)] {
		fmt.Fprintf(w, "--- FAIL: %s did not run\n", name)
	}

	if err := printCounts(w, v); err != nil {
		return err
	}
	for _, note := range slices.Sorted(maps.Keys(v.relaxations)) {
		fmt.Fprintf(w, "%5d relaxed: %s\n", v.relaxations[note], note)
	}

	if !v.ok() {
		return fmt.Errorf("%d results are unexpected, and %d methods did not run", len(v.unexpected), len(v.notRun))
	}
	return nil
}

func printCounts(w io.Writer, v verdict) error {
	columns := slices.Concat([]category{total, pass, relaxed}, entryKinds, []category{brokerless, unexpected})
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	printRow := func(title string, counts map[category]int) {
		fmt.Fprint(table, title, "\t")
		for _, column := range columns {
			fmt.Fprint(table, counts[column], "\t")
		}
		fmt.Fprintln(table)
	}

	fmt.Fprint(table, "suite\t")
	for _, column := range columns {
		fmt.Fprint(table, column, "\t")
	}
	fmt.Fprintln(table)

	sums := map[category]int{}
	for _, suite := range slices.Sorted(maps.Keys(v.counts)) {
		printRow(suite, v.counts[suite])
		for column, count := range v.counts[suite] {
			sums[column] += count
		}
	}
	printRow("all", sums)
	return table.Flush()
}
