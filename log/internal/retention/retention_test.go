package retention

import (
	"math"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
)

func TestExpired(t *testing.T) {
	const now, free = 1000, math.MaxInt64
	// Three segments of 100 bytes and ten offsets each, aged 900, 800 and 700 ms.
	log := func(change func([]segments.Info)) []segments.Info {
		segs := make([]segments.Info, 3)
		for i := range segs {
			base := kafkaproto.Offset(10 * i)
			ms := int64(100 * (i + 1))
			segs[i] = segments.Info{Base: base, Next: base + 10, Size: 100, MaxTimestamp: ms, WrittenMs: ms}
		}
		if change != nil {
			change(segs)
		}
		return segs
	}
	for _, c := range []struct {
		name   string
		change func([]segments.Info)
		policy Policy
		hw     kafkaproto.Offset
		want   int
	}{
		{"no limit", nil, Policy{HeldFrom: free}, 30, 0},
		{"age at the limit stays", nil, Policy{AgeMs: 800, HeldFrom: free}, 30, 1},
		{"the active segment expires", nil, Policy{AgeMs: 1, HeldFrom: free}, 30, 3},
		{"unless it is empty", func(s []segments.Info) { s[2].Size, s[2].Next = 0, 20 }, Policy{AgeMs: 1, HeldFrom: free}, 30, 2},
		{"size stays at or above the limit", nil, Policy{Bytes: 101, HeldFrom: free}, 30, 1},
		{"size at the limit", nil, Policy{Bytes: 100, HeldFrom: free}, 30, 2},
		{"high watermark", nil, Policy{AgeMs: 1, Start: 30, HeldFrom: free}, 19, 1},
		{"hold", nil, Policy{AgeMs: 1, HeldFrom: 19}, 30, 1},
		{"the log start overrides a hold", nil, Policy{Start: 25}, 30, 2},
		{"the log start in a compacted gap", func(s []segments.Info) { s[0].Next = 5 }, Policy{Start: 7}, 30, 0},
		{"a young segment shields old ones", func(s []segments.Info) { s[0].MaxTimestamp = now }, Policy{AgeMs: 1, HeldFrom: free}, 30, 0},
		{"unless it is deleted", func(s []segments.Info) { s[0].MaxTimestamp = now }, Policy{AgeMs: 750, Start: 10, HeldFrom: free}, 30, 2},
		{"a future timestamp", func(s []segments.Info) { s[0].MaxTimestamp, s[0].WrittenMs = 9999, 0 }, Policy{AgeMs: 950, HeldFrom: free}, 30, 1},
		{"a write by a clock that was behind", func(s []segments.Info) { s[0].WrittenMs = 0 }, Policy{AgeMs: 950, HeldFrom: free}, 30, 0},
		{"no timestamp", func(s []segments.Info) { s[0].MaxTimestamp, s[0].WrittenMs = -1, now }, Policy{AgeMs: 1, HeldFrom: free}, 30, 0},
		{"a backfill stays", func(s []segments.Info) { s[0].WrittenMs = 900 }, Policy{AgeMs: 100, HeldFrom: free}, 30, 0},
		{"for the retention", func(s []segments.Info) { s[0].WrittenMs = 899 }, Policy{AgeMs: 100, HeldFrom: free}, 30, 3},
		{"unless it is uploaded", func(s []segments.Info) { s[0].WrittenMs = now }, Policy{AgeMs: 100, HeldFrom: free, Uploaded: true}, 30, 3},
		{"or too large", func(s []segments.Info) { s[0].WrittenMs = now }, Policy{AgeMs: 100, Bytes: 200, HeldFrom: free}, 30, 3},
		{"a copy expires with its original", func(s []segments.Info) { s[0].WrittenMs = 800 }, Policy{AgeMs: 850, HeldFrom: free}, 30, 1},
		{"but not at once", func(s []segments.Info) { s[0].WrittenMs = 940 }, Policy{AgeMs: 850, HeldFrom: free}, 30, 0},
		{"no time at all", func(s []segments.Info) { s[0].MaxTimestamp, s[0].WrittenMs = -1, -1 }, Policy{AgeMs: 1, HeldFrom: free}, 30, 0},
	} {
		if got := Expired(log(c.change), c.policy, c.hw, now); got != c.want {
			t.Errorf("%s: %d segments expire, want %d", c.name, got, c.want)
		}
	}
}

func TestCutsShort(t *testing.T) {
	const now, retention = 10_000, 1000
	for _, c := range []struct {
		name      string
		active    Active
		timestamp int64
		want      bool
	}{
		{name: "a backfill after a pause", active: Active{CreatedMs: 9500, MaxTimestamp: 9500}, timestamp: 1, want: true},
		{name: "among current records", active: Active{CreatedMs: 9500, MaxTimestamp: 9995}, timestamp: 1},
		{name: "after a backfill", active: Active{CreatedMs: 9500, MaxTimestamp: 2}, timestamp: 1},
		{name: "in a new segment", active: Active{CreatedMs: 9995, MaxTimestamp: 9500}, timestamp: 1},
		{name: "an unexpired batch", active: Active{CreatedMs: 9500, MaxTimestamp: 9500}, timestamp: 9000},
		{name: "a batch that has just expired", active: Active{CreatedMs: 9500, MaxTimestamp: 9500}, timestamp: 8900},
		{name: "after records that have just expired", active: Active{CreatedMs: 9500, MaxTimestamp: 8950}, timestamp: 1, want: true},
		{name: "no timestamp", active: Active{CreatedMs: 9500, MaxTimestamp: 9500}, timestamp: -1},
	} {
		if got := c.active.CutsShort(c.timestamp, retention, now); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
