package transport

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
)

// joinable is a payload that can be joined, and that fails to load if it is nil.
type joinable struct{ b []byte }

func (p *joinable) Size() int64 { return int64(len(p.b)) }

func (p *joinable) Load() ([][]byte, func(), error) {
	if p.b == nil {
		return nil, nil, errors.New("truncated")
	}
	return [][]byte{p.b}, func() {}, nil
}

func (p *joinable) Join(next Payload) bool {
	p.b = append(p.b, next.(*joinable).b...)
	return true
}

// appendAfter returns an append of one entry, whose payload is its index.
func appendAfter(partition int32, index uint64) Message {
	return Message{
		Group: kafkaproto.PartitionID{Partition: partition}, Payload: &joinable{[]byte{byte(index + 1)}},
		Raft: raftdata.Message{Type: raftdata.MsgApp, To: 2, From: 1, Term: 1, Index: index, LogTerm: 1, Commit: index, Entries: []raftdata.Entry{{Term: 1, Index: index + 1}}},
	}
}

func TestBundleKeepsEachGroupsEntriesInOrder(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var b Bundle
		var next [3]uint64
		var want, got [3][]byte
		runs := 0
		for range random.IntN(60) {
			group := random.Int32N(3)
			if gap := random.IntN(8) == 0; gap || want[group] == nil {
				next[group]++
				runs++
			}
			b.Add(appendAfter(group, next[group]))
			next[group]++
			want[group] = append(want[group], byte(next[group]))
		}

		data, dropped := b.Append(nil)
		releases := 0
		messages, err := ParseBundle(data, func() { releases++ })
		if err != nil || len(dropped) > 0 || int64(len(data)) != b.Size() || len(messages) != runs {
			t.Fatalf("seed %d: %d messages for %d runs, %d bytes of %d, dropped %v: %v", seed, len(messages), runs, len(data), b.Size(), dropped, err)
		}

		for _, m := range messages {
			payload := m.Payload.(Bytes)
			last := m.Raft.Entries[len(m.Raft.Entries)-1].Index
			if releases > 0 || len(payload) != len(m.Raft.Entries) || byte(last) != payload[len(payload)-1] || m.Raft.Commit != last-1 {
				t.Fatalf("seed %d: %+v has the payload %v, after %d releases", seed, m.Raft, payload, releases)
			}
			got[m.Group.Partition] = append(got[m.Group.Partition], payload...)
			m.Release()
			m.Release()
		}
		if releases != 1 || !slices.EqualFunc(got[:], want[:], bytes.Equal) {
			t.Fatalf("seed %d: %d releases, entries %v, want %v", seed, releases, got, want)
		}
	}
}

func TestBundleLeavesOutWhatCannotBeLoaded(t *testing.T) {
	var b Bundle
	gone := appendAfter(0, 1)
	gone.Payload = &joinable{}
	b.Add(gone)
	b.Add(appendAfter(1, 1))

	data, dropped := b.Append(nil)
	messages, err := ParseBundle(data, func() {})
	if err != nil || len(messages) != 1 || messages[0].Group.Partition != 1 || !slices.Equal(dropped, []kafkaproto.PartitionID{gone.Group}) {
		t.Errorf("got %+v and %v, dropped %v", messages, err, dropped)
	}
}

func FuzzParseBundle(f *testing.F) {
	var b Bundle
	b.Add(appendAfter(0, 1))
	b.Add(appendAfter(1, 7))
	valid, _ := b.Append(nil)
	f.Add(valid)
	f.Add(valid[:len(valid)-1])

	f.Fuzz(func(t *testing.T, data []byte) {
		released := false
		messages, err := ParseBundle(data, func() { released = true })
		var again []byte
		for i := range messages {
			again, _ = appendBundled(again, &messages[i])
			messages[i].Release()
		}
		if released != (err == nil) || err == nil && !bytes.Equal(again, data) {
			t.Errorf("released is %t after %v, and %x is encoded as %x", released, err, data, again)
		}
	})
}
