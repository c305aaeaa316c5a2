package wording

import (
	"fmt"
	"strings"
)

// Count returns a number with its noun: "1 partition", "12 partitions".
func Count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// UpTo is Count for a difference of offsets, some of which may be transaction markers or removed records: "up to 6 records".
func UpTo(n int64, noun string) string {
	if n == 0 {
		return Count(n, noun)
	}
	return "up to " + Count(n, noun)
}

// SomeOf lists the first five names and counts the rest.
func SomeOf(names []string) string {
	const few = 5
	if len(names) <= few {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
}

// AckedDeprecation is the warning for a consumer group in retention.acked.groups.
const AckedDeprecation = "retention.acked.groups is deprecated for consumer groups, because a committed offset does not prove delivery; " +
	"use a queue, or retention by time (retention.ms)"
