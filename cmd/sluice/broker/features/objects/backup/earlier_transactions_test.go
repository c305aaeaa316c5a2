package backup

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
)

// modelTxn is a decided transaction.
type modelTxn struct {
	producer      kafkaproto.ProducerID
	first, marker kafkaproto.Offset
	committed     bool
}

// txnModel uploads a log of overlapping transactions, with one record or marker at each offset.
type txnModel struct {
	leaderModel
	txns    []*modelTxn
	owners  []*modelTxn // by offset
	removed map[kafkaproto.Offset]bool
}

func newTxnModel(t *testing.T, seed uint64) *txnModel {
	l := &txnModel{removed: make(map[kafkaproto.Offset]bool)}
	l.leaderModel = leaderModel{t: t, rng: rand.New(rand.NewPCG(seed, 1)), store: new(remotetest.Bucket)}
	l.records = make(map[bucket.Name][]kafkaproto.Offset)
	l.head = bucket.Manifest{Partition: bucket.Partition{Topic: orders}, Name: bucket.Name{Term: 1}}
	l.head.State = []bucket.State{bucket.Tiered, bucket.Backup}[seed%2]

	open := make(map[kafkaproto.ProducerID]*modelTxn)
	for offset := range kafkaproto.Offset(400) {
		producer := kafkaproto.ProducerID(1 + l.rng.IntN(3))
		txn := open[producer]
		if txn == nil {
			txn = &modelTxn{producer: producer, first: offset, marker: 1 << 20, committed: l.rng.IntN(3) > 0}
			open[producer] = txn
			l.txns = append(l.txns, txn)
		} else if l.rng.IntN(2) == 0 {
			txn.marker = offset
			delete(open, producer)
		}
		l.owners = append(l.owners, txn)
	}
	return l
}

func (l *txnModel) batchAt(offset kafkaproto.Offset) batch.Batch {
	txn := l.owners[offset]
	if offset == txn.marker {
		kind := batch.Abort
		if txn.committed {
			kind = batch.Commit
		}
		marker := batch.Control(kind, 0, txn.producer, 0, 0)
		marker.SetBaseOffset(offset)
		return marker
	}

	builder := batch.NewBuilder(batch.BuilderOptions{BaseOffset: offset, Producer: &batch.Producer{ID: txn.producer}, Transactional: true})
	builder.Add(batch.Record{Value: []byte("v")})
	b, err := builder.Build()
	l.must(err)
	return b
}

// upload writes the offsets from base to the end.
func (l *txnModel) upload(base kafkaproto.Offset) bucket.Object {
	m := &l.head
	var offsets []kafkaproto.Offset
	for offset := base; offset < m.End; offset++ {
		if !l.removed[offset] {
			offsets = append(offsets, offset)
		}
	}

	in := remote.Input{Base: base, Next: m.End, FirstWrittenMs: m.WrittenMs}
	in.Scan = func(visit func(batch.Batch) error) error {
		for _, offset := range offsets {
			if err := visit(l.batchAt(offset)); err != nil {
				return err
			}
		}
		return nil
	}
	for _, txn := range l.txns {
		if !txn.committed && !l.removed[txn.marker] {
			in.Aborted = append(in.Aborted, segment.AbortedTxn{ProducerID: txn.producer, FirstOffset: txn.first, LastOffset: txn.marker})
		}
	}

	m.Name.Counter++
	o, err := remote.PutObject(l.t.Context(), l.store, m.Partition, m.Name, in)
	l.must(err)
	l.records[o.Name] = offsets
	return o
}

// compact removes whole transactions with their markers, as the cleaner of a stale backup can.
func (l *txnModel) compact() {
	for _, txn := range l.txns {
		if txn.marker >= l.head.End || l.rng.IntN(3) > 0 {
			continue
		}
		for offset := txn.first; offset <= txn.marker; offset++ {
			l.removed[offset] = l.removed[offset] || l.owners[offset] == txn
		}
	}
}

