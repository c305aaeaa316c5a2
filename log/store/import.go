package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// Kafka's metadata log has the same name as Sluice's, so an import renames it twice.
	kafkaMetadata      = "__cluster_metadata-0"
	kafkaMetadataAside = kafkaMetadata + ".kafka"    // its topics are not registered yet
	kafkaMetadataDone  = kafkaMetadata + ".imported" // it must not be applied again

	// During a conversion the format file has one of these names. No release opens a directory that has partitions
	// and no format file, so renaming the file commits the conversion.
	importingFormat = formatFile + ".import"
	repairingFormat = formatFile + ".repair"
)

// Imported is one log of an imported directory.
type Imported struct {
	ID         kafkaproto.PartitionID
	TP         kafkaproto.TopicPartition
	Start, End kafkaproto.Offset
	Bytes      int64
	// Epoch is Kafka's last leader epoch, which can be above that of the last batch.
	Epoch kafkaproto.LeaderEpoch
}

// Conversion converts the logs of a Kafka data directory in place. Only Run changes the directory. After a crash, a
// new Conversion completes the work.
type Conversion struct {
	// Metadata is the path of Kafka's metadata log, or "" if there is none.
	Metadata string
	// Repair reports that the logs were converted earlier without registering their topics. A broker may have used the
	// directory since.
	Repair bool

	o       Options
	resumed bool
	lock    io.Closer
	names   map[string]bool // the entries of the directory at the start
}

