package producer

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// withProducers returns a state in which producer i has committed one batch at offset i and time i.
func withProducers(n int64, o Options) *State {
	s := New(o)
	for i := range n {
		s.Append(data(kafkaproto.ProducerID(i), 0, 0, kafkaproto.Offset(i), 1), i)
		s.Commit(kafkaproto.Offset(i + 1))
	}
	return s
}

func expectDuplicates(t *testing.T, s *State, n kafkaproto.ProducerID) {
	t.Helper()
	for id := range n {
		v, err := s.Check(data(id, 0, 0, 0, 1), CheckOptions{})
		if err != nil || v.Kind != Duplicate || v.BaseOffset != kafkaproto.Offset(id) {
			t.Fatalf("retry of producer %d: %+v, %v", id, v, err)
		}
	}
}

func TestManyProducersKeepIdempotence(t *testing.T) {
	s := withProducers(100_000, Options{})
	expectDuplicates(t, s, 100_000)
	expect(t, s, data(100_000, 0, 0, 0, 1), CheckOptions{}, nil)
	if len(s.pending) > 128 {
		t.Errorf("the pending list holds %d committed batches", len(s.pending))
	}
}

func TestLimitRejectsOnlyNewClients(t *testing.T) {
	o := Options{MaxProducers: 3, ExpirationMs: 100}
	s, fourth := withProducers(3, o), data(3, 0, 0, 0, 1)
	expect(t, s, fourth, CheckOptions{}, kerr.PolicyViolation)
	expectDuplicates(t, s, 3)
	expect(t, s, data(0, 0, 1, 0, 1), CheckOptions{}, nil)
	expect(t, s, data(0, 1, 0, 0, 1), CheckOptions{}, nil)
	expect(t, s, data(kafkaproto.NoProducerID, -1, -1, 0, 1), CheckOptions{}, nil)
	expect(t, s, marker(Abort, 3, 0, 0), CheckOptions{}, nil)
	expect(t, s, txn(fourth), CheckOptions{Origin: Coordinator}, nil)

	s.SetOptions(Options{MaxProducers: 4})
	expect(t, s, fourth, CheckOptions{}, nil)
	s.SetOptions(o)
	expect(t, s, fourth, CheckOptions{}, kerr.PolicyViolation)
	s.Expire(100)
	expect(t, s, fourth, CheckOptions{}, nil)
}

// A follower, or a restarted broker, may have a lower limit than the leader that accepted the batches.
func TestReplayIgnoresLimit(t *testing.T) {
	o := Options{MaxProducers: 3}
	loaded, _, err := Load(withProducers(50, o).Snapshot(50), o)
	if err != nil {
		t.Fatal(err)
	}
	expectDuplicates(t, loaded, 50)
}

func TestLimitKeepsVerificationsInProgress(t *testing.T) {
	s := New(Options{MaxProducers: 3})
	var guards []Guard
	for id := range kafkaproto.ProducerID(10) {
		guards = append(guards, s.BeginVerification(txn(data(id, 0, 0, 0, 1)), false, 0))
	}
	if len(s.verifications) != 3 {
		t.Errorf("%d verifications, want 3", len(s.verifications))
	}
	expect(t, s, txn(data(0, 0, 0, 0, 1)), CheckOptions{Verify: true, Guard: guards[0]}, nil)
	expect(t, s, txn(data(9, 0, 0, 0, 1)), CheckOptions{Verify: true, Guard: guards[9]}, kerr.PolicyViolation)
}

func TestCommitReleasesUndoRecords(t *testing.T) {
	const batches = 4 * keptPendingCapacity
	s := New(Options{})
	for i := range int32(batches) {
		s.Append(data(1, 0, i, kafkaproto.Offset(i), 1), 0)
	}
	s.Commit(batches - 1)
	if cap(s.pending) > keptPendingCapacity {
		t.Errorf("capacity %d for one pending batch", cap(s.pending))
	}
	s.Truncate(batches - 1)
	if got := s.Producers()[0].LastSequence; got != batches-2 {
		t.Errorf("last sequence %d after truncation, want %d", got, batches-2)
	}
}
