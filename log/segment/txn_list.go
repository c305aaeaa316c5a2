package segment

import (
	"errors"
	"io/fs"
	"math"
	"slices"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/vfs"
)

// txnsPerBlock is 512, and less for the small blocks of tests.
func txnsPerBlock(s *Segment) int { return int(max(512*s.block/blockSize, 2)) }

// txnList is a segment's aborted transactions in the order of their markers. A segment can hold millions, so all but
// the latest are only in .txnindex. The slices are only appended to, so a copy can be read without a lock.
type txnList struct {
	blocks []txnBlock
	recent []index.Txn // after the blocks
}

// txnBlock describes consecutive entries of .txnindex, so that a reader can skip them, or verify them alone.
type txnBlock struct {
	end index.Count // of the file up to the last entry
	// The lowest FirstOffset, and the highest LastOffset and LastStable.
	first, last, stable kafkaproto.Offset
}

func describeTxns(txns []index.Txn, end index.Count) txnBlock {
	b := txnBlock{end: end, first: math.MaxInt64, last: txns[len(txns)-1].LastOffset}
	for _, a := range txns {
		b.first = min(b.first, a.FirstOffset)
		b.stable = max(b.stable, a.LastStable)
	}
	return b
}

// before counts the entries before a block.
func (t txnList) before(block int) index.Count { return lastOr(t.blocks[:block], txnBlock{}).end }

func (t txnList) stored() index.Count { return t.before(len(t.blocks)) }

func (t txnList) len() int { return int(t.stored().N) + len(t.recent) }

// lastMarker is -1 for an empty list.
func (t txnList) lastMarker() kafkaproto.Offset {
	if n := len(t.recent); n > 0 {
		return t.recent[n-1].LastOffset
	}
	return lastOr(t.blocks, txnBlock{last: -1}).last
}

// blockOf returns the first block with a marker at or after off.
func (t txnList) blockOf(off kafkaproto.Offset) int {
	return sort.Search(len(t.blocks), func(i int) bool { return t.blocks[i].last >= off })
}

// spillDue holds at powers of two, so that the attempts on a full disk take linear time.
func (t txnList) spillDue(s *Segment) bool {
	n := len(t.recent)
	return n >= txnsPerBlock(s) && n&(n-1) == 0
}

// spill moves the recent entries to the file. No summary counts them before the next flush, so recovery ignores them.
// If the write fails they stay in memory, and that flush reports the error. The caller holds flush.
func (t *txnList) spill(s *Segment) {
	if _, err := t.write(indexFile{s: s, ext: extTxn}); err != nil {
		return
	}

	var encoded [index.TxnSize]byte
	end := t.stored()
	for txns := range slices.Chunk(t.recent, txnsPerBlock(s)) {
		for _, a := range txns {
			end = index.Count{N: end.N + 1, CRC: index.CRC(end.CRC, a.Encode(encoded[:0]))}
		}
		t.blocks = append(t.blocks, describeTxns(txns, end))
	}
	t.recent = nil
}

// write brings .txnindex up to the whole list. Blocks that the file has lost stay lost: they fail their CRC, like any
// other corruption, and their reader has the list rebuilt.
func (t txnList) write(to indexFile) (index.Count, error) {
	if written := int(to.have.N) - int(t.stored().N); written > 0 && written <= len(t.recent) {
		count, err := writeEntries(to, t.recent[written:], index.Txn.Encode)
		if !errors.Is(err, errIndex) {
			return count, err
		}
	}

	to.have = t.stored()
	to.allowHole = true
	return writeEntries(to, t.recent, index.Txn.Encode)
}

// truncate drops the entries with markers at or after next. After an error, earlier ones are missing too.
func (t *txnList) truncate(s *Segment, next kafkaproto.Offset) (err error) {
	if i := t.blockOf(next); i < len(t.blocks) {
		t.recent, err = t.readBlock(s, i)
		t.blocks = t.blocks[:i:i]
	}
	t.recent = slices.Clip(t.recent[:markersBefore(t.recent, next)])
	return err
}

func markersBefore(txns []index.Txn, off kafkaproto.Offset) int {
	return sort.Search(len(txns), func(i int) bool { return txns[i].LastOffset >= off })
}

// between implements aborted.List.Between.
func (t txnList) between(s *Segment, from, to kafkaproto.Offset) (found []index.Txn, complete bool, err error) {
	collect := func(txns []index.Txn) {
		for i := markersBefore(txns, from); i < len(txns) && !complete; i++ {
			if txns[i].FirstOffset < to {
				found = append(found, txns[i])
			}
			complete = txns[i].LastStable >= to
		}
	}

	for i := t.blockOf(from); i < len(t.blocks) && !complete; i++ {
		if b := t.blocks[i]; b.first >= to {
			complete = b.stable >= to
			continue
		}
		txns, err := t.readBlock(s, i)
		if err != nil {
			return nil, false, err
		}
		collect(txns)
	}
	collect(t.recent)
	return found, complete, nil
}

func (t txnList) readBlock(s *Segment, i int) ([]index.Txn, error) {
	want := t.blocks[i].end
	f, err := openTxns(s, want)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only

	txns, end, err := readTxns(f, t.before(i), want.N)
	if err == nil && end != want {
		return nil, txnMismatch(f, end, want)
	}
	return txns, err
}

// loadTxns verifies the entries that count vouches for. With keepRecent, those after the last full block stay in memory.
func loadTxns(s *Segment, count index.Count, keepRecent bool) (txnList, error) {
	if count.N == 0 {
		return txnList{}, nil
	}
	f, err := openTxns(s, count)
	if err != nil {
		return txnList{}, err
	}
	defer func() { _ = f.Close() }() // read-only

	var t txnList
	var end index.Count
	for end.N < count.N {
		var txns []index.Txn
		if txns, end, err = readTxns(f, end, min(count.N, end.N+uint32(txnsPerBlock(s)))); err != nil {
			return txnList{}, err
		}
		if keepRecent && len(txns) < txnsPerBlock(s) {
			t.recent = txns
		} else {
			t.blocks = append(t.blocks, describeTxns(txns, end))
		}
	}
	if end != count {
		return txnList{}, txnMismatch(f, end, count)
	}
	return t, nil
}

// openTxns treats a missing or short file as corrupt, because the batches of one segment cannot rebuild it.
func openTxns(s *Segment, want index.Count) (vfs.File, error) {
	f, err := s.openFile(extTxn)
	if errors.Is(err, fs.ErrNotExist) {
		err = kafkaproto.MarkCorrupt(err)
	}
	if err != nil {
		return nil, err
	}

	size, err := f.Size()
	if err == nil && size < int64(want.N)*index.TxnSize {
		err = kafkaproto.Corruptf("%s: %d entries expected, %d bytes found", f.Name(), want.N, size)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// readTxns returns the entries that follow start, up to the nth of the file, and the count after them.
func readTxns(f vfs.File, start index.Count, n uint32) ([]index.Txn, index.Count, error) {
	b := make([]byte, (n-start.N)*index.TxnSize)
	if err := readFull(f, b, int64(start.N)*index.TxnSize); err != nil {
		return nil, index.Count{}, err
	}
	txns, err := index.ParseTxns(b)
	return txns, index.Count{N: n, CRC: index.CRC(start.CRC, b)}, err
}

func txnMismatch(f vfs.File, got, want index.Count) error {
	return kafkaproto.Corruptf("%s: CRC of %d entries is %08x, not %08x", f.Name(), want.N, got.CRC, want.CRC)
}
