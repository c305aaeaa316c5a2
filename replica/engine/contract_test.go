package engine

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A forced quorum changes the configuration without a log entry, so new replicas cannot learn it by replay.
func TestFailoverAfterForcedQuorum(t *testing.T) {
	for _, records := range []int{0, 3} {
		t.Run(fmt.Sprint(records, " records"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric(t, 5)
				defer f.close()
				f.open(Spec{Replicas: on(1, 2, 3)})
				p := f.leader()
				for range records {
					mustCommit(t, p, "before")
				}
				f.isolate(2, true)
				f.isolate(3, true)
				b := f.brokers[0]
				b.engine.Close()
				if _, err := b.store.Survive(partitionName(1), true); err != nil {
					t.Fatal(err)
				}
				b.restart()
				f.open(Spec{Replicas: on(1, 2, 3, 4, 5), Adding: on(4, 5), Removing: on(2, 3), First: []uint64{10, 20, 30}})
				wantPlaced(t, f, 1, on(1, 4, 5))
				time.Sleep(time.Second)
				if got := f.at(4).Members().Voters; !slices.Equal(got, []uint64{10, 40, 50}) {
					t.Fatalf("a new replica counts voters %v", got)
				}
				f.isolate(1, true)
				p = f.leader(1, 2, 3)
				mustCommit(t, p, "after")
				if int(p.HighWatermark()) != records+1 {
					t.Errorf("high watermark %d, want %d", p.HighWatermark(), records+1)
				}
			})
		})
	}
}

func TestRepeatedDeleteRecords(t *testing.T) {
	onThree(t, func(t *testing.T, _ *fabric, p *Partition) {
		mustCommit(t, p, "a")
		for range 2 {
			if start, err := p.DeleteRecords(-1); err != nil || start != p.HighWatermark() {
				t.Fatalf("log start %d, %v; want %d", start, err, p.HighWatermark())
			}
			synctest.Wait()
		}
	})
}