// step publishes a manifest. The last one splits no transaction, because a restore aborts those.
func (l *txnModel) step(last bool) {
	m := &l.head
	m.WrittenMs++
	m.Objects = slices.Clone(m.Objects)
	from := m.End
	m.End += kafkaproto.Offset(2 + l.rng.IntN(6))

	switch kind := l.rng.IntN(5); {
	case kind == 0 && m.State == bucket.Backup: // a renewal, after retention and compaction
		m.LogStart += kafkaproto.Offset(l.rng.Int64N(int64(m.End - m.LogStart)))
		l.compact()
		m.Objects = []bucket.Object{l.upload(m.LogStart)}
	case kind == 1: // a trim of records that are not uploaded
		m.LogStart = from + 1
		m.Objects = []bucket.Object{l.upload(m.LogStart)}
	case kind == 2: // a trim
		m.LogStart += kafkaproto.Offset(l.rng.Int64N(int64(from-m.LogStart) + 1))
		m.Objects = append(m.Objects[endingAfter(m.Objects, m.LogStart):], l.upload(from))
	default:
		m.Objects = append(m.Objects, l.upload(from))
	}

	m.Crossing = nil
	for _, txn := range l.txns {
		if txn.first < m.End && txn.marker >= m.End {
			m.Crossing = append(m.Crossing, bucket.Crossing{Producer: txn.producer, First: txn.first, Committed: txn.committed, Whole: last})
		}
	}
	m.Name.Counter++
	_, err := remote.PutManifest(l.t.Context(), l.store, m)
	l.must(err)
	l.manifests = append(l.manifests, *m)
}

// readCommitted returns the records that a consumer gets, if the markers alone decide. The seed ends the crossing transactions.
func (l *txnModel) readCommitted(m *bucket.Manifest) (visible []kafkaproto.Offset) {
	open := make(map[kafkaproto.ProducerID][]kafkaproto.Offset)
	end := func(producer kafkaproto.ProducerID, committed bool) {
		if committed {
			visible = append(visible, open[producer]...)
		}
		delete(open, producer)
	}

	for _, o := range m.Objects {
		l.must(remote.ScanObject(l.t.Context(), l.store, m.Partition, o, func(b batch.Batch) error {
			switch {
			case b.IsControl():
				marker, err := b.Marker()
				l.must(err)
				end(b.ProducerID(), marker.Kind == batch.Commit)
			case b.IsTransactional():
				open[b.ProducerID()] = append(open[b.ProducerID()], b.BaseOffset())
			case b.Count() > 0:
				visible = append(visible, b.BaseOffset())
			}
			return b.VerifyCRC()
		}))
	}

	for _, c := range m.Crossing {
		end(c.Producer, c.Committed)
	}
	if len(open) > 0 {
		l.t.Errorf("these transactions never end: %v", open)
	}
	return slices.DeleteFunc(visible, func(offset kafkaproto.Offset) bool { return offset < m.LogStart })
}

// The list calls a backup intact exactly if its restore brings back each of its committed records, and it does so while
// the backup's manifest exists. No restore shows an aborted record, or leaves a transaction open.
func TestListAndRestoreAgreeOnOverlappingTransactions(t *testing.T) {
	for seed := range uint64(600) {
		synctest.Test(t, func(t *testing.T) {
			l := newTxnModel(t, seed)
			for left := 1 + l.rng.IntN(8); left >= 0; left-- {
				l.step(left == 0)
			}
			chosen, oldest := l.rng.IntN(len(l.manifests)), l.rng.IntN(len(l.manifests))
			stated := l.manifests[chosen]
			held := l.recordsOf(stated.Objects)
			l.sweep(l.manifests[oldest])

			s := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{l.store}}}
			h := holding{upload: upload{manifest: stated.Name, start: stated.LogStart, end: stated.End}, timeMs: stated.WrittenMs, stated: true}
			remains, err := s.readRemains(t.Context(), topicsPrefix)
			l.must(err)
			visible := l.readCommitted(l.restoredManifest(s, h))

			lacks := slices.ContainsFunc(held, func(offset kafkaproto.Offset) bool {
				txn := l.owners[offset]
				return offset >= stated.LogStart && txn.committed && offset != txn.marker && !slices.Contains(visible, offset)
			})
			if intact := remains[l.head.Partition].has(h); (intact && lacks) || (!intact && oldest <= chosen) {
				t.Errorf("intact is %t; the backup held %v from %d, and consumers get %v", intact, held, stated.LogStart, visible)
			}
			if at := slices.IndexFunc(visible, func(offset kafkaproto.Offset) bool { return !l.owners[offset].committed }); at >= 0 {
				t.Errorf("consumers get the aborted record %d", visible[at])
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		})
	}
}
