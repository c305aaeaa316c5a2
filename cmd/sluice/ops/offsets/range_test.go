package offsets

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

func TestParseRange(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	ms := func(y int, m time.Month, d, h, mi int) int64 {
		return time.Date(y, m, d, h, mi, 0, 0, time.UTC).UnixMilli()
	}
	at := func(n int64) Position { return Position{AtTime, n} }
	end, begin := Position{Whence: FromEnd}, Position{Whence: FromStart}
	for _, c := range []struct {
		text string
		want Range
	}{
		{"start", Range{From: begin}},
		{"oldest", Range{From: begin}},
		{"beginning", Range{From: begin}},
		{"end", Range{From: end}},
		{"Latest", Range{From: end}},
		{"100", Range{From: Position{Exactly, 100}}},
		{"+5", Range{From: Position{FromStart, 5}}},
		{"-10", Range{From: Position{FromEnd, -10}}},
		{"100:200", Range{Position{Exactly, 100}, Position{Exactly, 200}, true}},
		{"start:end", Range{begin, end, true}},
		{":end", Range{begin, end, true}},
		{"5:", Range{Position{Exactly, 5}, end, true}},
		{"-10:end", Range{Position{FromEnd, -10}, end, true}},
		{"-10:-5", Range{Position{FromEnd, -10}, Position{FromEnd, -5}, true}},
		{"+5:+3", Range{Position{FromStart, 5}, Position{AfterFrom, 3}, true}},
		{"@-1h", Range{From: at(ms(2026, 3, 1, 11, 0))}},
		{"@1h", Range{From: at(ms(2026, 3, 1, 11, 0))}},
		{"@+1h", Range{From: at(ms(2026, 3, 1, 13, 0))}},
		{"@3h:1h", Range{at(ms(2026, 3, 1, 9, 0)), at(ms(2026, 3, 1, 11, 0)), true}},
		{"@3h:+1h", Range{at(ms(2026, 3, 1, 9, 0)), at(ms(2026, 3, 1, 10, 0)), true}},
		{"@-3h:1h", Range{at(ms(2026, 3, 1, 9, 0)), at(ms(2026, 3, 1, 10, 0)), true}},
		{"@-2d", Range{From: at(ms(2026, 2, 27, 12, 0))}},
		{"@now", Range{From: at(ms(2026, 3, 1, 12, 0))}},
		{"@1767225600000", Range{From: at(ms(2026, 1, 1, 0, 0))}},
		{"@1767225600", Range{From: at(ms(2026, 1, 1, 0, 0))}},
		{"@2026-01-01", Range{From: at(ms(2026, 1, 1, 0, 0))}},
		{"@2026-01-01T10:30", Range{From: at(ms(2026, 1, 1, 10, 30))}},
		{"@2026-01-01T10:30:00+02:00", Range{From: at(ms(2026, 1, 1, 8, 30))}},
		{"@2026-01-01:1h", Range{at(ms(2026, 1, 1, 0, 0)), at(ms(2026, 1, 1, 1, 0)), true}},
		{"@2026-01-01T10:30:1h", Range{at(ms(2026, 1, 1, 10, 30)), at(ms(2026, 1, 1, 11, 30)), true}},
		{"@2026-01-01:@2026-01-02", Range{at(ms(2026, 1, 1, 0, 0)), at(ms(2026, 1, 2, 0, 0)), true}},
		{"@-2h:-1h", Range{at(ms(2026, 3, 1, 10, 0)), at(ms(2026, 3, 1, 11, 0)), true}},
		{"@-1h:end", Range{at(ms(2026, 3, 1, 11, 0)), end, true}},
		{"@-1h:", Range{at(ms(2026, 3, 1, 11, 0)), end, true}},
	} {
		got, err := Parse(c.text, now)
		if err != nil || got != c.want {
			t.Errorf("%q: %+v, %v; want %+v", c.text, got, err, c.want)
		}
	}
	for _, text := range []string{
		"", "x", "1:x", "5:3", "1:2:3", "@", "@x", "@-1h:-2h", "@2026-13-01", "9223372036854775808", "+", "-",
	} {
		if got, err := Parse(text, now); err == nil || ops.KindOf(err) != ops.Invalid {
			t.Errorf("%q: %+v, %v; want a usage error", text, got, err)
		}
	}
}

// FuzzParseRange: no input panics, and what is taken is consistent.
func FuzzParseRange(f *testing.F) {
	for _, s := range []string{"start", "-10:end", "@-1h:30m", "@2026-01-01T10:30:1h", "+5:+3", "@1:2"} {
		f.Add(s)
	}
	now := time.UnixMilli(1_800_000_000_000)
	f.Fuzz(func(t *testing.T, s string) {
		r, err := Parse(s, now)
		if err == nil && !r.Bounded && r.To != (Position{}) {
			t.Fatalf("%q has an end and is not Bounded: %+v", s, r)
		}
	})
}
