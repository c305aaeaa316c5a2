package transit

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/replica/transport"
)

// follower is a receiver whose engine records the indexes that it gets.
type follower struct {
	*receiver
	t       *testing.T
	bucket  *remotetest.Bucket
	indexes chan uint64
}

func newFollower(t *testing.T) *follower {
	f := &follower{t: t, bucket: new(remotetest.Bucket), indexes: make(chan uint64, 10)}
	f.receiver = &receiver{Options: &Options{Bucket: f.bucket, Memory: 1000, Raft: recorder(f.indexes)}, store: &meteredStore{store: f.bucket}}
	return f
}

type recorder chan uint64

func (r recorder) Raft(_ kafkaproto.NodeID, messages []transport.Message) {
	for i := range messages {
		r <- messages[i].Raft.Index
		messages[i].Release()
	}
}

func (recorder) Unreachable(kafkaproto.NodeID, kafkaproto.PartitionID) {}

// put stores an object of broker 1 with one append, whose index is the object's number.
func (f *follower) put(object, after uint64) reference {
	var b transport.Bundle
	b.Add(transport.Message{
		Raft: raftdata.Message{Type: raftdata.MsgApp, Index: object, Entries: []raftdata.Entry{{Index: object + 1}}}, Payload: transport.Bytes("readable"),
	})
	ref := reference{Run: 7, Object: object, After: after, Offset: 3, Key: sectionKey{byte(object)}}
	data, _ := b.Append([]byte("pad"))
	data, err := ref.Key.seal(data, 3)
	if err != nil || bytes.Contains(data, []byte("readable")) {
		f.t.Fatalf("sealed as %q: %v", data, err)
	}

	ref.Length = int64(len(data)) - ref.Offset
	f.bucket.SetObject(objectKey(1, ref.Run, object), data)
	return ref
}

func (f *follower) call(ref reference) error {
	ctx, cancel := context.WithTimeout(f.t.Context(), deadline)
	defer cancel()
	_, err := f.deliver(ctx, 1, ref)
	return err
}

func TestSectionsReachRaftInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t)
		results := make(chan error, 3)
		for _, ref := range []reference{f.put(5, 2), f.put(2, 1), f.put(1, 0)} {
			go func() { results <- f.call(ref) }()
			time.Sleep(100 * time.Millisecond)
		}
		for _, want := range []uint64{1, 2, 5} {
			if err, got := <-results, <-f.indexes; err != nil || got != want {
				t.Errorf("got section %d and %v, want %d", got, err, want)
			}
		}

		if err := f.call(f.put(7, 6)); !errors.Is(err, context.DeadlineExceeded) || len(f.indexes) > 0 {
			t.Errorf("a section without its predecessor returns %v", err)
		}
		if f.used.Load() != 0 || len(f.order.waiting) > 0 {
			t.Errorf("%d bytes and %d waiters are left", f.used.Load(), len(f.order.waiting))
		}
	})
}

func TestBadReferencesDeliverNothing(t *testing.T) {
	for name, spoil := range map[string]func(*reference){
		"other key":       func(r *reference) { r.Key[31]++ },
		"other offset":    func(r *reference) { r.Offset-- },
		"negative offset": func(r *reference) { r.Offset = -1 },
		"shorter":         func(r *reference) { r.Length-- },
		"past the end":    func(r *reference) { r.Length++ },
		"negative length": func(r *reference) { r.Length = -1 },
		"beyond memory":   func(r *reference) { r.Length = 1 << 62 },
		"missing object":  func(r *reference) { r.Run++ },
	} {
		f := newFollower(t)
		ref := f.put(1, 0)
		spoil(&ref)
		if err := f.call(ref); err == nil || len(f.indexes) > 0 || f.used.Load() != 0 {
			t.Errorf("%s: %v, with %d messages and %d bytes held", name, err, len(f.indexes), f.used.Load())
		}
	}
}
