package store

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// remoteExt ends the name of an empty file that repeats the local start and the pointer. Without it, a log whose
// journal is lost would start at its first segment, and its objects would be deleted as expired. As with the start
// marker, the content is in the name because a rename is atomic and needs no free space.
const remoteExt = ".remote"

// remoteMarker is the content of a log's marker, or zero if there is none.
type remoteMarker struct {
	localStart kafkaproto.Offset
	pointer    bucket.Pointer
}

func (m remoteMarker) name() string {
	return fmt.Sprintf("%s.%x%s", segmentName(m.localStart), m.pointer.Append(nil), remoteExt)
}

// findRemoteMarker returns the marker among the names of a directory's files, and the names of older ones that a
// crash has left.
func findRemoteMarker(names []string) (m remoteMarker, older []string) {
	for _, name := range names {
		digits, rest, _ := strings.Cut(name, ".")
		raw, _ := hex.DecodeString(strings.TrimSuffix(rest, remoteExt))
		found := remoteMarker{}
		found.localStart, _ = sidecarEnd(digits, "")
		found.pointer, _ = bucket.ParsePointer(raw)
		if found.name() != name || found == (remoteMarker{}) {
			continue
		}
		if m != (remoteMarker{}) {
			if found.localStart < m.localStart || found.localStart == m.localStart && found.pointer.Manifest.Compare(m.pointer.Manifest) < 0 {
				found, m = m, found
			}
			older = append(older, m.name())
		}
		m = found
	}
	return m, older
}

// remoteRecord returns the committed pointer with the local start.
func (l *Log) remoteRecord() journal.Remote {
	if l.remote.committed.Load() == nil {
		return journal.Remote{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	g, commit := l.committedLocked()
	r, _ := l.remote.cursor.At(g, commit)
	return r
}

// markRemote brings the marker up to date. The caller holds dirMu.
func (l *Log) markRemote(r journal.Remote, sync bool) error {
	var to remoteMarker
	if r.Pointer.State != bucket.Off {
		to = remoteMarker{r.LocalStart, r.Pointer}
	}
	var err error
	switch fsys, from := l.store.fs, l.remote.marker; {
	case to == from || l.Offline() != nil:
	case to == remoteMarker{}:
		err = removeIfThere(fsys, path.Join(l.dir, from.name()))
	default:
		err = fsys.Rename(path.Join(l.dir, from.name()), path.Join(l.dir, to.name()))
		if errors.Is(err, fs.ErrNotExist) {
			var f vfs.File
			if f, err = vfs.Create(fsys, path.Join(l.dir, to.name())); err == nil {
				err = f.Close()
			}
		}
	}
	if err == nil {
		l.remote.marker = to
	}
	if err == nil && sync {
		err = l.store.fs.SyncDir(l.dir)
	}
	if err != nil {
		return fmt.Errorf("store the second copy of the pointer of %s: %w", l.tp, err)
	}
	return nil
}

// replaceRemoteMarker durably gives a directory that is being salvaged a marker that deletes no segment.
func (l *Log) replaceRemoteMarker(p bucket.Pointer) error {
	files, err := segment.List(l.store.fs, l.dir)
	if err != nil {
		return err
	}
	if err := l.takeRemoteMarker(files.Other); err != nil {
		return err
	}
	return l.markRemote(journal.Remote{Pointer: p}, true)
}

// takeRemoteMarker reads the marker among the names of the directory's files, and removes older ones.
func (l *Log) takeRemoteMarker(names []string) error {
	var older []string
	l.remote.marker, older = findRemoteMarker(names)
	for _, name := range older {
		if err := removeIfThere(l.store.fs, path.Join(l.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// record returns what a log without a journal may assume. The cleaner may have passed the end of a backup since the
// marker was written, so a backup counts as stale.
func (m remoteMarker) record() journal.Remote {
	if m.pointer.State == bucket.Backup {
		m.pointer.State = bucket.Stale
	}
	return journal.Remote{LocalStart: m.localStart, Pointer: m.pointer}
}

// dropEvicted reads the marker, and removes the segments that a crash left below the local start. They may have gaps
// between them, which a reader would skip.
func (r *logRecovery) dropEvicted() error {
	if err := r.l.takeRemoteMarker(r.others); err != nil {
		return err
	}
	if marker := r.l.remote.marker; r.o.lost && marker != (remoteMarker{}) {
		r.g = r.g.Clone()
		r.g.Remote = marker.record()
		r.g.Remote.Index = math.MaxUint64 // newer than any entry that is left of the journal
	}
	for len(r.bases) > 1 && r.bases[1] <= r.g.Remote.LocalStart {
		if err := r.removeSegment(r.bases[0], "", gate.Recorded("the local start of a tiered log")); err != nil {
			return err
		}
		r.bases, r.changed = r.bases[1:], true
	}
	return nil
}

// startOf returns the log start, given the one that the journal shows. It is the first segment's base offset if that
// is higher, unless the bucket has the records before it.
func startOf(journaled, firstBase kafkaproto.Offset, p bucket.Pointer) kafkaproto.Offset {
	if p.State == bucket.Tiered && p.End >= firstBase {
		return max(journaled, min(p.Start, firstBase))
	}
	return max(journaled, firstBase)
}

// withEvictedEpochs puts the stored epochs of the records that are only in the bucket before those of the batches.
func withEvictedEpochs(stored, scanned []segment.EpochStart, firstBase kafkaproto.Offset) (out []segment.EpochStart) {
	for _, e := range stored {
		if e.Start < firstBase && (len(scanned) == 0 || e.Epoch <= scanned[0].Epoch) {
			out = append(out, e)
		}
	}
	if n := len(out); n > 0 && len(scanned) > 0 && out[n-1].Epoch == scanned[0].Epoch {
		scanned = scanned[1:]
	}
	return append(out, scanned...)
}

// evictedTo is the local start of a journal.Snap.
func evictedTo(start, firstBase kafkaproto.Offset) kafkaproto.Offset {
	if firstBase > start {
		return firstBase
	}
	return 0
}
