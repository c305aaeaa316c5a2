package ask

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// FieldKey is the Field of a record's key; FieldHeader and a name is that of a header.
const (
	FieldKey    = "key"
	FieldHeader = "header:"
)

// Query is a question about one topic: which records have a value in a field, or, with At, what stands
// at an offset.
type Query struct {
	Topic string `json:"topic,omitempty"`
	// TopicID names the topic where Topic is empty.
	TopicID string `json:"topic_id,omitempty"`
	// Field is what Value is compared with: "key", also when empty, or "header:<name>".
	Field string `json:"field,omitempty"`
	Value []byte `json:"value,omitempty"`
	At    *At    `json:"at,omitempty"`

	// Partitions are the ones to look at; none: all. Producers choose partitions in different ways, so
	// that a key may be in any.
	Partitions []int32 `json:"partitions,omitempty"`
	Window
	// Latest asks for the newest record of all partitions alone.
	Latest bool `json:"latest,omitempty"`
	// Limit is the most records of one answer; 0: as many as the broker gives at once.
	Limit int `json:"limit,omitempty"`
	// Uncommitted includes records of transactions that are open or were aborted.
	Uncommitted bool `json:"uncommitted,omitempty"`
	// NoValues leaves the values out.
	NoValues bool `json:"no_values,omitempty"`
	// Next is that of an earlier answer, to go on behind it.
	Next string `json:"next,omitempty"`

	// Files replaces the lookup with a search of the receiving broker's files.
	Files *FileQuery `json:"files,omitempty"`
}

// At is one record's place.
type At struct {
	Partition int32             `json:"partition"`
	Offset    kafkaproto.Offset `json:"offset"`
}

// Window bounds what is asked for, by time (milliseconds since 1970), offset, or both. From is in it, To
// is not; 0 is no bound.
type Window struct {
	FromMs int64             `json:"from_ms,omitempty"`
	ToMs   int64             `json:"to_ms,omitempty"`
	From   kafkaproto.Offset `json:"from,omitempty"`
	To     kafkaproto.Offset `json:"to,omitempty"`
}

// ParseWindow reads two bounds as people write them; "" is none. An integer is an offset; all else, and
// what stands behind '@', is a time, see ParseTime.
func ParseWindow(from, to string, now time.Time) (Window, error) {
	var w Window
	start := "" // the time of from
	for _, b := range []struct {
		name, text string
		ms         *int64
		off        *kafkaproto.Offset
	}{{"from", from, &w.FromMs, &w.From}, {"to", to, &w.ToMs, &w.To}} {
		if b.text == "" {
			continue
		}
		if n, err := strconv.ParseUint(b.text, 10, 63); err == nil {
			*b.off = kafkaproto.Offset(n)
			continue
		}
		text := strings.TrimPrefix(b.text, "@")
		ms, ok := ParseEnd(text, start, now)
		if !ok {
			return w, fmt.Errorf("%s: %q is neither an offset nor a time: 1200, -1h, 2026-01-01, "+
				"2026-01-01T12:00:00Z, @1767225600000", b.name, b.text)
		}
		*b.ms = ms
		start = text
	}
	switch {
	case to == "" || w.To > w.From || w.ToMs > w.FromMs:
	case from == "":
		return w, fmt.Errorf("to %q: the range is empty", to)
	default:
		return w, fmt.Errorf("to %q must be after from %q", to, from)
	}
	return w, nil
}

// ParseTime reads a time in milliseconds since 1970: now, 2026-01-01, 2026-01-01T12:00:00Z, seconds or
// milliseconds since 1970, or a duration (90m, -2d), which counts back from now unless it begins with +.
// A time of day may follow a space, and lack its seconds or its zone. An offset may lack its colon.
func ParseTime(s string, now time.Time) (ms int64, ok bool) {
	if s == "now" {
		return now.UnixMilli(), true
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil && s[0] != '+' && s[0] != '-' {
		if len(s) <= 10 {
			return n * 1000, true // seconds
		}
		return n, true
	}
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, strings.Replace(s, " ", "T", 1)); err == nil {
			return t.UnixMilli(), true
		}
	}
	d, err := units.ParseMillis(s)
	if err != nil {
		return 0, false
	}
	if isAge(s) {
		d = -d
	}
	return units.Add(now.UnixMilli(), d), true
}

// ParseEnd is ParseTime for the end of a range. A positive duration is the length of the range, as in
// 2026-01-01 to 1h. If both ends are durations without a sign, as in 3h to 1h, both count back from now.
func ParseEnd(s, start string, now time.Time) (ms int64, ok bool) {
	from, hasStart := ParseTime(start, now)
	length, err := units.ParseMillis(s)
	isLength := err == nil && length > 0
	if !hasStart || !isLength || (isAge(start) && isAge(s)) {
		return ParseTime(s, now)
	}
	return units.Add(from, length), true
}

// isAge reports whether a text is a duration without a sign.
func isAge(s string) bool {
	d, err := units.ParseMillis(s)
	return err == nil && d > 0 && s[0] != '+'
}

// timeLayouts also accept a fraction after the seconds.
var timeLayouts = []string{
	"2006-01-02T15:04:05Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05",
	"2006-01-02T15:04Z07:00", "2006-01-02T15:04Z0700", "2006-01-02T15:04",
	time.DateOnly,
}

// Cursor is where to go on: for each partition with something left the offset below which it is.
type Cursor map[int32]kafkaproto.Offset

// String gives partition:offset,... in the order of the partitions; "" when nothing is left.
func (c Cursor) String() string {
	var b strings.Builder
	for _, p := range slices.Sorted(maps.Keys(c)) {
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%d:%d", p, c[p])
	}
	return b.String()
}

// ParseCursor reads what String gives.
func ParseCursor(s string) (Cursor, error) {
	c := make(Cursor)
	for part := range strings.SplitSeq(s, ",") {
		if s == "" {
			break
		}
		partition, below, _ := strings.Cut(part, ":")
		p, err := strconv.ParseUint(partition, 10, 31)
		o, err2 := strconv.ParseUint(below, 10, 63)
		if cmp.Or(err, err2) != nil {
			return nil, fmt.Errorf("next: %q is not a cursor from a previous response", s)
		}
		c[int32(p)] = kafkaproto.Offset(o)
	}
	return c, nil
}
