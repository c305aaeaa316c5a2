package convert

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// These names are described in log/FORMAT.md.
	lockFile   = "LOCK"
	formatFile = "sluice.format"
	journalDir = "journal"

	// Kafka's metadata log has the same name as Sluice's, so an import renames it twice.
	kafkaMetadata      = "__cluster_metadata-0"
	kafkaMetadataAside = kafkaMetadata + ".kafka"    // its topics are not registered yet
	kafkaMetadataDone  = kafkaMetadata + ".imported" // it must not be applied again

	// During a conversion the format file has one of these names. No release opens a directory that has partitions
	// and no format file, so renaming the file commits the conversion.
	importingFormat = formatFile + ".import"
	repairingFormat = formatFile + ".repair"
)

// Conversion converts the logs of a Kafka data directory in place. Only Run changes the directory. After a crash, a
// new Conversion completes the work.
type Conversion struct {
	// Metadata is the path of Kafka's metadata log, or "" if there is none.
	Metadata string
	// Repair reports that the logs were converted earlier without registering their topics. A broker may have used the
	// directory since.
	Repair bool

	o        store.Options
	resumed  bool
	lock     io.Closer
	names    map[string]bool           // the entries of the directory at the start
	verified map[string]store.Verified // by path
}

// New inspects a directory. o needs FS and Dir. The caller must close the result.
func New(o store.Options) (*Conversion, error) {
	c := &Conversion{o: o, names: make(map[string]bool)}
	c.o.Cleaner.Enabled = false
	if err := c.inspect(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// AwaitsRepair reports whether a data directory has imported logs whose topics are not registered yet.
func AwaitsRepair(fsys vfs.FS, dir string) bool {
	_, aside := fsys.Stat(path.Join(dir, kafkaMetadataAside))
	_, done := fsys.Stat(path.Join(dir, kafkaMetadataDone))
	return aside == nil && errors.Is(done, fs.ErrNotExist)
}

func (c *Conversion) path(name string) string { return path.Join(c.o.Dir, name) }

func (c *Conversion) inspect() error {
	if strings.Contains(c.o.Dir, ",") {
		return errors.New("the path of a data directory must not contain a comma")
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
		return fmt.Errorf("it has files of Sluice but no %s: if a broker has used it, run `sluice recover` on it; "+
			"otherwise import a new copy", formatFile)
	}
	return nil
}

// checkStopped rejects a directory whose newest records may be in the write-ahead log only.
func (c *Conversion) checkStopped() error {
	text, err := vfs.ReadFile(c.o.FS, c.path(formatFile), 1<<10)
	if err != nil {
		return err
	}
	var level feature.Level
	if _, err := fmt.Sscanf(string(text), "version: %d", &level); err != nil || level < feature.Base || level > feature.Newest() {
		return fmt.Errorf("%s has %q, which this release does not support", formatFile, text)
	}
	if level < feature.Level5 {
		return nil
	}
	if state, err := journal.Read(c.o.FS, c.path(journalDir)); err != nil || !state.Clean {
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
func (c *Conversion) Logs() ([]store.Imported, error) {
	entries, err := c.o.FS.ReadDir(c.o.Dir)
	if err != nil {
		return nil, err
	}
	var logs []store.Imported
	partitionName := regexp.MustCompile(`^(.+)-(0|[1-9]\d{0,8})$`)
	for _, e := range entries {
		parts := partitionName.FindStringSubmatch(e.Name())
		if parts == nil || !e.IsDir() || e.Name() == kafkaMetadata {
			continue
		}
		number, _ := strconv.Atoi(parts[2]) // at most nine digits
		tp := kafkaproto.TopicPartition{Topic: parts[1], Partition: int32(number)}
		id, err := segment.ReadMetadata(c.o.FS, c.path(e.Name()))
		if err != nil {
			return nil, fmt.Errorf("%q has no topic id (Kafka 2.8 and later write it): %w", e.Name(), err)
		}
		logs = append(logs, store.Imported{ID: kafkaproto.PartitionID{Topic: id, Partition: tp.Partition}, TP: tp})
	}
	if len(logs) == 0 {
		return nil, errors.New("it holds no partitions")
	}
	return logs, nil
}

// Verify checks that a log is intact and sets its Start, End and Bytes. The first call reads every batch of all logs.
func (c *Conversion) Verify(l *store.Imported) error {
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
	if c.verified == nil {
		all, err := store.Verify(c.o.FS, c.o.Dir)
		if err != nil {
			return err
		}
		c.verified = make(map[string]store.Verified)
		for _, v := range all {
			c.verified[v.Dir] = v
		}
	}
	v, found := c.verified[dir]
	if !found {
		return fmt.Errorf("cannot verify %s: remove the segment files from the top level of the directory", l.TP)
	}
	if len(v.Problems) > 0 {
		return kafkaproto.Corruptf("%s", v.Problems[0])
	}
	l.Start, l.End, l.Bytes = v.Start, v.End, v.Bytes
	return nil
}

// Run converts verified logs, raising their log start offsets to Start and their leader epochs to Epoch. It calls
// register with the open store to write the metadata. In a repair, register must be idempotent.
func (c *Conversion) Run(logs []store.Imported, register func(*store.Store) error) error {
	pending := importingFormat
	if c.Repair {
		pending = repairingFormat
	}
	o := c.o
	o.KeepWALDir = true
	o.FS = conversionFS{FS: c.o.FS, format: c.path(formatFile), pending: c.path(pending)}
	if err := c.begin(o.FS); err != nil {
		return err
	}
	s, err := store.Open(o)
	if err != nil {
		return err
	}
	if err = s.AdoptImported(logs); err == nil {
		err = register(s)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	if !c.names[kafkaMetadataDone] {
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
	return vfs.WriteFileAtomic(fsys, c.path(formatFile), fmt.Appendf(nil, "version: %d\n", store.FormatVersion))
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
