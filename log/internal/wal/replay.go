package wal

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/sluicelog/sluice/log/vfs"
)

// replayBuffer is how many bytes Replay collects before it writes them.
const replayBuffer = 16 << 20

// Locator returns the path of a segment file, or false if its partition is gone.
type Locator func(SegmentID) (name string, ok bool)

// patch is the entries of one segment in ascending order, with adjacent ones merged.
type patch []Entry

func (e Entry) end() int64 { return e.Position + int64(len(e.Data)) }

func (p patch) add(e Entry) patch {
	if n := len(p); n > 0 && p[n-1].end() == e.Position {
		p[n-1].Data = append(p[n-1].Data, e.Data...)
		return p
	}
	e.Data = slices.Clone(e.Data)
	return append(p, e)
}

// fit returns the entries that apply to the named file, and its state with them. It stops before an entry that would
// leave a hole: the file then stays short, and recovery sees that records are missing. Without the file it returns nil.
func (p patch) fit(fsys vfs.FS, name string) (patch, patchedInfo, error) {
	info, err := fsys.Stat(name)
	if err != nil || info.IsDir() {
		return nil, patchedInfo{}, unlessMissing(err)
	}
	size := info.Size()
	for i, e := range p {
		if e.Position > size {
			return p[:i], patchedInfo{info, size}, nil
		}
		size = max(size, e.end())
	}
	return p, patchedInfo{info, size}, nil
}

// apply writes even bytes that appear to be there. After a failed sync they may exist in the page cache alone.
// It reports whether it stopped at a hole.
//
// Retention takes a file's modification time for that of its last append, so a file that had all the entries keeps it.
// The time of a shorter file precedes the missing appends, and would let them expire early.
func (p patch) apply(fsys vfs.FS, name string) (hole bool, err error) {
	fitting, patched, err := p.fit(fsys, name)
	hole = fitting != nil && len(fitting) < len(p)
	if len(fitting) == 0 {
		return hole, err
	}
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return hole, err
	}
	var unreadable error
	for _, e := range fitting {
		if _, err = f.WriteAt(e.Data, e.Position); vfs.IsUnreadable(err) {
			unreadable, err = err, e.writeAround(f)
		}
		if err != nil {
			break
		}
	}
	if before := patched.FileInfo; before.Size() == patched.size && !hole && !before.ModTime().IsZero() {
		_ = vfs.SetModTime(f, before.ModTime()) // A failure only delays a deletion.
	}
	return hole, cmp.Or(errors.Join(err, f.Close()), unreadable)
}

// writeAround writes an entry block by block, and skips the blocks that are unreadable and so cannot be changed in part.
func (e Entry) writeAround(f vfs.File) error {
	for pos := e.Position; pos < e.end(); {
		next := min(wholeBlocks(pos+1), e.end())
		if _, err := f.WriteAt(e.Data[pos-e.Position:next-e.Position], pos); err != nil && !vfs.IsUnreadable(err) {
			return err
		}
		pos = next
	}
	return nil
}

// split returns the entries up to their last block boundary, and the rest. A write that ends within a block makes the kernel read it first.
func (p patch) split() (whole, rest patch) {
	n := len(p) - 1
	last := p[n]
	keep := last.end()&^(blockSize-1) - last.Position
	if keep <= 0 {
		return p[:n], patch(nil).add(last)
	}
	p[n].Data = last.Data[:keep]
	if last.Position, last.Data = last.Position+keep, last.Data[keep:]; len(last.Data) > 0 {
		rest = rest.add(last)
	}
	return p, rest
}

// Replay writes the entries in dir to the segment files that still exist. The caller then syncs those files and
// calls Remove, before it changes any of them. each calls its function for 0 to n-1, and may do so in parallel.
func Replay(fsys vfs.FS, dir string, locate Locator, each func(n int, do func(i int))) (Report, error) {
	patches, buffered := make(map[SegmentID]patch), 0
	var incomplete, unreadable []SegmentID
	flush := func(all bool) error {
		ids := slices.SortedFunc(maps.Keys(patches), compareIDs)
		rests, holes, errs := make([]patch, len(ids)), make([]bool, len(ids)), make([]error, len(ids))
		each(len(ids), func(i int) {
			p := patches[ids[i]]
			if !all {
				p, rests[i] = p.split()
			}
			if len(p) == 0 {
				return
			}
			if name, ok := locate(ids[i]); ok {
				holes[i], errs[i] = p.apply(fsys, name)
			}
		})
		clear(patches)
		buffered = 0
		for i, id := range ids {
			if vfs.IsUnreadable(errs[i]) {
				unreadable = append(unreadable, id)
			} else if errs[i] != nil {
				return errs[i]
			}
			if holes[i] {
				incomplete = append(incomplete, id)
			}
			if rests[i] != nil {
				patches[id] = rests[i]
			}
		}
		return nil
	}
	report, err := scan(fsys, dir, func(e Entry) error {
		patches[e.Segment] = patches[e.Segment].add(e)
		if buffered += len(e.Data); buffered < replayBuffer {
			return nil
		}
		return flush(false)
	})
	if err == nil {
		err = flush(true)
	}
	report.Incomplete, report.Unreadable = incomplete, unreadable
	return report, err
}

// Overlay returns a view of fsys for reading, in which segment files look as they would after Replay. It holds the
// entries in memory and writes nothing.
func Overlay(fsys vfs.FS, dir string, locate Locator) (vfs.FS, error) {
	patches := make(map[SegmentID]patch)
	_, err := scan(fsys, dir, func(e Entry) error {
		patches[e.Segment] = patches[e.Segment].add(e)
		return nil
	})
	if err != nil {
		return nil, err
	}
	o := overlay{FS: fsys, files: make(map[string]patchedFile)}
	for id, p := range patches {
		name, ok := locate(id)
		if !ok {
			continue
		}
		p, info, err := p.fit(fsys, name)
		if err != nil {
			return nil, err
		}
		if len(p) > 0 {
			o.files[path.Clean(name)] = patchedFile{patch: p, size: info.size}
		}
	}
	return o, nil
}

type overlay struct {
	vfs.FS
	files map[string]patchedFile
}

func (o overlay) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := o.FS.OpenFile(name, flag, perm)
	if patched, ok := o.files[path.Clean(name)]; ok && err == nil {
		patched.File = f
		return patched, nil
	}
	return f, err
}

func (o overlay) Stat(name string) (fs.FileInfo, error) {
	info, err := o.FS.Stat(name)
	if patched, ok := o.files[path.Clean(name)]; ok && err == nil {
		return patchedInfo{info, patched.size}, nil
	}
	return info, err
}

type patchedInfo struct {
	fs.FileInfo
	size int64
}

func (i patchedInfo) Size() int64 { return i.size }

type patchedFile struct {
	vfs.File
	patch patch
	size  int64
}

func (f patchedFile) Size() (int64, error) { return f.size, nil }

func (f patchedFile) ReadAt(b []byte, pos int64) (int, error) {
	n := max(0, min(int64(len(b)), f.size-pos))
	if _, err := f.File.ReadAt(b[:n], pos); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	for _, e := range f.patch {
		if from := max(pos, e.Position); from < min(pos+n, e.end()) {
			copy(b[from-pos:n], e.Data[from-e.Position:])
		}
	}
	if n < int64(len(b)) {
		return int(n), io.EOF
	}
	return int(n), nil
}
