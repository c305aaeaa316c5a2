package cleaner

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
)

// TestUnreadableMarker: a control batch that says nothing is kept and ends no transaction; with it a
// log can be cleaned and opened.
func TestUnreadableMarker(t *testing.T) {
	marker := batch.Control(batch.Commit, 1, 7, 0, 1)
	p := &pass{c: &Cleaner{}, keys: newOffsetMap(1000, 10), last: -1, end: 10}
	p.limited = func(horizon int64, has bool) (int64, bool) { return horizon, has }
	p.txns.begin(func(_, _ kafkaproto.Offset) ([]segment.AbortedTxn, error) { return nil, nil })
	bad := append(marker[:batch.HeaderSize], 12, 0, 0, 0, 2, 9, 1, 0)
	binary.BigEndian.PutUint32(bad[8:], uint32(len(bad)-12))
	binary.BigEndian.PutUint32(bad[17:], crc32.Checksum(bad[21:], crc32.MakeTable(crc32.Castagnoli)))
	if full, err := p.mapBatch(bad); full || err != nil {
		t.Fatal(full, err)
	}
	if err := p.filter(bad); err != nil || !bytes.Equal(p.buf, bad) || p.unread != 1 {
		t.Fatalf("kept %d bytes of %d, %d unread: %v", len(p.buf), len(bad), p.unread, err)
	}
	bad[len(bad)-1]++ // damage: not a client's doing
	if err := p.filter(bad); !kafkaproto.IsCorrupt(err) {
		t.Fatal(err)
	}
}

func FuzzCleanerCheckpoint(f *testing.F) {
	f.Add("0\n1\norders 3 17\n")
	f.Add("0\n2\na 0 1\nb 1 2")
	f.Add("1\n0\n")
	f.Fuzz(func(t *testing.T, text string) {
		out := make(map[kafkaproto.TopicPartition]kafkaproto.Offset)
		if err := parseOffsets(text, out); err != nil && !kafkaproto.IsCorrupt(err) {
			t.Fatal(err)
		}
		for tp, off := range out {
			if tp.Partition < 0 || off < 0 {
				t.Fatal(tp, off)
			}
		}
	})
}
