//go:build upgrade

package upgrade

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

// TestUpgradeFromLevel6 upgrades release 0.3 under load, rolls back, upgrades again and finalizes. The queue positions
// and redrive progress that it stored without leader epochs must neither hide nor repeat a job.
func TestUpgradeFromLevel6(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			t.Parallel()
			previous, current := cluster.Release03Binary(t), cluster.Binary(t)
			f := startFleet(t, slices.Repeat([]string{previous}, brokers)...)
			w, state := startWorkload(f), startLevel5State(f, previous)
			f.Expect(0, "keeps no finished jobs .*sluice cluster upgrade", "queue create failing -p 1")
			for range 2 {
				f.Sluice("apply -f -", `queues: [{name: unkept, config: {retention.acked.delay.ms: "0"}}]`)
			}
			f.Expect(1, "requires feature level 8", "queue create kept --keep-finished 1h")
			f.Produce("failing", 0, 3)
			f.Sluice("consume failing --share -g failing -n 3 --ack reject")
			f.Sluice("consume dlq.failing -n 3")
			f.runWith(previous, "redrive", "dlq.failing", "--offset", "1", "--discard", "--yes")
			for round, binary := range []string{current, previous, current} {
				for i, b := range f.Brokers {
					f.replace(b, binary, i == round%brokers)
					w.checkpoint()
					state.checkpoint()
				}
			}
			f.wantLevel(6)
			if got := f.upgrade(); got.exit != 0 || got.Finalized != newest || !got.Upgraded {
				t.Fatalf("cluster upgrade: %+v", got)
			}
			f.wantRollbackRejected(f.Brokers[0], previous)
			w.checkpoint()
			state.checkpoint()
			w.finish()
			state.finish()
			f.Expect(0, "found the existing", "queue create failing -p 1")
			f.Expect(0, `\b2 record`, "redrive dlq.failing")
			got := f.takeJobs("failing", "failing", 2)
			if slices.Sort(got); !slices.Equal(got, []string{"0", "2"}) {
				t.Errorf("the redriven jobs are %v, want 0 and 2", got)
			}
		})
	}
}

// TestProgressOfRelease03AfterALoss has new dead letters take offsets that progress without a leader epoch covers.
func TestProgressOfRelease03AfterALoss(t *testing.T) {
	t.Parallel()
	previous := cluster.Release03Binary(t)
	f := startFleet(t, previous)
	f.Sluice("topic create dlq.letters -p 1")
	f.Produce("dlq.letters", 0, 3)
	f.Produce("dlq.letters", 3, 5)
	f.runWith(previous, "redrive", "dlq.letters", "--discard", "--yes")
	f.replace(f.Brokers[0], cluster.Binary(t), false)
	f.Expect(0, `no pending|no new`, "redrive dlq.letters --discard --dry-run")
	f.Stop()
	f.Corrupt(f.Path(1, "dlq.letters-0", "00000000000000000000.log"), -1)
	f.Must(f.Exec("", "recover", "--yes", f.Path(1)).Err())
	f.startAll()
	f.Produce("dlq.letters", 10, 20)
	f.Expect(0, `\b10 dead letters`, "redrive dlq.letters --discard --dry-run")
}
