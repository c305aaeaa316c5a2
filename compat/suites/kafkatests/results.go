package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The files in a run's directory.
const (
	planFile    = "plan.json"
	resultsFile = "results.tsv"
	binaryFile  = "sluice"
	logsDir     = "logs"
	dataDir     = "data"
)

// A plan is what a run must do.
type plan struct {
	target
	Methods []method
}

// An outcome is how a test ended.
type outcome string

const (
	passed   outcome = "passed"
	failed   outcome = "failed"
	timedOut outcome = "timed out"
	skipped  outcome = "skipped"
	crashed  outcome = "crashed" // a broker or the JVM did

	// finished is no test's outcome. It says that a method will have no more results, and must not run again.
	finished outcome = "finished"
)

// A result is a line of results.tsv.
type result struct {
	test       string
	outcome    outcome
	seconds    string
	notes      string // how the test differed from its run on Kafka, separated by "; "
	detail     string
	transcript string // in the run's directory
}

func (r result) line() string {
	return strings.Join([]string{r.test, string(r.outcome), r.seconds, r.notes, r.detail, r.transcript}, "\t") + "\n"
}

func parseResults(text string) ([]result, error) {
	var results []result
	for line := range strings.Lines(text) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 6 {
			return nil, fmt.Errorf("%s has an invalid line: %q", resultsFile, line)
		}
		results = append(results, result{
			test: f[0], outcome: outcome(f[1]), seconds: f[2], notes: f[3], detail: f[4], transcript: f[5],
		})
	}
	return results, nil
}

func readResults(dir string) ([]result, error) {
	text, err := os.ReadFile(filepath.Join(dir, resultsFile))
	if err != nil {
		return nil, err
	}
	return parseResults(string(text))
}

func readPlan(dir string) (plan, error) {
	var p plan
	text, err := os.ReadFile(filepath.Join(dir, planFile))
	if err != nil {
		return p, err
	}
	err = json.Unmarshal(text, &p)
	return p, err
}

// unfinished returns the methods that have yet to run.
func unfinished(methods []method, results []result) []method {
	isFinished := map[string]bool{}
	for _, r := range results {
		if r.outcome == finished {
			isFinished[r.test] = true
		}
	}

	var left []method
	for _, m := range methods {
		if !isFinished[m.name()] {
			left = append(left, m)
		}
	}
	return left
}
