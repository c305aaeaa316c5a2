package api

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALastingFullPipelineIsReported(t *testing.T) {
	for _, c := range []struct {
		wait, every time.Duration
		want        int // in two minutes
	}{
		{wait: 4 * time.Second, every: 15 * time.Second, want: 0},
		{wait: 100 * time.Millisecond, every: 500 * time.Millisecond, want: 0},
		{wait: 500 * time.Millisecond, every: 600 * time.Millisecond, want: 20},
		{wait: 30 * time.Second, every: time.Minute, want: 2},
	} {
		var waits pipelineWaits
		reports := 0
		for now := c.every; now <= 2*time.Minute; now += c.every {
			if waits.add(c.wait, now) {
				reports++
			}
		}

		if reports != c.want {
			t.Errorf("a wait of %v every %v is reported %d times, want %d", c.wait, c.every, reports, c.want)
		}
	}
}

// Produce requests pass the order without its lock, and must still hold back a read and wait for one.
func TestProduceRequestsKeepTheirPlaceInTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o requestOrder
		read := footprint{ordering: readsPartitions, counted: true, key: 2}
		mustBegin := func(f footprint) {
			for turn := o.begin(f); turn != nil; turn = o.begin(f) {
				<-turn.done
			}
		}

		for range 1000 {
			for range 3 {
				mustBegin(plainProduce)
				go o.end(plainProduce)
			}
			mustBegin(read)
			if n := o.produces.Load(); n != 0 {
				t.Fatalf("a read has overtaken %d writes", n)
			}
			if o.begin(plainProduce) == nil {
				t.Fatal("a write has overtaken a read")
			}
			go o.end(read)
		}

		synctest.Wait()
		if o.mixed.Load() {
			t.Error("later writes would still take the lock")
		}
	})
}
