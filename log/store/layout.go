package store

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// The names of what stands in a data directory beside the partitions' directories.
const (
	lockFile     = "LOCK"
	formatFile   = wal.FormatFile
	journalDir   = "journal"
	deleteSuffix = "-delete"
	maxNameBytes = 255
)

// FormatVersion is the version of a newly created data directory. RaiseFormat raises it to the finalized
// feature level. A version above the newest feature level is rejected.
const FormatVersion = 1

// checkOneDir refuses Kafka's list of directories (ruling 1).
func checkOneDir(dir string) error {
	if dir == "" {
		return errors.New("no data directory is given")
	}
	if strings.Contains(dir, ",") {
		return errors.New("log.dirs holds a list; a broker keeps one data directory: " +
			"combine the disks with RAID or LVM, or run one broker per disk")
	}
	return nil
}

// partitionDir reads a directory's name as topic-partition. gone: the topic was deleted and the
// directory waits for removal.
func partitionDir(name string) (tp kafkaproto.TopicPartition, gone, ok bool) {
	if strings.HasSuffix(name, deleteSuffix) {
		return tp, true, isMovedAway(name, deleteSuffix)
	}
	topic, digits, _ := strings.CutLast(name, "-")
	n, err := strconv.ParseInt(digits, 10, 32)
	if topic == "" || err != nil || n < 0 || strconv.FormatInt(n, 10) != digits {
		return tp, false, false
	}
	return kafkaproto.TopicPartition{Topic: topic, Partition: int32(n)}, false, true
}

// isMovedAway tells whether a name is one that deletedDir gives, with this suffix.
func isMovedAway(name, suffix string) bool {
	dot := strings.LastIndexByte(name, '.')
	return dot > 0 && len(name)-dot == 1+32+len(suffix) && strings.HasSuffix(name, suffix)
}

// deletedDir is the name a deleted log's directory gets: topic-partition.<32 hex>-delete, the topic
// cut where the name would become too long, as Kafka does.
func deletedDir(random io.Reader, dir string, tp kafkaproto.TopicPartition) (string, error) {
	var id [16]byte
	if _, err := io.ReadFull(random, id[:]); err != nil {
		return "", fmt.Errorf("generate directory name: %w", err)
	}
	tail := fmt.Sprintf("-%d.%s%s", tp.Partition, hex.EncodeToString(id[:]), deleteSuffix)
	topic := tp.Topic[:min(len(tp.Topic), maxNameBytes-len(tail))]
	return path.Join(dir, topic+tail), nil
}

// checkFormat reads the data directory's own version. It is written into an empty directory; one
// with partitions and without it is somebody else's (ruling 7).
func checkFormat(fsys vfs.FS, dir string, hasPartitions bool) error {
	_, err := readFormat(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		if hasPartitions && formatRemoved(fsys, dir) {
			return fmt.Errorf("files were removed from this Sluice data directory, among them %s: stop whatever deletes files there, "+
				"such as a cleaner of old files, and run `sluice recover %s`", formatFile, dir)
		}
		if hasPartitions {
			return fmt.Errorf("%s holds partitions but no %s: if Kafka wrote it, "+
				"run `sluice log import` on a copy of it first", dir, formatFile)
		}
		return writeFormat(fsys, dir)
	}
	return err
}

// formatRemoved recognizes a directory that has Sluice's journal, but no format file. That of an unfinished import has a
// suffix (package convert).
func formatRemoved(fsys vfs.FS, dir string) bool {
	isMissing := func(name string) bool {
		_, err := fsys.Stat(path.Join(dir, name))
		return errors.Is(err, fs.ErrNotExist)
	}
	return isMissing(formatFile) && isMissing(formatFile+".import") && isMissing(formatFile+".repair") &&
		journal.Exists(fsys, path.Join(dir, journalDir))
}

