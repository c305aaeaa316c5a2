package main

import (
	"fmt"
	"slices"
	"time"
)

// classTest is the name under which the setup or teardown of a class fails.
const classTest = "(class)"

// A tracker turns the events of one batch into results.
type tracker struct {
	class      class
	transcript string
	pending    []string // the methods that have not finished
	running    string   // the last test that started, until its method finishes
	began      time.Time
}

func newTracker(b batch, transcript string) *tracker {
	return &tracker{class: b.class, transcript: transcript, pending: slices.Clone(b.methods), began: time.Now()}
}

func (t *tracker) handle(event []string) []result {
	switch {
	case len(event) == 3 && event[0] == "started":
		t.running = event[1]
		t.began = time.Now()
		return nil
	case len(event) == 5 && event[0] == "result":
		return []result{t.result(event[1], outcome(event[2]), event[3], event[4])}
	case len(event) == 2 && event[0] == "finished":
		return []result{t.finish(event[1])}
	default:
		return []result{t.result(classTest, crashed, "", fmt.Sprintf("invalid event %q", event))}
	}
}

// crash blames the test that was running. If none was, the class is at fault and its other methods do not run.
func (t *tracker) crash(detail string) []result {
	if t.running == "" {
		return append([]result{t.result(classTest, crashed, "", detail)}, t.finishAll()...)
	}
	blamed := t.result(t.running, crashed, "", detail)
	return []result{blamed, t.finish(methodOf(t.running))}
}

// finishAll ends the methods that JUnit did not run, as after a failure in the class's setup.
func (t *tracker) finishAll() []result {
	var results []result
	for len(t.pending) > 0 {
		results = append(results, t.finish(t.pending[0]))
	}
	return results
}

func (t *tracker) finish(method string) result {
	t.running = ""
	t.pending = slices.DeleteFunc(t.pending, func(m string) bool { return m == method })
	return result{test: t.class.nameOf(method), outcome: finished}
}

func (t *tracker) result(test string, o outcome, notes, detail string) result {
	seconds := fmt.Sprintf("%.1f", time.Since(t.began).Seconds())
	r := result{test: t.class.nameOf(test), outcome: o, seconds: seconds, notes: notes, detail: detail}
	if isFailure(r) {
		r.transcript = t.transcript
	}
	return r
}
