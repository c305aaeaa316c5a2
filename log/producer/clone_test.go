package producer

import (
	"bytes"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Each pause clones the state and lets a producer write, as a roll and an append may.
func TestCloneAndWriteDuringExpiry(t *testing.T) {
	const producers = 2 * splitAt
	s := New(Options{ExpirationMs: 10})
	write := func(id kafkaproto.ProducerID, nowMs int64) {
		s.Append(Batch{Producer: id, BaseOffset: s.end}, nowMs)
		s.Commit(s.end)
	}
	for id := range kafkaproto.ProducerID(producers) {
		write(id, 0)
	}

	clones := make(map[*State][]byte)
	pauses := 0
	s.ExpireInSteps(10, 0, func() {
		if pauses%50 == 0 {
			clones[s.Clone()] = s.Snapshot(s.end)
		}
		write(kafkaproto.ProducerID(pauses), 10)
		pauses++
	})

	if pauses < 100 || s.Len() != pauses || len(s.Producers()) != pauses {
		t.Errorf("%d producers remain, but %d have written during a pause", s.Len(), pauses)
	}
	for clone, want := range clones {
		if !bytes.Equal(clone.Snapshot(clone.end), want) {
			t.Errorf("the clone at offset %d has changed", clone.end)
		}
	}
}
