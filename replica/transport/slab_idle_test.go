package transport

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestLargeSlabsAreKeptOnlyWhileTheLoadLasts(t *testing.T) {
	hands := clock.NewManual(time.Unix(0, 0))
	p := &slabs{clock: hands}

	for range 2 { // A second load is treated like the first.
		first := p.get(slabMax)
		p.put(first)
		for range 5 {
			hands.Advance(memory.IdleTime - time.Second)
			if p.get(slabMax) != first {
				t.Fatal("a buffer in regular use was dropped")
			}
			p.put(first)
		}

		hands.Advance(memory.IdleTime)
		hands.Advance(memory.IdleTime)
		if p.mu.kept != 0 || p.get(slabMax) == first {
			t.Fatalf("%d bytes are kept after the load", p.mu.kept)
		}
	}

	early, late := p.get(slabMax), p.get(slabMax)
	p.put(early)
	p.idle.Close(p)
	p.put(late)
	if p.mu.kept != 0 {
		t.Errorf("%d bytes are kept after the close", p.mu.kept)
	}
}
