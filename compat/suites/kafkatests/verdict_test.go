package main

import (
	"slices"
	"strings"
	"testing"
)

const testEntries = `
different: A reason.
  T#listed
  T#partly[2]
timing: A reason.
  T#racy
unreplicated: A reason.
  T#single
disabled: A reason.
  T#off
`

var testClass = class{section: section{Suite: brokerSuite, Version: "4.4.0"}, Class: "org.apache.kafka.T"}

// replay passes a batch's events through a tracker and the format of results.tsv, and judges them. An event is written
// as "TEST OUTCOME", "TEST started" or "METHOD finished". The events "done" and "exit" end the batch and the JVM.
func replay(t *testing.T, on target, methods string, events ...string) verdict {
	t.Helper()
	expected, err := parseExpected(testEntries)
	if err != nil {
		t.Fatal(err)
	}

	p := plan{target: on}
	for name := range strings.FieldsSeq(methods) {
		p.Methods = append(p.Methods, method{class: testClass, Method: name})
	}
	tracker := newTracker(batches(p.Methods)[0], "transcript")

	var file strings.Builder
	for _, event := range events {
		for _, r := range resultsOf(tracker, event) {
			file.WriteString(r.line())
		}
	}
	results, err := parseResults(file.String())
	if err != nil {
		t.Fatal(err)
	}
	return judge(p, results, expected)
}

func resultsOf(t *tracker, event string) []result {
	test, what, _ := strings.Cut(event, " ")
	what, notes, _ := strings.Cut(what, ": ")
	switch {
	case event == "done":
		return t.finishAll()
	case event == "exit":
		return t.crash("the JVM ended")
	case what == "started":
		return t.handle([]string{what, test, ""})
	case what == "finished":
		return t.handle([]string{what, test})
	default:
		return t.handle([]string{"result", test, what, notes, ""})
	}
}

func TestVerdict(t *testing.T) {
	cases := []struct {
		name    string
		on      target
		methods string
		events  string
		want    string // the unexpected results, and the methods that did not run
	}{
		{name: "a pass", methods: "a", events: "a passed, done"},
		{name: "an unlisted failure", methods: "a", events: "a failed, done", want: "T#a failed"},
		{name: "an unlisted timeout", methods: "a", events: "a timed out, done", want: "T#a timed out"},
		{name: "a listed method", methods: "listed", events: "listed[1] failed, listed[2] failed, done"},
		{name: "a listed timeout", methods: "listed", events: "listed timed out, done", want: "T#listed timed out"},
		{name: "a listed test", methods: "partly", events: "partly[1] passed, partly[2] failed, done"},
		{name: "its sibling", methods: "partly", events: "partly[1] failed, done", want: "T#partly[1] failed"},

		{name: "a listed skip", methods: "off", events: "off skipped, done"},
		{name: "an unlisted skip", methods: "a", events: "a skipped, done", want: "T#a skipped"},
		{name: "a skip for a failure", methods: "listed", events: "listed skipped, done", want: "T#listed skipped"},
		{name: "a failure for a skip", methods: "off", events: "off failed, done", want: "T#off failed"},

		{name: "a broker's crash", methods: "listed", events: "listed crashed, done", want: "T#listed crashed"},
		{
			name: "a JVM's crash in a test", methods: "listed a", events: "listed[1] started, exit, a passed, done",
			want: "T#listed[1] crashed",
		},
		{name: "a JVM's crash before it", methods: "a", events: "exit", want: "T#(class) crashed, T#a did not run"},
		{name: "a failed setup", methods: "a", events: "(class) failed, done", want: "T#(class) failed, T#a did not run"},
		{name: "a failed teardown", methods: "a", events: "a passed, (class) failed, done", want: "T#(class) failed"},
		{name: "a method without tests", methods: "listed", events: "listed finished", want: "T#listed did not run"},
		{name: "an interrupted method", methods: "a", events: "a[1] passed", want: "T#a did not run"},
		{name: "a pass after a failure", methods: "a", events: "a[1] failed, a[1] passed, done", want: "T#a[1] failed"},
		{
			name: "a listed failure after a crash", methods: "listed", events: "listed[1] crashed, listed[1] failed, done",
			want: "T#listed[1] crashed",
		},

		{
			name: "on Kafka", on: target{Kafka: true}, methods: "listed racy", events: "listed failed, racy failed, done",
			want: "T#listed failed",
		},
		{name: "on one broker", methods: "single", events: "single failed, done", want: "T#single failed"},
		{name: "on three", on: target{Replicated: true}, methods: "single", events: "single failed, done"},
	}

	for _, c := range cases {
		v := replay(t, c.on, c.methods, strings.Split(c.events, ", ")...)

		var problems []string
		for _, r := range v.unexpected {
			problems = append(problems, r.test+" "+string(r.outcome))
		}
		for _, name := range v.notRun {
			problems = append(problems, name+" did not run")
		}
		if got := strings.Join(problems, ", "); got != c.want || v.ok() != (c.want == "") {
			t.Errorf("%s: got %q and ok=%t, want %q", c.name, got, v.ok(), c.want)
		}
	}

	if judge(plan{}, nil, nil).ok() {
		t.Error("a run without tests passes")
	}
}

func TestCounts(t *testing.T) {
	v := replay(t, target{}, "a listed racy",
		"a[1] passed", "a[2] passed: x; y", "a[3] passed: "+noBroker, "listed passed", "racy failed: x", "done")

	counts := v.counts[brokerSuite]
	got := []int{counts[total], counts[pass], counts[relaxed], counts[brokerless], counts[timing], v.relaxations["x"]}
	if want := []int{5, 3, 1, 1, 1, 1}; !slices.Equal(got, want) {
		t.Errorf("got the counts %v, want %v", got, want)
	}
	if want := []string{"T#listed (different)"}; !v.ok() || !slices.Equal(v.nowPassing, want) {
		t.Errorf("got ok=%t and the listed passes %v, want %v", v.ok(), v.nowPassing, want)
	}
}
