package combination

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// eachSeed runs each seed in a bubble of its own. Unless the environment chooses others, the seeds are 1 to amount.
func eachSeed(t *testing.T, amount uint64, play func(t *testing.T, seed uint64)) {
	t.Helper()
	run := tier.Of(t, amount, 1)
	t.Cleanup(func() { run.Report(t, "seeds") })
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { play(t, seed) })
		})
	}
}

func playCombination(t *testing.T, seed uint64) { newWorld(t, seed, drawPlan(seed), 4).play() }

func TestCombinations(t *testing.T) {
	t.Parallel()
	eachSeed(t, 1, playCombination)
}

func TestCombinationsOnBinary(t *testing.T) {
	t.Parallel()
	playCombination(t, tier.Of(t, 1, 1).Seed)
}

// play spreads the online actions over one round for each offline action, and a last round that ends with a promotion.
// The former standby is then restored from its bucket.
func (w *world) play() {
	online, offline := shuffled(w.rng, onlineActions), shuffled(w.rng, offlineActions)
	rounds := len(offline) + 1
	share := func(round int) []action { return online[round*len(online)/rounds : (round+1)*len(online)/rounds] }
	for i, last := range offline {
		if i == 0 {
			w.round(withQueueWork(share(i)), last)
		} else {
			w.round(share(i), last)
		}
	}
	w.awaitRemovals(byAge, byCompaction)
	w.startMirror(1)
	before, after := []action{{"await the bucket path", (*world).awaitBucketPath}}, []action{{"stall everything", (*world).stall}}
	w.round(slices.Concat(before, share(rounds-1), after), action{"promote the mirror", (*world).promote})
	w.underLoad(func() { w.awaitWrites(5) })
	w.require(w.drainQueues())
	w.NoProblems()
	w.require(w.audit())
	removed, hasLetters := w.ledger.removals(), func(g group) bool { return len(w.seen[g.name].letters) > 0 }
	if removed[byAcks] == 0 || removed[byTrim] == 0 || !slices.ContainsFunc(w.groups, hasLetters) {
		w.T.Errorf("the run lacks acked retention, a trim or dead letters: removed %v", removed)
	}
	restored := w.restore(1, false)
	producers := restored.startProducers()
	restored.awaitWrites(5)
	restored.finish(producers)
	restored.require(restored.audit())
}

func (w *world) round(online []action, offline action) {
	w.underLoad(func() {
		w.awaitWrites(20)
		for _, a := range online {
			w.log("action: %s", a.name)
			a.run(w)
			w.awaitWrites(10)
			w.logStarts()
		}
	})
	w.Healthy()
	w.do("cluster rebalance --wait") // The balancer is off, so health advises this after replicas have left a listed rack.
	w.NoProblems()
	w.require(w.audit())
	w.log("action: %s", offline.name)
	offline.run(w)
	w.Healthy()
	w.require(w.auditBucket())
}

// awaitRemovals shows that the rules which the ledger allows for have been at work.
func (w *world) awaitRemovals(reasons ...reason) {
	for _, r := range reasons {
		w.Poll("a removal by "+string(r), func() bool {
			if w.ledger.removals()[r] == 0 {
				w.underLoad(func() { w.awaitWrites(20) })
				w.require(w.audit())
			}
			return w.ledger.removals()[r] > 0
		})
	}
}
