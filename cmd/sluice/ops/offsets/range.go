package offsets

import (
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// Whence is the origin of a Position.
type Whence int8

// The origins.
const (
	FromStart Whence = iota // of the log: start, +5
	FromEnd                 // of the log: end, -10
	Exactly                 // 100
	AtTime                  // @-1h
	AfterFrom               // only as an end: +5 after the beginning of the range
)

// Position is one end of a range. N is an offset, a distance, or a time in milliseconds.
type Position struct {
	Whence Whence
	N      int64
}

// Time formats a position whose origin is AtTime, so that a preview shows what a duration has resolved to.
func (p Position) Time() string { return time.UnixMilli(p.N).UTC().Format(time.RFC3339) }

// Range is an offset expression. To is exclusive, and valid only if Bounded is set.
type Range struct {
	From, To Position
	Bounded  bool
}

// ParseOne is Parse for a parameter that takes no range.
func ParseOne(parameter, s string, now time.Time) (Position, error) {
	r, err := Parse(s, now)
	if err == nil && r.Bounded {
		err = ops.Errorf(ops.Invalid, "invalid %s %q: expected a single offset, not a range", parameter, s)
	}
	return r.From, err
}

// ParseTime is input.Time as a position.
func ParseTime(parameter, s string, now time.Time) (Position, error) {
	ms, err := input.Time(parameter, s, now)
	return Position{Whence: AtTime, N: ms}, err
}

// Parse reads an offset or range, as rpk writes them:
//
//	start  end  +5  -10  100           from there on
//	100:200  start:end  :end  -10:end  +5:+3  up to, not including, the end
//	@-1h  @2026-01-01  @1767225600000  @2026-01-01:1h  @-2h:-1h  @-1h:end   by time
func Parse(s string, now time.Time) (Range, error) {
	text := strings.TrimSpace(s)
	if times, ok := strings.CutPrefix(text, "@"); ok {
		return parseTimes(times, now)
	}
	var r Range
	head, tail, bounded := strings.Cut(text, ":")
	if head == "" {
		head = "start"
	}
	var ok bool
	if r.From, ok = parsePosition(head); !ok || text == "" {
		return r, badOffset(s)
	}
	if !bounded {
		return r, nil
	}
	r.Bounded = true
	if tail == "" {
		tail = "end"
	}
	if r.To, ok = parsePosition(tail); !ok {
		return r, badOffset(s)
	}
	if strings.HasPrefix(tail, "+") {
		r.To.Whence = AfterFrom
	}
	if r.From.Whence == Exactly && r.To.Whence == Exactly && r.To.N < r.From.N {
		return r, ops.Errorf(ops.Invalid, "invalid offset range %q: the end is before the start", s)
	}
	return r, nil
}

func badOffset(s string) error {
	return ops.Errorf(ops.Invalid, "invalid offset %q: use a form such as start, end, 100, +5, -10, 100:200, @-1h or @2026-01-01:1h", s)
}

func parsePosition(s string) (Position, bool) {
	switch strings.ToLower(s) {
	case "start", "oldest", "earliest", "beginning":
		return Position{Whence: FromStart}, true
	case "end", "newest", "latest":
		return Position{Whence: FromEnd}, true
	}
	n, err := strconv.ParseInt(s, 10, 64)
	switch {
	case err != nil:
		return Position{}, false
	case s[0] == '+':
		return Position{FromStart, n}, true
	case s[0] == '-':
		return Position{FromEnd, n}, true
	}
	return Position{Exactly, n}, true
}

// parseTimes parses the text after '@'. A time may hold colons itself, so each is tried as the
// divider.
func parseTimes(s string, now time.Time) (Range, error) {
	if ms, ok := ask.ParseTime(s, now); ok {
		return Range{From: Position{AtTime, ms}}, nil
	}
	for i, c := range s {
		if c != ':' {
			continue
		}
		from, ok := ask.ParseTime(s[:i], now)
		if !ok {
			continue
		}
		r := Range{From: Position{AtTime, from}, Bounded: true}
		tail := strings.TrimPrefix(s[i+1:], "@")
		if tail == "" || strings.EqualFold(tail, "end") {
			r.To = Position{Whence: FromEnd}
			return r, nil
		}
		if to, ok := ask.ParseEnd(tail, s[:i], now); ok {
			if to < from {
				return r, ops.Errorf(ops.Invalid, "invalid time range \"@%s\": the end is before the start", s)
			}
			r.To = Position{AtTime, to}
			return r, nil
		}
	}
	return Range{}, ops.Errorf(ops.Invalid, "invalid time \"@%s\": use a form such as -1h, 2026-01-01, 2026-01-01T12:00:00Z or "+
		"Unix milliseconds", s)
}
