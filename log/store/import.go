package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
)

// kafkaMetadata is Kafka's own metadata log, which we cannot read; ours has the same name.
const kafkaMetadata = "__cluster_metadata-0"

// Imported is one log of an imported directory.
type Imported struct {
	ID         kafkaproto.PartitionID
	TP         kafkaproto.TopicPartition
	Start, End kafkaproto.Offset
	Bytes      int64
	// Epoch is Kafka's last leader epoch, which can be above that of the last batch.
	Epoch kafkaproto.LeaderEpoch
}

// Import verifies and converts the logs of a Kafka data directory without registering their topics. If a log is corrupt,
// it changes nothing and the error lists all such logs. Package convert does a complete, crash-safe import.
func Import(o Options) ([]Imported, error) {
	o = o.withDefaults()
	if err := checkOneDir(o.Dir); err != nil {
		return nil, err
	}
	if err := checkForeign(o); err != nil {
		return nil, fmt.Errorf("import %s: %w", o.Dir, err)
	}
	if err := writeFormat(o.FS, o.Dir); err != nil {
		return nil, fmt.Errorf("import %s: %w", o.Dir, err)
	}
	out, err := importLogs(o)
	if err != nil {
		undo := errors.Join(removeIfThere(o.FS, path.Join(o.Dir, formatFile)),
			o.FS.RemoveAll(path.Join(o.Dir, journalDir)), o.FS.SyncDir(o.Dir))
		return nil, errors.Join(fmt.Errorf("import %s: %w", o.Dir, err), undo)
	}
	return out, nil
}

// checkForeign rejects a Sluice directory and logs that are corrupt or have no topic id. It then sets Kafka's
// metadata log aside.
func checkForeign(o Options) error {
	for _, name := range []string{formatFile, journalDir} {
		if _, err := o.FS.Stat(path.Join(o.Dir, name)); err == nil {
			return fmt.Errorf("%s exists: this is already a Sluice data directory", name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	entries, err := o.FS.ReadDir(o.Dir)
	if err != nil {
		return err
	}
	var errs []error
	logs := 0
	for _, e := range entries {
		tp, gone, ok := partitionDir(e.Name())
		if !ok || gone || !e.IsDir() || e.Name() == kafkaMetadata {
			continue
		}
		logs++
		if _, err := segment.ReadMetadata(o.FS, path.Join(o.Dir, e.Name())); err != nil {
			errs = append(errs, fmt.Errorf("%s has no topic id (Kafka 2.8 and later write it): %w",
				tp, err))
		}
	}
	if logs == 0 {
		return errors.New("it holds no partitions")
	}
	verified, err := Verify(o.FS, o.Dir)
	for _, v := range verified {
		if len(v.Problems) > 0 && path.Base(v.Dir) != kafkaMetadata {
			errs = append(errs, kafkaproto.Corruptf("%s", v.Problems[0]))
		}
	}
	if err := errors.Join(append(errs, err)...); err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == kafkaMetadata }) {
		from := path.Join(o.Dir, kafkaMetadata)
		if err := o.FS.Rename(from, from+".kafka"); err != nil {
			return err
		}
	}
	return o.FS.SyncDir(o.Dir)
}

func importLogs(o Options) ([]Imported, error) {
	o.Cleaner.Enabled, o.importing = false, true
	s, err := Open(o)
	if err != nil {
		return nil, err
	}
	var out []Imported
	var errs []error
	for _, l := range s.Logs() {
		err := l.Offline()
		for _, seg := range l.list.Local() {
			if err == nil {
				err = seg.Verify(func(int) error { return nil })
			}
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		out = append(out, Imported{ID: l.id, TP: l.tp, Start: l.StartOffset(), End: l.EndOffset(),
			Bytes: l.Size()})
	}
	errs = append(errs, s.Close())
	return out, errors.Join(errs...)
}

// AdoptImported journals the log start offsets and leader epochs that Kafka keeps outside of its segments. Recovery has
// made each log the snapshot of a new Raft log. The values take effect at the next Open, so no segment is deleted here.
func (s *Store) AdoptImported(logs []Imported) error {
	open := make(map[kafkaproto.PartitionID]*Log)
	for _, l := range s.Logs() {
		open[l.id] = l
	}
	var records []journal.Record
	for _, in := range logs {
		l := open[in.ID]
		if l != nil && l.Offline() != nil {
			return l.Offline()
		}
		g, known := s.journal.Group(in.ID)
		if l == nil || !known || l.EndOffset() != in.End || g.Window.FirstOffset != in.End {
			return fmt.Errorf("%s has changed since Kafka wrote it", in.TP)
		}
		w, hard := g.Window, g.HardState
		hard.Term = max(hard.Term, uint64(max(in.Epoch, 0)))
		snap := journal.Snap{Index: w.FirstIndex - 1, Term: w.Term, NextOffset: in.End, LogStart: max(w.LogStart, in.Start)}
		for _, body := range []journal.Body{snap, hard, g.Synced} {
			records = append(records, journal.Record{Group: in.ID, Body: body})
		}
	}
	return s.journalCommit(records)
}
