package indexer

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// keyedSource has only the method that noting and adding hashes use.
type keyedSource struct{ Source }

func (keyedSource) Fields() []keyindex.Field { return []keyindex.Field{keyindex.Key} }

func TestTableHoldsUncommittedHashesUntilTruncation(t *testing.T) {
	l := (&Indexer{o: Options{Memory: 1 << 20}}).NewLog(keyedSource{})
	g := &growingKeys{seg: new(segment.Segment), keys: newKeysOf(l.Fields(), nil)}
	write := func(offset kafkaproto.Offset, pos int64, key string) (end int64) {
		builder := batch.NewBuilder(batch.BuilderOptions{})
		builder.Add(batch.Record{Timestamp: 1, Key: []byte(key)})
		b, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		b.SetBaseOffset(offset)
		l.Appended(g.seg, b, pos)
		return pos + int64(len(b))
	}

	committed := write(0, 0, "kept")
	write(1, committed, "cut")
	g.addNoted(l, 1)
	if g.noted == nil || g.pos != committed {
		t.Fatalf("the table ends at %d, want %d, and holds uncommitted hashes: %t", g.pos, committed, g.noted != nil)
	}

	l.Truncated()
	end := write(1, committed, "a longer key")
	g.addNoted(l, 2)
	if g.pos != end {
		t.Errorf("the table ends at %d, and the batch that replaced the truncated one at %d", g.pos, end)
	}
}
