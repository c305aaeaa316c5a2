package store

import (
	"errors"
	"fmt"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/segment"
)

// Seed is the first content of a replica that a restore creates. Equal seeds give equal logs, so the replicas of a
// partition can be seeded independently.
type Seed struct {
	// Replica is this replica's id. The Raft group starts with the ids from 1 to Voters.
	Replica, Voters uint64
	Term            uint64
	// Manifest is the partition in the bucket, and CRC its checksum. With the state Off the log starts empty at its end.
	// A tiered one must have passed remote.AbortSplit.
	Manifest *bucket.Manifest
	CRC      uint32
	// Scan visits the batches of an object. It is not called for the state Tiered, whose objects stay in the bucket.
	Scan func(o bucket.Object, visit func(batch.Batch) error) error
}

// Seed installs a seed as the snapshot of the first Raft entry, so that an empty replica cannot win an election against
// it. The log must not be in use. A call can be repeated after a failure or a crash, and does nothing after a success.
func (l *Log) Seed(seed Seed) error {
	if err := l.Offline(); err != nil {
		return err
	}
	if l.Seeded(seed) {
		return nil
	}
	var conf journal.ConfState
	for id := range seed.Voters {
		conf.Voters = append(conf.Voters, id+1)
	}
	installed := l.store.RaftTerm(l.id) >= seed.Term
	if !installed && l.EndOffset() > 0 {
		return fmt.Errorf("seed %s: the log already has offsets up to %d", l.tp, l.EndOffset())
	}
	if err := errors.Join(l.SetReplica(seed.Replica), l.StartReplica(conf)); err != nil {
		return err
	}
	if !installed {
		if err := l.installSeed(&seed, conf); err != nil {
			return fmt.Errorf("seed %s: %w", l.tp, err)
		}
	}
	if seed.Voters == 1 {
		return l.StopReplica()
	}
	return nil
}

// Seeded reports whether a seed with this term and these voters is installed.
func (l *Log) Seeded(seed Seed) bool {
	return l.Offline() == nil && l.store.RaftTerm(l.id) >= seed.Term && l.Replicated() == (seed.Voters > 1)
}

func (l *Log) installSeed(seed *Seed, conf journal.ConfState) (err error) {
	from := seed.Manifest
	m := &Manifest{Index: 1, Term: seed.Term, LogStart: from.End, Next: from.End}
	if from.State != bucket.Off {
		m.LogStart = from.LogStart
		m.Next += kafkaproto.Offset(len(from.Crossing))
		for _, e := range from.Epochs {
			m.Epochs = append(m.Epochs, segment.EpochStart{Epoch: e.Epoch, Start: e.Start})
		}
	}
	m.Epochs = append(m.Epochs, segment.EpochStart{Epoch: kafkaproto.LeaderEpoch(seed.Term), Start: from.End})
	producers := producer.New(producer.Options{})
	producers.Commit(m.Next)
	m.Producers = producers.Snapshot(m.Next)
	staging, err := l.Stage(m)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, staging.Discard()) }()
	if from.State != bucket.Off {
		m.Remote = from.Pointer(seed.CRC) // not before Stage, whose check of it needs the segments
		w := seedWriter{Staging: staging, limit: int64(l.config.Load().SegmentBytes)}
		if err := w.write(seed); err != nil {
			return err
		}
	}
	if err := m.check(); err != nil {
		return err
	}
	if err := staging.Finish(); err != nil {
		return err
	}
	_, err = l.InstallSnapshot(raftdata.Snapshot{Metadata: raftdata.SnapshotMetadata{Index: m.Index, Term: m.Term, ConfState: conf}}, staging)
	return err
}

// seedWriter stages batches, and adds their segments to the snapshot's manifest.
type seedWriter struct {
	*Staging
	limit   int64 // of a segment's size
	pending []byte
	epoch   kafkaproto.LeaderEpoch // of the last batch
}

// write stages the local part of a seed. It ends with the markers of the transactions that cross the manifest's end:
// without them, read_committed consumers would stop there or receive aborted records.
func (w *seedWriter) write(seed *Seed) error {
	from := seed.Manifest
	if from.State != bucket.Tiered && len(from.Objects) > 0 {
		if err := w.download(seed); err != nil {
			return err
		}
	}
	for n, txn := range from.Crossing {
		kind := batch.Abort
		if txn.Committed && txn.Whole {
			kind = batch.Commit
		}
		marker := batch.Control(kind, 0, txn.Producer, txn.Epoch, from.WrittenMs)
		marker.SetBaseOffset(from.End + kafkaproto.Offset(n))
		marker.SetLeaderEpoch(kafkaproto.LeaderEpoch(seed.Term))
		if err := w.add(marker); err != nil {
			return err
		}
	}
	return w.flush()
}

func (w *seedWriter) download(seed *Seed) error {
	from := seed.Manifest
	if err := w.space.add(w.m.Remote.Bytes); err != nil {
		return err
	}
	w.roll(min(from.Objects[0].Base, from.LogStart))
	for _, o := range from.Objects {
		if err := seed.Scan(o, w.add); err != nil {
			return err
		}
	}
	if w.last().Next >= from.End {
		return nil
	}
	filler := batch.Filler(from.End-1, 0) // compaction has emptied the last offsets (S10)
	filler.SetLeaderEpoch(max(w.epoch, from.EpochBefore(from.End)))
	return w.add(filler)
}

func (w *seedWriter) last() *SnapshotSegment { return &w.m.Segments[len(w.m.Segments)-1] }

func (w *seedWriter) roll(base kafkaproto.Offset) {
	w.m.Segments, w.sizes = append(w.m.Segments, SnapshotSegment{Base: base, Next: base}), append(w.sizes, 0)
}

func (w *seedWriter) add(b batch.Batch) error {
	const flushBytes = 1 << 20
	full := len(w.m.Segments) == 0
	if !full {
		s := w.last()
		full = s.Size > 0 && s.Size+int64(len(b)) > w.limit || b.NextOffset()-s.Base > math.MaxInt32
	}
	if full || len(w.pending) >= flushBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if full {
		w.roll(b.BaseOffset())
	}
	s := w.last()
	s.Next, s.Size = b.NextOffset(), s.Size+int64(len(b))
	w.pending, w.epoch = append(w.pending, b...), b.LeaderEpoch()
	return nil
}

func (w *seedWriter) flush() error {
	if len(w.pending) == 0 {
		return nil
	}
	err := w.Write(len(w.m.Segments)-1, w.pending)
	w.pending = w.pending[:0]
	return err
}