// FormatRemoved reports whether Dir is a data directory of Sluice that has lost its format file. It needs FS.
func (o *Options) FormatRemoved() bool { return formatRemoved(o.FS, o.Dir) }

// RestoreFormat writes a removed format file again. The caller holds the directory's lock. It needs FS.
func (o *Options) RestoreFormat(level feature.Level) error {
	if !o.FormatRemoved() {
		return nil
	}
	return writeFencedFormat(o.FS, o.Dir, level, false)
}

func readFormat(fsys vfs.FS, dir string) (feature.Level, error) {
	level, _, err := readFencedFormat(fsys, dir)
	return level, err
}

// readFencedFormat also reports whether the file has wal.Fence.
func readFencedFormat(fsys vfs.FS, dir string) (feature.Level, bool, error) {
	b, err := vfs.ReadFile(fsys, path.Join(dir, formatFile), 1<<10)
	if err != nil {
		return 0, false, err
	}
	text, fenced := strings.CutSuffix(strings.TrimSpace(string(b)), "\n"+wal.Fence)
	v, err := strconv.Atoi(strings.TrimPrefix(text, "version: "))
	switch {
	case err != nil || v < 1:
		return 0, false, fmt.Errorf("%s contains %q, which is not a format version", formatFile, text)
	case v > int(feature.Newest()):
		return 0, false, fmt.Errorf("%s was written by a newer release (format %d, this release supports "+
			"%d): run that release or a later one", dir, v, feature.Newest())
	}
	return feature.Level(v), fenced, nil
}

// RaiseFormat durably records a finalized feature level as the version of the data directory, so that
// releases below that level reject the directory. It never lowers the version.
func (s *Store) RaiseFormat(level feature.Level) error {
	current, fenced, err := readFencedFormat(s.fs, s.o.Dir)
	if err != nil || current >= level {
		return err
	}
	if err := writeFencedFormat(s.fs, s.o.Dir, level, fenced); err != nil {
		return err
	}
	s.format.Store(int32(level))
	for _, l := range s.Logs() {
		if l.StartOffset() > 0 {
			s.janitor.epochs(l) // writes the start marker
		}
	}
	return nil
}

func (s *Store) formatLevel() feature.Level { return feature.Level(s.format.Load()) }

func writeFormat(fsys vfs.FS, dir string) error {
	return writeFencedFormat(fsys, dir, FormatVersion, false)
}

func writeFencedFormat(fsys vfs.FS, dir string, level feature.Level, fenced bool) error {
	text := fmt.Appendf(nil, "version: %d\n", level)
	if fenced {
		text = append(text, wal.Fence+"\n"...)
	}
	return vfs.WriteFileAtomic(fsys, path.Join(dir, formatFile), text)
}

// unsynced is a file system whose per-file syncs do nothing, for writes that one SyncFS, or
// nothing at all, makes durable afterwards.
type unsynced struct{ vfs.FS }

type unsyncedFile struct{ vfs.File }

func (u unsynced) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (unsynced) SyncDir(string) error { return nil }

func (unsyncedFile) Sync() error { return nil }

// syncFile makes the bytes of a closed file durable.
func syncFile(fsys vfs.FS, name string) error {
	f, err := vfs.Open(fsys, name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// removeIfThere removes a file that holds no records and may be missing.
func removeIfThere(fsys vfs.FS, name string) error { return gate.RemoveDerived(fsys, name) }

// inParallel calls fn for 0..n-1 on a few goroutines and waits for all of them; one after the other where a
// run must repeat itself.
func (s *Store) inParallel(n int, fn func(i int)) {
	workers := min(n, 16*runtime.GOMAXPROCS(0))
	if workers <= 1 || s.o.knobs.manual {
		for i := range n {
			fn(i)
		}
		return
	}
	var wg sync.WaitGroup
	next := make(chan int)
	for range workers {
		wg.Go(func() {
			for i := range next {
				fn(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	wg.Wait()
}
