package coordinator

import (
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Each rejected request here is valid at a successor that has seen more of the producer.
func TestOnlyFinalRejectionsConfirmLeadership(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	later := coord.Producer{ID: p.ID, Epoch: p.Epoch + 2}
	partitions := []kafkaproto.TopicPartition{{Topic: "t"}}
	commit := &endInput{id: "a", producer: p, commit: true, version: 2}
	verify := &verifyInput{id: "a", producer: p, partitions: partitions}

	for _, step := range []struct {
		name     string
		in       input
		confirms bool
	}{
		{name: "commit without partitions", in: commit, confirms: true},
		{name: "prepare without partitions", in: &prepareInput{id: "a", producer: p}, confirms: true},
		{name: "unknown partition", in: verify, confirms: true},
		{name: "unknown id", in: &addInput{id: "b", producer: p, partitions: partitions}, confirms: true},
		{name: "unknown epoch", in: &initInput{id: "a", timeout: 1000, expected: later}, confirms: true},
		{name: "add", in: &addInput{id: "a", producer: p, partitions: partitions, version: 2}},
		{name: "verify", in: verify},
		{name: "commit", in: commit},
		{name: "retry before the markers", in: commit},
	} {
		b.tick++
		var e coord.Effects[any]
		b.m.Step(b.now, b.tick, step.in, &e)

		want(t, step.name, e.Replies[0].To, b.tick)
		want(t, step.name, e.Replies[0].Current, step.confirms)
	}
}
