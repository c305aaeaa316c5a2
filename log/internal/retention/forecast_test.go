package retention

import (
	"math"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
)

func TestOvertakes(t *testing.T) {
	const hour, now = 3_600_000, 1000 * 3_600_000
	// Four segments of 1,000 offsets and 10,000 bytes each, aged 36, 30, 6 and 0 hours.
	var segs []segments.Info
	for i, age := range []int64{36, 30, 6, 0} {
		base, ms := kafkaproto.Offset(1000*i), now-age*hour
		segs = append(segs, segments.Info{Base: base, Next: base + 1000, Size: 10_000, MaxTimestamp: ms, WrittenMs: ms})
	}

	const none = -1
	twoDays := Policy{AgeMs: 48 * hour}
	for name, c := range map[string]struct {
		policy        Policy
		offset        kafkaproto.Offset
		read, written float64 // in an hour
		wantHours     float64
		bySize        bool
	}{
		"stopped":                      {policy: twoDays, wantHours: 12},
		"too slow":                     {policy: twoDays, read: 100, wantHours: 18},
		"fast enough":                  {policy: twoDays, read: 120, wantHours: none},
		"stopped, with time left":      {policy: twoDays, offset: 2000, wantHours: none},
		"at the end":                   {policy: Policy{AgeMs: 1}, offset: 4000, wantHours: none},
		"overdue":                      {policy: Policy{AgeMs: hour}, read: 1e6},
		"no limit":                     {written: 1e6, wantHours: none},
		"a long retention":             {policy: Policy{AgeMs: 240 * hour}, wantHours: none},
		"passed by the log start":      {policy: Policy{AgeMs: 48 * hour, Start: 1000}, wantHours: 18},
		"by size":                      {policy: Policy{Bytes: 40_000}, written: 500, wantHours: 2, bySize: true},
		"by size, without writes":      {policy: Policy{Bytes: 40_000}, wantHours: none},
		"by size, at the writes' pace": {policy: Policy{Bytes: 40_000}, offset: 100, read: 500, written: 500, wantHours: none},
		"far below the size":           {policy: Policy{Bytes: 100_000}, written: 1e6, wantHours: none},
		"the earlier of both":          {policy: Policy{AgeMs: 48 * hour, Bytes: 40_000}, written: 50, wantHours: 12},
	} {
		outlook := Outlook{Segments: segs, Policy: c.policy, NowMs: now}
		loss, overtaken := outlook.Overtakes(Reader{Offset: c.offset, Read: c.read / hour, Written: c.written / hour})
		if overtaken != (c.wantHours != none) || loss.BySize != c.bySize || (overtaken && math.Abs(float64(loss.InMs)-c.wantHours*hour) > 1) {
			t.Errorf("%s: %+v, %t", name, loss, overtaken)
		}
	}
}
