package sim

import (
	"fmt"
	"testing"
	"testing/cryptotest"

	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestBadSectors runs worlds in which a segment and another file become unreadable. All the usual invariants must hold.
func TestBadSectors(t *testing.T) {
	others := []string{"__cluster_metadata-0/*.log", "journal/*", "wal/*", "*/replica.metadata", "*/partition.metadata", "*/*"}
	run := tier.Of(t, uint64(len(others)), firstSeed)
	Verbose = run.Amount == 1
	var sum Stats
	for n := range run.Seeds() {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			seed := 4*((n+1)*uint64(feature.Newest())-1) + n%4 // selects the newest feature level
			cryptotest.SetGlobalRandom(t, seed)
			w := New(t, seed)
			w.breakSectors("*-0/*.log", others[n%uint64(len(others))])
			w.Run(0)
			sum.Add(w.Stats)
		})
	}
	if sum.Acked == 0 || sum.BadSectors == 0 {
		t.Errorf("the worlds did too little: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
