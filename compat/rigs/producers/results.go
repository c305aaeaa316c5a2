package producers

import (
	"fmt"
	"strings"
)

// Result counts the records of one producer.
type Result struct {
	Client
	// Sent and Failed are what the producer has reported. A failed record may still be stored.
	Sent, Failed int
	// Lost records were reported as sent, but are not stored.
	Lost int
	// Repeated counts the copies after a record's first.
	Repeated int
	// Reordered records were first stored after a later record with the same key, in the same partition.
	Reordered int
	// LastFailure is the last error that the producer has reported.
	LastFailure string
}

// count compares the reports with the stored records, for the numbers below end.
func count(c Client, reported outcomes, stored logs, end int) Result {
	r := Result{Client: c, LastFailure: reported.lastFailure}
	found := make([]bool, end)
	for _, log := range stored {
		var newest [keys]int
		for _, n := range log {
			switch {
			case n >= end:
				continue
			case found[n]:
				r.Repeated++
			case n < newest[n%keys]:
				r.Reordered++
			}
			found[n] = true
			newest[n%keys] = max(newest[n%keys], n)
		}
	}

	for n := range end {
		if !reported.sent[n] {
			r.Failed++
			continue
		}
		r.Sent++
		if !found[n] {
			r.Lost++
		}
	}
	return r
}

// Results has a Result for each client.
type Results []Result

// String returns a table.
func (results Results) String() string {
	const row = "%-10v %7v %7v %7v %9v %10v  %.120s"
	lines := []string{fmt.Sprintf(row, "client", "sent", "failed", "lost", "repeated", "reordered", "last failure")}
	for _, r := range results {
		lines = append(lines, fmt.Sprintf(row, r.Name, r.Sent, r.Failed, r.Lost, r.Repeated, r.Reordered, r.LastFailure))
	}
	return strings.Join(lines, "\n")
}
