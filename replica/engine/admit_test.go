package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestMetadataLogAcceptsOnlyController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 1)
		defer f.close()
		e, tp := f.brokers[0].engine, kafkaproto.TopicPartition{Topic: "__cluster_metadata"}
		if err := e.Open(Spec{ID: partitionID(1), TP: tp, Replicas: on(1), Managed: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if e.Get(tp.Topic, 0) != nil {
			t.Error("the metadata log can be found by name")
		}
		p := f.at(1)
		_, err := p.Append(batch.Control(batch.Abort, 0, 77, 0, testNow), AppendOptions{Epoch: p.LeaderEpoch()})
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || p.LogEnd() != 0 {
			t.Errorf("append of a marker: %v, log end %d", err, p.LogEnd())
		}
		if _, err := p.Append(oneRecord("record"), AppendOptions{Controller: true}); err != nil {
			t.Errorf("append by the controller: %v", err)
		}
	})
}

func TestBatchAboveReplicationLimit(t *testing.T) {
	onThree(t, func(t *testing.T, _ *fabric, p *Partition) {
		if _, err := p.Append(make(batch.Batch, 128<<20+1), AppendOptions{}); !errors.Is(err, kerr.MessageTooLarge) {
			t.Errorf("append: %v, want MESSAGE_TOO_LARGE", err)
		}
		mustCommit(t, p, "next")
	})
}

func TestSoleVoterDuringReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 2)
		defer f.close()
		f.open(Spec{Replicas: on(1)})
		f.isolate(2, true)
		f.open(Spec{Replicas: on(1, 2), Adding: on(2)})
		time.Sleep(time.Second)
		if p := f.at(1); p.Alone() || !p.SoleVoter() {
			t.Errorf("with a learner: Alone = %t, SoleVoter = %t", p.Alone(), p.SoleVoter())
		}
		f.isolate(2, false)
		wantPlaced(t, f, 1, on(1, 2))
		if f.at(1).SoleVoter() {
			t.Error("SoleVoter with two voters")
		}
	})
}
