package redrive

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// maxGroups bounds Result.Groups, because a client can write any header.
const maxGroups = 20

func (r *Result) addGroups(names []string) {
	for _, name := range names {
		name = fmt.Sprintf("%.255s", name)
		if name != "" && (len(r.Groups) < maxGroups || r.Groups[name] > 0) {
			r.Groups[name]++
		}
	}
}

// Total returns the number of dead letters that were sent or discarded.
func (r *Result) Total() int64 {
	total := r.Discarded
	for _, n := range r.Records {
		total += n
	}
	return total
}

// GroupsWarning names the groups of the dead letters if they are not all of one group, or not of the expected one.
// Otherwise it returns "". Any single group is expected if the name is empty.
func (r *Result) GroupsWarning(expected string) string {
	alone := len(r.Groups) == 1 && (expected == "" || r.Groups[expected] > 0)
	if alone || len(r.Groups) == 0 {
		return ""
	}

	var counts []string
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		counts = append(counts, fmt.Sprintf("%d of group %q", r.Groups[name], name))
	}
	return "the dead-letter topic is shared, and this includes " + wording.SomeOf(counts)
}

// LimitedTo restricts a run to the dead letters that a dry run has counted.
func (o Options) LimitedTo(preview *Result) Options {
	o.Ends = preview.Ends
	o.Limit = preview.Total()
	return o
}

// WriteError is a record that its destination has rejected.
type WriteError struct {
	Topic     string
	Partition int32
	Err       error
}

func (e *WriteError) Error() string {
	return fmt.Sprintf("write to %s/%d: %v", e.Topic, e.Partition, e.Err)
}

// Unwrap returns the error of the producer.
func (e *WriteError) Unwrap() error { return e.Err }
