package store

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/segment"
)

// Manifest says what the files of a snapshot are: everything that raft's log up to Index stands for.
// The files themselves travel beside it, as plain bytes of segments.
type Manifest struct {
	Index, Term uint64 // of the last entry
	// Next is the offset behind that entry, LogStart the log start.
	Next, LogStart kafkaproto.Offset
	Segments       []SnapshotSegment    // ascending; none when there is no record
	Epochs         []segment.EpochStart // leader epochs up to Term
	Producers      []byte               // producer state at Next, as the sidecar has it
	// Remote is the pointer at Index. If it is Tiered, Segments may begin after LogStart, at or before its end.
	Remote bucket.Pointer
}

// SnapshotSegment is one segment of a snapshot: Size bytes of whole batches in [Base, Next). The first may
// be empty.
type SnapshotSegment struct {
	Base, Next kafkaproto.Offset
	Size       int64
	// WrittenMs is the time of the last write, or 0 if it is unknown.
	WrittenMs int64
}

const (
	manifestVersion = 1
	tieredManifest  = 2 // the version of a manifest with a pointer
	datedManifest   = 2 // is added to either version if the segments have write times
	manifestHead    = 1 + 4*8
)

// Append encodes the manifest. All numbers are big-endian:
//
//	version u8 = 1 | index u64 | term u64 | next i64 | log start i64
//	segments u32 | (base i64 | next i64 | size i64)*
//	epochs u32 | (epoch i32 | start i64)*
//	length u32 | producer state
//
// Version 2 has the pointer after the log start. Versions 3 and 4 (feature level 13) are 1 and 2 with the time of the
// last write, an i64, after the size of each segment.
func (m *Manifest) Append(dst []byte) []byte {
	be := binary.BigEndian
	version := m.version()
	dst = be.AppendUint64(append(dst, version), m.Index)
	dst = be.AppendUint64(dst, m.Term)
	dst = be.AppendUint64(dst, uint64(m.Next))
	dst = be.AppendUint64(dst, uint64(m.LogStart))
	if m.Remote != (bucket.Pointer{}) {
		dst = m.Remote.Append(dst)
	}
	dst = be.AppendUint32(dst, uint32(len(m.Segments)))
	for _, s := range m.Segments {
		dst = be.AppendUint64(dst, uint64(s.Base))
		dst = be.AppendUint64(dst, uint64(s.Next))
		dst = be.AppendUint64(dst, uint64(s.Size))
		if version > datedManifest {
			dst = be.AppendUint64(dst, uint64(s.WrittenMs))
		}
	}
	dst = be.AppendUint32(dst, uint32(len(m.Epochs)))
	for _, e := range m.Epochs {
		dst = be.AppendUint32(dst, uint32(e.Epoch))
		dst = be.AppendUint64(dst, uint64(e.Start))
	}
	dst = be.AppendUint32(dst, uint32(len(m.Producers)))
	return append(dst, m.Producers...)
}

// version is the lowest one that can hold the manifest.
func (m *Manifest) version() byte {
	version := byte(manifestVersion)
	if m.Remote != (bucket.Pointer{}) {
		version = tieredManifest
	}
	if slices.ContainsFunc(m.Segments, func(s SnapshotSegment) bool { return s.WrittenMs != 0 }) {
		version += datedManifest
	}
	return version
}

// ParseManifest reads what Append wrote; Producers aliases b. Anything else is marked as corrupt.
func ParseManifest(b []byte) (*Manifest, error) {
	be := binary.BigEndian
	if len(b) < manifestHead || b[0] < manifestVersion || b[0] > tieredManifest+datedManifest {
		return nil, kafkaproto.Corruptf("%d bytes are not a valid snapshot manifest", len(b))
	}
	m := &Manifest{
		Index: be.Uint64(b[1:]), Term: be.Uint64(b[9:]),
		Next: kafkaproto.Offset(be.Uint64(b[17:])), LogStart: kafkaproto.Offset(be.Uint64(b[25:])),
	}
	version := b[0]
	if b = b[manifestHead:]; version == tieredManifest || version == tieredManifest+datedManifest {
		var err error
		if m.Remote, err = bucket.ParsePointer(b[:min(len(b), bucket.PointerSize)]); err != nil || m.Remote == (bucket.Pointer{}) {
			return nil, kafkaproto.Corruptf("snapshot manifest has no valid pointer")
		}
		b = b[bucket.PointerSize:]
	}
	// list takes the count of a list whose elements have size bytes: it proves that they are there.
	list := func(size int) (n int, ok bool) {
		if len(b) < 4 {
			return 0, false
		}
		count := uint64(be.Uint32(b))
		b = b[4:]
		return int(count), count*uint64(size) <= uint64(len(b))
	}
	entry := 24
	if version > datedManifest {
		entry += 8
	}
	n, ok := list(entry)
	for ; ok && n > 0; n, b = n-1, b[entry:] {
		s := SnapshotSegment{Base: kafkaproto.Offset(be.Uint64(b)),
			Next: kafkaproto.Offset(be.Uint64(b[8:])), Size: int64(be.Uint64(b[16:]))}
		if version > datedManifest {
			s.WrittenMs = int64(be.Uint64(b[24:]))
		}
		m.Segments = append(m.Segments, s)
	}
	if ok {
		n, ok = list(12)
	}
	for ; ok && n > 0; n, b = n-1, b[12:] {
		m.Epochs = append(m.Epochs, segment.EpochStart{Epoch: kafkaproto.LeaderEpoch(be.Uint32(b)),
			Start: kafkaproto.Offset(be.Uint64(b[4:]))})
	}
	if ok {
		n, ok = list(1)
	}
	if !ok || n != len(b) || version != m.version() {
		return nil, kafkaproto.Corruptf("snapshot manifest is truncated or has trailing bytes")
	}
	m.Producers = b
	return m, m.check()
}

