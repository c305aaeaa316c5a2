package unclean

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/overlay"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const lockFile = "LOCK"

// Directory is the locked data directory of a stopped broker.
type Directory struct {
	Survey *Survey

	fs         vfs.FS
	dir        string
	walDir     string    // see store.Options.LocateWAL
	lock       io.Closer // nil while the directory has no lock file, as a backup may not
	controller *quorum.Stopped
	removed    removedFiles
	settings   func() (*config.Static, error)
	image      *meta.Image
	names      map[kafkaproto.PartitionID]kafkaproto.TopicPartition // of the local partitions that the metadata knows, or identifyKept

	changing *store.Store // open while a plan is applied
}

// Open runs the log recovery of a normal start in memory, and then verifies every batch. It changes no file.
// It calls settings only if no file says which node the directory belongs to.
func Open(fsys vfs.FS, dir string, settings func() (*config.Static, error)) (*Directory, error) {
	d := &Directory{fs: fsys, dir: dir, settings: settings}
	var err error
	if _, missing := fsys.Stat(path.Join(dir, lockFile)); !errors.Is(missing, fs.ErrNotExist) {
		err = d.takeLock()
	}
	if err == nil {
		err = d.inspect()
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Directory) inspect() (err error) {
	d.removed = findRemoved(d.fs, d.dir)
	open := quorum.OpenStopped
	if d.removed.identity {
		open = quorum.OpenUnidentified
	}
	if d.controller, err = open(d.fs, d.dir); err != nil {
		return err
	}
	if d.walDir, err = (&store.Options{FS: d.fs, Dir: d.dir}).LocateWAL(); err != nil {
		return err
	}
	return d.inMemory(d.survey)
}

// inMemory is withStore without any change on disk.
func (d *Directory) inMemory(use func(*store.Store) error) error {
	inMemory := overlay.New(d.fs, d.dir, d.walDir)
	if err := d.removed.restoreForStore(inMemory, d.dir, feature.Newest()); err != nil {
		return err
	}
	return d.withStore(inMemory, use)
}

// Close releases the directory.
func (d *Directory) Close() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}

// IsLocked is false for a directory without a lock file, until the first change.
func (d *Directory) IsLocked() bool { return d.lock != nil }

func (d *Directory) takeLock() error {
	if d.lock != nil {
		return nil
	}
	lock, err := d.fs.Lock(path.Join(d.dir, lockFile))
	if err == nil {
		d.lock = lock
	}
	return err
}

// lockedFS is a file system in which the caller holds the lock of dir already.
type lockedFS struct {
	vfs.FS
	dir string
}

// Lock implements vfs.FS.
func (l lockedFS) Lock(name string) (io.Closer, error) {
	if name != path.Join(l.dir, lockFile) {
		return l.FS.Lock(name)
	}
	return io.NopCloser(nil), nil
}

// openStore recovers the logs. The next start still learns of a power loss before this one.
func (d *Directory) openStore(fsys vfs.FS) (*store.Store, error) {
	return store.Open(store.Options{FS: lockedFS{fsys, d.dir}, Dir: d.dir, Manual: true, KeepOutage: true, KeepWALDir: true})
}

// withStore runs a function on the recovered logs.
func (d *Directory) withStore(fsys vfs.FS, use func(*store.Store) error) error {
	s, err := d.openStore(fsys)
	if err != nil {
		return err
	}
	return d.withName(errors.Join(use(s), s.Close()))
}

func (d *Directory) survey(s *store.Store) error {
	c := d.controller
	level, err := s.RecordedLevel()
	if err != nil {
		return err
	}
	metadata, tp := quorum.MetadataPartition()
	if err := s.AttachKeptEntries(metadata, tp); err != nil {
		return err
	}
	var log salvage.Copy
	if d.image, log, err = c.Metadata(s); err != nil {
		return err
	}
	if d.removed.format && d.image.Version() > 0 { // Without metadata, the newest level keeps older releases out.
		level = d.image.FeatureLevel()
	}
	if c.Member && level < feature.Level5 {
		return fmt.Errorf("the directory is at feature level %d, and recovering a cluster needs level 5; use `sluice log survive` "+
			`(see "Recovery below level 5" in "sluice docs reference/changelog")`, level)
	}
	if d.removed.identity {
		if err := c.Identify(d.image, log.Replica, d.settings); err != nil {
			return err
		}
	}
	d.names = make(map[kafkaproto.PartitionID]kafkaproto.TopicPartition)
	for _, id := range s.Partitions() {
		if t := d.image.TopicByID(id.Topic); t != nil {
			d.names[id] = kafkaproto.TopicPartition{Topic: t.Name, Partition: id.Partition}
		}
	}
	if err := d.attachKeptEntries(s); err != nil {
		return err
	}
	d.Survey = &Survey{
		Version: surveyVersion, Cluster: c.Identity.ClusterID, Broker: c.Identity.NodeID, Directory: c.Identity.Directory,
		Member: c.Member, Retired: c.Retired(s, log), Level: level, JournalLost: s.JournalLost(),
		Copies: map[string]salvage.Copy{metadata.String(): log},
	}
	if err := d.surveyUnidentified(); err != nil {
		return err
	}
	if err := d.identifyKept(s); err != nil {
		return err
	}
	if err := d.surveyPartitions(s); err != nil {
		return err
	}
	err = d.weighEarlierMetadata(s)
	d.Survey.setImage(d.image)
	return err
}

// attachKeptEntries makes the records that are only in the write-ahead log count as a copy of their partition.
func (d *Directory) attachKeptEntries(s *store.Store) error {
	err := s.AttachKeptEntries(quorum.MetadataPartition())
	for id, tp := range d.names {
		err = errors.Join(err, s.AttachKeptEntries(id, tp))
	}
	return err
}

// weighEarlierMetadata lets a metadata log that was set aside stand for the broker if it is more complete than the one in use.
// That is so while a rejoining broker catches up.
func (d *Directory) weighEarlierMetadata(s *store.Store) error {
	id, _ := quorum.MetadataPartition()
	for _, other := range d.Survey.Others {
		if !d.Survey.Member || other.ID != id {
			continue
		}
		img, c, err := d.controller.MetadataIn(s, other.Directory)
		if err != nil {
			return err
		}
		if best := d.Survey.metadata(); img.ClusterID() == d.Survey.Cluster && compareCopies(c, best) > 0 && c.End > best.End {
			c.Term, c.KnownEnd = max(c.Term, best.Term), max(c.KnownEnd, best.KnownEnd)
			d.image, d.Survey.Copies[id.String()] = img, c
		}
	}
	return nil
}

func (d *Directory) surveyPartitions(s *store.Store) (err error) {
	metadata, _ := quorum.MetadataPartition()
	for _, id := range s.Partitions() {
		if id == metadata {
			continue
		}
		if d.Survey.Copies[id.String()], err = s.Inspect(id, nil); err != nil {
			return err
		}
	}
	if d.Survey.Others, err = s.InspectOthers(); err != nil {
		return err
	}

	// The journal still has the guessed start of a directory that an earlier run has set aside.
	for _, other := range d.Survey.Others {
		c := d.Survey.Copies[other.ID.String()]
		if c.Problem != "" && len(c.Runs) == 0 && other.GuessedStart > 0 && c.KnownStart == other.GuessedStart {
			c.KnownStart = other.KnownStart
			d.Survey.Copies[other.ID.String()] = c
		}
	}
	return nil
}
