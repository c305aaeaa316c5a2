package producer

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

func mustBeginAtZero(t *testing.T, s *State, id kafkaproto.ProducerID) bool {
	t.Helper()
	if _, err := s.Check(Batch{Producer: id}, CheckOptions{WholeHistory: true}); err != nil {
		t.Fatalf("sequence 0 of producer %d: %v", id, err)
	}
	if _, err := s.Check(Batch{Producer: id, BaseSequence: 1}, CheckOptions{}); err != nil {
		t.Fatalf("producer %d, whose history is in doubt: %v", id, err)
	}

	_, err := s.Check(Batch{Producer: id, BaseSequence: 1}, CheckOptions{WholeHistory: true})
	return errors.Is(err, kerr.OutOfOrderSequenceNumber)
}

func TestOnlyForgottenProducersBeginAnywhere(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := NewAtOrigin(Options{ExpirationMs: 1})

		// Five brokers have each issued the first 500 ids of a block.
		var expired []kafkaproto.ProducerID
		for offset := range kafkaproto.Offset(200) {
			id := kafkaproto.ProducerID(random.IntN(5)*1000 + random.IntN(500))
			expired = append(expired, id)
			s.Append(Batch{Producer: id, BaseOffset: offset}, 0)
			s.Commit(offset + 1)
			s.Expire(1)
		}

		loaded, _, err := Load(s.Clone().Snapshot(200), Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, state := range []*State{s, loaded} {
			for _, id := range expired {
				if mustBeginAtZero(t, state, id) {
					t.Fatalf("seed %d: expired producer %d cannot continue", seed, id)
				}
			}
			for id := kafkaproto.ProducerID(500); id < 6000; id += 1000 {
				if !mustBeginAtZero(t, state, id) {
					t.Fatalf("seed %d: new producer %d may begin at sequence 1", seed, id)
				}
			}
		}
	}
}

func TestStateInDoubtAcceptsAnySequence(t *testing.T) {
	missed := NewAtOrigin(Options{})
	missed.MissedBatches()
	excused := NewAtOrigin(Options{})
	excused.Excuse(7)

	for name, s := range map[string]*State{"new": New(Options{}), "missed": missed, "excused": excused} {
		loaded, _, err := Load(s.Snapshot(0), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if mustBeginAtZero(t, s, 7) || mustBeginAtZero(t, loaded, 7) {
			t.Errorf("%s: the producer cannot continue", name)
		}
	}

	if version := be.Uint16(missed.Snapshot(0)[8:]); version != 1 {
		t.Errorf("a state in doubt has format version %d, which release 0.12 cannot read", version)
	}
}