// firstBase is the base offset of the first segment of the log that the snapshot creates.
func (m *Manifest) firstBase() kafkaproto.Offset {
	if len(m.Segments) == 0 {
		return m.Next
	}
	return m.Segments[0].Base
}

// localStart is where the segments begin if the records before them are in the bucket, and else 0.
func (m *Manifest) localStart() kafkaproto.Offset {
	if m.Remote.State != bucket.Tiered {
		return 0
	}
	return evictedTo(m.LogStart, m.firstBase())
}

// check refuses what no log gives.
func (m *Manifest) check() error {
	if m.Index == 0 || m.Index == math.MaxUint64 || m.Term > math.MaxInt32 || m.LogStart < 0 ||
		m.LogStart > m.Next {
		return kafkaproto.Corruptf("snapshot of entry %d, term %d, offsets %d to %d", m.Index, m.Term,
			m.LogStart, m.Next)
	}
	if first := m.firstBase(); m.Remote.End > m.Next || m.Remote.State == bucket.Tiered && first > max(m.LogStart, m.Remote.End) {
		return kafkaproto.Corruptf("snapshot of offsets %d to %d has segments from %d and objects up to %d", m.LogStart, m.Next, first, m.Remote.End)
	}
	at := kafkaproto.Offset(0)
	for _, s := range m.Segments {
		if s.Base < at || s.Next < s.Base || s.Next > m.Next || s.Next-s.Base > 1<<31 || s.Base >= m.Next ||
			(s.Size == 0) != (s.Next == s.Base) || s.Size < 0 || s.Size > segment.MaxSize {
			return kafkaproto.Corruptf("snapshot with a segment %+v after offset %d", s, at)
		}
		at = max(s.Next, s.Base+1)
	}
	epoch, start := kafkaproto.LeaderEpoch(-1), kafkaproto.Offset(0)
	for _, e := range m.Epochs {
		if e.Epoch <= epoch || uint64(e.Epoch) > m.Term || e.Start < start || e.Start > m.Next {
			return kafkaproto.Corruptf("snapshot with leader epoch %d at %d", e.Epoch, e.Start)
		}
		epoch, start = e.Epoch, e.Start
	}
	return nil
}

// Export is a snapshot that is being shipped. Until Close is called neither retention nor compaction
// takes anything from the log.
type Export struct {
	// Snapshot is what the MsgSnap to the follower must carry in the place of the one raft made, which
	// may be older. The leader's raft is content with any index from the one it asked for on.
	Snapshot raftdata.Snapshot
	Manifest Manifest

	l     *Log
	segs  []*segment.Segment
	skip  int64 // the uploaded bytes at the start of the first segment
	unpin func()

	check segment.Verifier
}

