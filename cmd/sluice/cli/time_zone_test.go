package cli

import (
	"strings"
	"testing"
	"time"
)

func TestTimeWithoutZoneIsExplained(t *testing.T) {
	f := start(t)
	f.ok("", "topic", "create", "t")
	for _, line := range []string{
		"consume t -e -o @2026-01-01", "get t k --from 2026-01-01", "get t k --to 2026-01-01", "group seek g -t t --to @2026-01-01",
		"queue replay t --since 2026-01-01", "topic trim t --dry-run --to @2026-01-01", "view test t offset=0 -o @2026-01-01",
		"redrive t --list --filter timestamp>'2026-01-01'", "topic create v -c view.source=t -c view.filter=timestamp>'2026-01-01'",
	} {
		f.now = func() time.Time { return time.Now().In(time.FixedZone("", 8*3600)) }
		const note = "read as UTC, here 2026-01-01T00:00:00Z; for local time, write 2026-01-01T00:00:00+08:00"
		if r := f.run("", strings.Fields(line)...); strings.Count(r.errOut, note) != 1 || strings.Contains(r.out, "UTC") {
			t.Errorf("%s: %+v", line, r)
		}

		f.now = func() time.Time { return time.Now().UTC() }
		if r := f.run("", strings.Fields(line)...); strings.Contains(r.errOut, "UTC") {
			t.Errorf("%s in UTC: %+v", line, r)
		}
	}
}

func TestLocalZoneOfAPOSIXRule(t *testing.T) {
	july := time.Date(2026, time.July, 1, 0, 0, 0, 0, time.UTC)
	for rule, hours := range map[string]int{"CST-8": 8, "CET-1CEST,M3.5.0,M10.5.0/3": 2, "UTC": 0, "no such zone": 0} {
		e := &env{environ: []string{"TZ=" + rule}, now: func() time.Time { return july }}
		if _, offset := july.In(e.localZone()).Zone(); offset != hours*3600 {
			t.Errorf("%s: offset %d s, want %d h", rule, offset, hours)
		}
	}
}
