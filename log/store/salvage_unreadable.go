package store

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/log/segment"
)

// keptSuffix follows the name of a segment on the complete copy of its readable beginning.
const keptSuffix = ".kept"

// keepPrefix is moveTailTo for a tail that is unreadable and so cannot be copied. The whole file moves to rest, and a copy
// of its first size bytes takes its place. After a crash between the two renames, listFinished does the second.
func (s *Store) keepPrefix(rest *restDir, name string, size int64) error {
	if err := s.copyBytes(name, 0, size, name+keptSuffix); err != nil {
		return err
	}
	if err := s.moveTo(rest, name); err != nil {
		return err
	}
	if err := s.fs.Rename(name+keptSuffix, name); err != nil {
		return err
	}
	return s.fs.SyncDir(path.Dir(name))
}

// listFinished lists the directory of a log after completing an interrupted keepPrefix.
func (r *logRecovery) listFinished() (segment.Files, error) {
	fsys, dir := r.l.store.fs, r.l.dir
	files, err := segment.List(fsys, dir)
	at := slices.IndexFunc(files.Other, func(name string) bool { return strings.HasSuffix(name, ".log"+keptSuffix) })
	if err != nil || at < 0 || !slices.Contains(files.Other, damagedFile) {
		return files, err
	}
	name := path.Join(dir, strings.TrimSuffix(files.Other[at], keptSuffix))
	if _, err := fsys.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		return files, err
	}
	if err := fsys.Rename(name+keptSuffix, name); err != nil {
		return files, err
	}
	r.changed = true
	return segment.List(fsys, dir)
}