// Export gives everything that is committed, as files. raft.ErrSnapshotTemporarilyUnavailable: a
// configuration change waits to be applied.
func (l *Log) Export() (*Export, error) {
	if err := l.Offline(); err != nil {
		return nil, err
	}
	l.dirMu.Lock() // no file is on its way out
	defer l.dirMu.Unlock()
	if err := l.Offline(); err != nil {
		return nil, err
	}
	for range exportTries {
		e, err := l.export()
		if err != nil || e != nil {
			return e, err
		}
	}
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// exportTries is how often Export looks for a moment in which nothing is committed.
const exportTries = 100

// export tries once: nil when entries were committed meanwhile, so that the state of producers does not
// fit. The caller holds dirMu.
func (l *Log) export() (*Export, error) {
	if !l.raft.on.Load() {
		return nil, fmt.Errorf("export %s: it is in single-replica mode", l.tp)
	}
	snap, err := l.RaftStorage().snapshot()
	if err != nil {
		return nil, err
	}
	ref, err := ParseSnapshotRef(snap.Data)
	if err != nil {
		return nil, err
	}
	producers := l.producersAt(ref.Next)
	if producers == nil {
		return nil, nil
	}
	e := &Export{Snapshot: snap, l: l, Manifest: Manifest{
		Index: snap.Metadata.Index, Term: snap.Metadata.Term, Next: ref.Next, LogStart: ref.LogStart,
		Producers: producers,
	}}
	remote, _ := l.raft.view.Load().RemoteAt(e.Manifest.Index)
	e.Manifest.Remote = remote.Pointer
	from := max(ref.LogStart, min(l.shipFrom(remote.Pointer), l.mirrorShips(ref.Next)))
	if from > ref.LogStart && l.list.View().CompactedAfter(from) > 0 {
		from = ref.LogStart
	}
	for _, ep := range l.keptEpochs() {
		if uint64(ep.Epoch) <= e.Manifest.Term && ep.Start <= ref.Next {
			e.Manifest.Epochs = append(e.Manifest.Epochs, ep)
		}
	}
	// The segment with the log start goes along even if nothing is left in it: its name is where reading
	// begins.
	segs := l.list.Local()
	var written segments.WriteTimes
	if l.store.formatLevel() >= feature.Level13 {
		written = l.writeTimes()
	}
	for i, seg := range segs[max(segmentAt(segs, from), 0):] {
		s := SnapshotSegment{Base: seg.BaseOffset(), Next: seg.NextOffset(), Size: seg.Size()}
		s.WrittenMs = max(written.Of(s.Base), 0)
		if s.Base >= ref.Next || s.Size == 0 && i > 0 {
			continue
		}
		if s.Size == 0 {
			s.Next = s.Base
		}
		if s.Next > ref.Next {
			s.Next = ref.Next
			if s.Size, err = seg.Lookup(ref.Next); err != nil {
				return nil, l.readFailed(fmt.Errorf("export: %w", err))
			}
		}
		if from > ref.LogStart && from > s.Base {
			if from >= s.Next {
				continue
			}
			if e.skip, err = seg.Lookup(from); err != nil {
				return nil, l.readFailed(fmt.Errorf("export: %w", err))
			}
			s.Base, s.Size = from, s.Size-e.skip
		}
		e.Manifest.Segments, e.segs = append(e.Manifest.Segments, s), append(e.segs, seg)
	}
	if from > ref.LogStart && from >= l.FirstStored() && e.Manifest.firstBase() > from { // earlier compaction has left a gap there
		e.Manifest.Segments = slices.Insert(e.Manifest.Segments, 0, SnapshotSegment{Base: from, Next: from})
		e.segs = slices.Insert(e.segs, 0, nil)
	}
	e.unpin = l.list.Pin()
	return e, nil
}

// producersAt encodes the producer state as it was when the log ended at off; nil: more is committed.
func (l *Log) producersAt(off kafkaproto.Offset) []byte {
	l.mu.Lock()
	l.prod.Lock()
	state := l.cloneProducersLocked()
	l.prod.Unlock()
	l.mu.Unlock()
	if state.Committed() > off {
		return nil
	}
	state.Truncate(off)
	state.Commit(off)
	return state.Snapshot(off)
}

// ReadAt reads bytes of Manifest.Segments[i], as io.ReaderAt does. segment.ErrGone: the log was deleted,
// or another snapshot replaced it. Damage takes the log offline, as it does for Read: who is given the files would
// refuse them, again and again.
func (e *Export) ReadAt(i int, p []byte, pos int64) (int, error) {
	s := e.Manifest.Segments[i]
	if pos < 0 || pos > s.Size {
		return 0, fmt.Errorf("read snapshot of %s: position %d of %d", e.l.tp, pos, s.Size)
	}
	n := int(min(int64(len(p)), s.Size-pos))
	if n == 0 {
		return 0, nil
	}
	if i == 0 {
		pos += e.skip
	}
	p = p[:n]
	n = 0
	var err error
	e.l.store.priority.Read(int64(len(p)), func() {
		if err = e.check.Verify(e.segs[i], pos, pos+int64(len(p))); err == nil {
			n, err = e.segs[i].ReadAt(p, pos)
		}
	})
	if kafkaproto.IsCorrupt(err) {
		err = e.l.readFailed(err)
	}
	return n, err
}

// Close lets retention and compaction go on. It may be called again.
func (e *Export) Close() {
	if e.l != nil {
		e.unpin()
		e.l = nil
	}
}