// NewConversion inspects a directory. The caller must close the result.
func NewConversion(o Options) (*Conversion, error) {
	c := &Conversion{o: o.withDefaults(), names: make(map[string]bool)}
	c.o.Cleaner.Enabled = false
	if err := c.inspect(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Conversion) path(name string) string { return path.Join(c.o.Dir, name) }

func (c *Conversion) inspect() error {
	if err := checkOneDir(c.o.Dir); err != nil {
		return err
	}
	if _, err := c.o.FS.Stat(c.path(lockFile)); err == nil {
		if c.lock, err = c.o.FS.Lock(c.path(lockFile)); err != nil {
			return err
		}
	}
	entries, err := c.o.FS.ReadDir(c.o.Dir)
	if err != nil {
		return err
	}
	has := c.names
	for _, e := range entries {
		has[e.Name()] = true
	}
	c.Repair, c.resumed = has[formatFile] || has[repairingFormat], has[importingFormat] || has[repairingFormat]
	for _, name := range []string{kafkaMetadata, kafkaMetadataAside, kafkaMetadataDone} {
		if has[name] {
			c.Metadata = c.path(name)
		}
	}
	switch {
	case has[formatFile] && (!has[kafkaMetadataAside] || has[kafkaMetadataDone] || c.resumed):
		return errors.New("it is a Sluice data directory already and needs no repair")
	case has[formatFile]:
		return c.checkStopped()
	case !c.resumed && (has[journalDir] || has[kafkaMetadataDone] || has[kafkaMetadata] && has[kafkaMetadataAside]):
		return fmt.Errorf("it has files of Sluice but no %s: restore that file, or import a new copy", formatFile)
	}
	return nil
}

// checkStopped rejects a directory whose newest records may be in the write-ahead log only.
func (c *Conversion) checkStopped() error {
	level, err := readFormat(c.o.FS, c.o.Dir)
	if err != nil || level < feature.Level5 {
		return err
	}
	if state := readJournal(c.o.FS, c.o.Dir); state == nil || !state.Clean {
		return errors.New("the broker did not shut down cleanly: start and stop it first")
	}
	return nil
}

// Close releases the directory.
func (c *Conversion) Close() error {
	if c.lock == nil {
		return nil
	}
	return c.lock.Close()
}

// Logs lists the partition directories except the metadata log, with only ID and TP set.
func (c *Conversion) Logs() ([]Imported, error) {
	entries, err := c.o.FS.ReadDir(c.o.Dir)
	if err != nil {
		return nil, err
	}
	var logs []Imported
	for _, e := range entries {
		tp, gone, ok := partitionDir(e.Name())
		if !ok || gone || !e.IsDir() || e.Name() == kafkaMetadata {
			continue
		}
		id, err := segment.ReadMetadata(c.o.FS, c.path(e.Name()))
		if err != nil {
			return nil, fmt.Errorf("%q has no topic id (Kafka 2.8 and later write it): %w", e.Name(), err)
		}
		logs = append(logs, Imported{ID: kafkaproto.PartitionID{Topic: id, Partition: tp.Partition}, TP: tp})
	}
	if len(logs) == 0 {
		return nil, errors.New("it holds no partitions")
	}
	return logs, nil
}

// Verify reads every batch of a log and sets its Start, End and Bytes.
func (c *Conversion) Verify(l *Imported) error {
	dir := c.path(l.TP.String())
	files, err := segment.List(c.o.FS, dir)
	if err != nil {
		return err
	}
	if len(files.Suffixed[".swap"]) > 0 {
		return fmt.Errorf("%s has an unfinished compaction", l.TP)
	}
	for _, name := range files.Orphans {
		if base, ok := segment.IsIndex(name); ok && !c.resumed && !c.Repair {
			return kafkaproto.Corruptf("%s has an index of segment %d, but not the segment", l.TP, base)
		}
	}
	v := verifyLog(c.o.FS, dir, files, nil)
	if len(v.Problems) > 0 {
		return kafkaproto.Corruptf("%s", v.Problems[0])
	}
	l.Start, l.End, l.Bytes = v.Start, v.End, v.Bytes
	return nil
}

// Run converts verified logs, raising their log start offsets to Start and their leader epochs to Epoch. It calls
// register with the open store to write the metadata. In a repair, register must be idempotent. If register is nil, the
// directory needs a repair before a broker serves the logs.
func (c *Conversion) Run(logs []Imported, register func(*Store) error) error {
	pending := importingFormat
	if c.Repair {
		pending = repairingFormat
	}
	o := c.o
	o.FS = conversionFS{FS: c.o.FS, format: c.path(formatFile), pending: c.path(pending)}
	if err := c.begin(o.FS); err != nil {
		return err
	}
	s, err := Open(o)
	if err != nil {
		return err
	}
	if err = s.adoptImported(logs); err == nil && register != nil {
		err = register(s)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	if register != nil && !c.names[kafkaMetadataDone] {
		if err := c.rename(kafkaMetadataAside, kafkaMetadataDone); err != nil {
			return err
		}
	}
	return c.rename(pending, formatFile)
}

// rename is a barrier: earlier changes of the directory, also those of a killed process, are durable before it.
func (c *Conversion) rename(from, to string) error {
	if err := c.o.FS.SyncDir(c.o.Dir); err != nil {
		return err
	}
	if err := c.o.FS.Rename(c.path(from), c.path(to)); err != nil {
		return err
	}
	return c.o.FS.SyncDir(c.o.Dir)
}

// begin locks the directory and makes it unusable for brokers.
func (c *Conversion) begin(fsys vfs.FS) (err error) {
	if c.lock == nil {
		if _, err := c.o.FS.Stat(c.path(lockFile)); err == nil {
			return errors.New("another process has used the directory since it was verified")
		}
		if c.lock, err = c.o.FS.Lock(c.path(lockFile)); err != nil {
			return err
		}
	}
	switch {
	case c.Repair && c.resumed:
		return fsys.SyncDir(c.o.Dir)
	case c.Repair:
		return c.rename(formatFile, repairingFormat)
	case c.Metadata == c.path(kafkaMetadata):
		err = c.rename(kafkaMetadata, kafkaMetadataAside)
	case c.resumed: // No broker has run, so the import starts over.
		err = errors.Join(fsys.RemoveAll(c.path(journalDir)), fsys.RemoveAll(c.path(kafkaMetadata)))
	}
	if err != nil {
		return err
	}
	return writeFormat(fsys, c.o.Dir)
}

// adoptImported journals the log start offsets and leader epochs that Kafka keeps outside of its segments. Recovery has
// made each log the snapshot of a new Raft log. The values take effect at the next Open, so no segment is deleted here.
func (s *Store) adoptImported(logs []Imported) error {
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

// conversionFS lets a Store open a directory that a Conversion has locked and whose format file has its pending name.
type conversionFS struct {
	vfs.FS
	format, pending string
}

func (f conversionFS) actual(name string) string {
	if suffix, ok := strings.CutPrefix(name, f.format); ok {
		return f.pending + suffix
	}
	return name
}

// OpenFile implements vfs.FS.
func (f conversionFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return f.FS.OpenFile(f.actual(name), flag, perm)
}

// Rename implements vfs.FS.
func (f conversionFS) Rename(from, to string) error { return f.FS.Rename(f.actual(from), f.actual(to)) }

// Lock implements vfs.FS.
func (conversionFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// Import verifies and converts the logs of a Kafka data directory without registering their topics. If a log is corrupt,
// it changes nothing and the error lists all such logs.
func Import(o Options) (logs []Imported, err error) {
	c, err := NewConversion(o)
	if err == nil {
		logs, err = c.convertLogs()
		err = errors.Join(err, c.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("import %s: %w", o.Dir, err)
	}
	return logs, nil
}

func (c *Conversion) convertLogs() ([]Imported, error) {
	if c.Repair || c.names[kafkaMetadataDone] {
		return nil, errors.New("its logs are converted already")
	}
	logs, err := c.Logs()
	for i := range logs {
		err = errors.Join(err, c.Verify(&logs[i]))
	}
	if err != nil {
		return nil, err
	}
	return logs, c.Run(logs, nil)
}
