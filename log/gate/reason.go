package gate

import (
	"errors"
	"fmt"
)

// kind classifies reasons for the counters.
type kind uint8

const (
	none kind = iota
	rule
	command
	copied
	uncommitted
	beforeStart
	recorded
	empty
	kinds
)

var kindNames = [kinds]string{"none", "rule", "command", "copy", "uncommitted", "before_start", "recorded", "empty"}

// Reason is why records may be deleted. The gate rejects the zero Reason.
type Reason struct {
	kind   kind
	source string // the setting, command or place
	defect error  // why the evidence does not cover the deletion
	// setting is the setting with its value, if the deletion is to be logged.
	setting string
}

// Rule is a deletion that a setting asks for.
func Rule(setting string) Reason { return Reason{kind: rule, source: setting} }

// Because returns the reason with the setting and value that ask for the deletion, such as "retention.ms=1000", which
// Gate.Pass then logs. An empty setting logs nothing.
func (r Reason) Because(setting string) Reason {
	r.setting = setting
	return r
}

// Command is a deletion that the user has requested.
func Command(name string) Reason { return Reason{kind: command, source: name} }

// Copy is the deletion of records that another place has. check is the result of verifying that.
func Copy(place string, check error) Reason {
	return Reason{kind: copied, source: place, defect: check}
}

// CopyUpTo is the deletion of records before end, where another place is known to have those before checked.
func CopyUpTo[P ~int64](place string, end, checked P) Reason {
	return Copy(place, unless(end <= checked, "the copy is checked up to %d, and the deletion ends at %d", checked, end))
}

// Uncommitted is the truncation of a log at from, where everything before committed may have been acknowledged.
func Uncommitted[P ~int64](from, committed P) Reason {
	defect := unless(from >= committed, "it begins at %d, and the log is committed up to %d", from, committed)
	return Reason{kind: uncommitted, source: "truncation", defect: defect}
}

// BeforeStart is the deletion of records before end, from a log that starts at start.
func BeforeStart[P ~int64](end, start P) Reason {
	defect := unless(end <= start, "the log starts at %d, and the deletion ends at %d", start, end)
	return Reason{kind: beforeStart, source: "log start", defect: defect}
}

// Recorded completes a deletion that has passed the gate before. record names its durable trace.
func Recorded(record string) Reason { return Reason{kind: recorded, source: record} }

// Empty is the deletion of something that holds size bytes or offsets of records, which must be 0.
func Empty[P ~int64](size P) Reason {
	return Reason{kind: empty, source: "no records", defect: unless(size == 0, "its size is %d", size)}
}

func unless[P ~int64](ok bool, format string, values ...P) error {
	if ok {
		return nil
	}
	args := make([]any, len(values))
	for i, v := range values {
		args[i] = int64(v)
	}
	return fmt.Errorf(format, args...)
}

// String returns the kind of the reason and its source.
func (r Reason) String() string { return kindNames[r.kind] + " (" + r.source + ")" }

var errNoReason = errors.New("no reason is given")
