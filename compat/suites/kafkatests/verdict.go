package main

import (
	"maps"
	"slices"
	"strings"
)

// noBroker is the note of a test during which no broker ran. Its pass says nothing about Sluice.
const noBroker = "no broker"

// The columns of the report that are not an outcome's category.
const (
	total      category = "tests"
	relaxed    category = "relaxed" // the passes that have a note
	brokerless category = noBroker
)

// A verdict is the comparison of a run's results with the expected ones.
type verdict struct {
	counts      map[string]map[category]int // by suite
	relaxations map[string]int              // the passes with each note
	unexpected  []result
	notRun      []string
	nowPassing  []string // listed tests that passed
}

func (v verdict) ok() bool {
	return len(v.counts) > 0 && len(v.unexpected) == 0 && len(v.notRun) == 0
}

func judge(p plan, results []result, expected expectations) verdict {
	v := verdict{counts: map[string]map[category]int{}, relaxations: map[string]int{}}
	suites := map[string]string{}
	for _, m := range p.Methods {
		suites[m.name()] = m.Suite
		suites[m.nameOf(classTest)] = m.Suite
	}

	byTest := worstResults(results, expected, p.target)
	hasResult := map[string]bool{}
	for _, test := range slices.Sorted(maps.Keys(byTest)) {
		r := byTest[test]
		c := expected.classify(r, p.target)
		hasResult[methodOf(test)] = true
		v.count(suites[methodOf(test)], r, c)

		if c == unexpected {
			v.unexpected = append(v.unexpected, r)
		}
		if kind := expected.lookup(test, p.target); c == pass && kind != "" {
			v.nowPassing = append(v.nowPassing, test+" ("+string(kind)+")")
		}
	}

	left := unfinished(p.Methods, results)
	for _, m := range p.Methods {
		if !hasResult[m.name()] || slices.Contains(left, m) {
			v.notRun = append(v.notRun, m.name())
		}
	}
	return v
}

// worstResults returns one result for each test. A method that was interrupted runs again from its first test, and a
// pass must not then hide the earlier failure.
func worstResults(results []result, expected expectations, on target) map[string]result {
	worst := map[string]result{}
	for _, r := range results {
		earlier, seen := worst[r.test]
		isWorse := !seen || earlier.outcome == passed || expected.classify(r, on) == unexpected
		if r.outcome != finished && isWorse {
			worst[r.test] = r
		}
	}
	return worst
}

func (v verdict) count(suite string, r result, c category) {
	if v.counts[suite] == nil {
		v.counts[suite] = map[category]int{}
	}
	if c == pass && r.notes == noBroker {
		c = brokerless
	}
	v.counts[suite][total]++
	v.counts[suite][c]++

	if c == pass && r.notes != "" {
		v.counts[suite][relaxed]++
		for note := range strings.SplitSeq(r.notes, "; ") {
			v.relaxations[note]++
		}
	}
}
