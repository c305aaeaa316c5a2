package offsets

import (
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// WithoutZone returns the dates and times in a time or range that name no zone, and are therefore read as UTC.
func WithoutZone(s string) (found []time.Time) {
	for _, text := range cutTimes(strings.TrimPrefix(strings.TrimSpace(s), "@")) {
		dateEnd := min(len(text), len(time.DateOnly))
		_, dateErr := time.Parse(time.DateOnly, text[:dateEnd])
		zoned := strings.ContainsAny(text[dateEnd:], "Z+-")
		if ms, ok := ask.ParseTime(text, time.Time{}); ok && dateErr == nil && !zoned {
			found = append(found, time.UnixMilli(ms).UTC())
		}
	}
	return found
}

// cutTimes divides a range at the same colon as parseTimes. It returns nil for a text that is no time or range.
func cutTimes(s string) []string {
	isTime := func(text string) bool {
		_, ok := ask.ParseTime(text, time.Time{})
		return ok
	}
	if isTime(s) {
		return []string{s}
	}

	for i, c := range s {
		if c != ':' || !isTime(s[:i]) {
			continue
		}
		if tail := strings.TrimPrefix(s[i+1:], "@"); tail == "" || strings.EqualFold(tail, "end") || isTime(tail) {
			return []string{s[:i], tail}
		}
	}
	return nil
}
