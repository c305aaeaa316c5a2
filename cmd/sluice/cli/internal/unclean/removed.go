package unclean

import (
	"errors"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	formatFile   = "sluice.format"
	identityFile = "meta.properties"
)

// removedFiles says which files a data directory has lost of those that a start needs and that hold no records. They hardly
// ever change, so a cleaner of old files takes them first.
type removedFiles struct {
	format, identity bool
	// metadataID is the partition.metadata of the metadata log, whose topic id is a constant.
	metadataID bool
}

// findRemoved finds none in a directory that is not Sluice's.
func findRemoved(fsys vfs.FS, dir string) removedFiles {
	isMissing := func(name ...string) bool {
		_, err := fsys.Stat(path.Join(dir, path.Join(name...)))
		return errors.Is(err, fs.ErrNotExist)
	}

	r := removedFiles{format: (&store.Options{FS: fsys, Dir: dir}).FormatRemoved()}
	if !r.format && isMissing(formatFile) {
		return r
	}

	_, tp := quorum.MetadataPartition()
	log, _ := segment.List(fsys, path.Join(dir, tp.String())) // The survey reports a directory that it cannot read.
	r.identity = isMissing(identityFile)
	r.metadataID = len(log.Segments) > 0 && isMissing(tp.String(), segment.MetadataFile)
	return r
}

// restoreForStore writes the files that the store needs.
func (r removedFiles) restoreForStore(fsys vfs.FS, dir string, level feature.Level) error {
	if id, tp := quorum.MetadataPartition(); r.metadataID {
		if err := segment.WriteMetadata(fsys, path.Join(dir, tp.String()), id.Topic); err != nil {
			return err
		}
	}
	if !r.format {
		return nil
	}
	return (&store.Options{FS: fsys, Dir: dir}).RestoreFormat(level)
}

// surveyUnidentified reads the names of the real directory, because opening the store has removed the empty logs among them.
// The number of partitions decides where a key or a group belongs.
func (d *Directory) surveyUnidentified() error {
	entries, err := d.fs.ReadDir(d.dir)
	for _, e := range entries {
		topic, digits, _ := strings.CutLast(e.Name(), "-")
		number, invalid := strconv.ParseInt(digits, 10, 32)
		if topic == "" || invalid != nil || !e.IsDir() {
			continue
		}

		if _, err := d.fs.Stat(path.Join(d.dir, e.Name(), segment.MetadataFile)); errors.Is(err, fs.ErrNotExist) {
			if d.Survey.Unidentified == nil {
				d.Survey.Unidentified = make(map[string]int32)
			}
			d.Survey.Unidentified[topic] = max(d.Survey.Unidentified[topic], int32(number))
		}
	}
	return err
}

// Removed lists the files that RestoreFiles writes.
func (d *Directory) Removed() (names []string) {
	if d.removed.format {
		names = append(names, formatFile)
	}
	if d.removed.identity {
		names = append(names, identityFile)
	}
	if _, tp := quorum.MetadataPartition(); d.removed.metadataID {
		names = append(names, path.Join(tp.String(), segment.MetadataFile))
	}
	return names
}

// RestoreFiles writes the removed files again. It precedes the other changes of a plan.
func (d *Directory) RestoreFiles() error {
	if len(d.Removed()) == 0 {
		return nil
	}
	if err := d.takeLock(); err != nil {
		return err
	}

	if d.removed.identity {
		if err := d.controller.WriteIdentity(); err != nil {
			return err
		}
	}
	return d.removed.restoreForStore(d.fs, d.dir, d.Survey.Level)
}
