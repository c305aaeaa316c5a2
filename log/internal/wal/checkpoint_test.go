package wal

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestCheckpointTime(t *testing.T) {
	const used, limit = 32 << 20, 64 << 20

	for name, c := range map[string]struct {
		end, limit             int64
		few                    bool
		perMiB, filledIn, want time.Duration
	}{
		"zeros have shown the rate":      {end: used, perMiB: time.Millisecond, filledIn: maxAge, want: 32 * time.Millisecond},
		"extended on a slow volume":      {end: used, limit: limit, filledIn: 16 * time.Second, want: 16 * time.Second},
		"extended on a fast volume":      {end: used, limit: limit, filledIn: time.Second / 2, want: time.Second / 2},
		"extended, with slow zeros":      {end: used, limit: limit, perMiB: time.Second / 4, filledIn: time.Second, want: 8 * time.Second},
		"idle after one short burst":     {end: 2 << 20, limit: limit, filledIn: maxAge, want: 2 * time.Second},
		"a light load on a few segments": {end: used, limit: limit, few: true, filledIn: maxAge},
		"almost empty":                   {end: blockSize, limit: limit, filledIn: maxAge},
	} {
		f := file{end: c.end, limit: c.limit, segments: map[SegmentID]Segment{}}
		for base := 0; base < manySegments && !c.few; base++ {
			f.segments[SegmentID{Base: kafkaproto.Offset(base)}] = nil
		}
		if got := f.checkpointTime(c.perMiB, c.filledIn); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
