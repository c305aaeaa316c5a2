package wal

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/log/vfs"
)

// Unplaced returns the entries in dir that Replay could not write, because their segment is missing or too short. Adjacent
// entries are merged.
func Unplaced(fsys vfs.FS, dir string, locate Locator) ([]Entry, error) {
	sizes, patches := make(map[SegmentID]int64), make(map[SegmentID]patch)
	_, err := scan(fsys, dir, func(e Entry) error {
		size, known := sizes[e.Segment]
		if name, ok := locate(e.Segment); ok && !known {
			if info, err := fsys.Stat(name); err == nil && !info.IsDir() {
				size = info.Size()
			}
		}
		if sizes[e.Segment] = size; e.end() > size {
			patches[e.Segment] = patches[e.Segment].add(e)
		}
		return nil
	})
	var entries []Entry
	for _, id := range slices.SortedFunc(maps.Keys(patches), compareIDs) {
		entries = append(entries, patches[id]...)
	}
	return entries, err
}

// Place writes an entry to the named segment file, without syncing it. It returns false if the file is missing or too short.
func (e Entry) Place(fsys vfs.FS, name string) (bool, error) {
	p := patch{e}
	if fitting, _, err := p.fit(fsys, name); len(fitting) == 0 {
		return false, err
	}
	_, err := p.apply(fsys, name)
	return err == nil, err
}
