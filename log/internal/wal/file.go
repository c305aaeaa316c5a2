package wal

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/sluicelog/sluice/log/vfs"
)

// zeroChunk is the size of one background write. A commit may queue behind it on the device.
const zeroChunk = 256 << 10

// file is one of the two files. Log.mu guards the active file, and Log.maintenance the other one.
type file struct {
	vfs.File
	header
	size     int64     // bytes allocated and synced
	end      int64     // position of the next frame
	saved    int64     // by compression
	staleEnd int64     // end of the frames left from the previous use
	full     bool      // a frame did not fit, or the next one probably will not
	broken   bool      // a write failed
	since    time.Time // when it became active

	zeroed *atomic.Int64 // counts the zeros of both files; nil until it is prepared

	limit    int64 // up to which commits may extend it; 0 unless this use has met a bulk load
	limitFor int   // the number of segments that limit is meant for

	segments map[SegmentID]Segment // those with live entries; Log.mu guards changes
	stale    map[SegmentID]Segment // those of the previous use

	lastCommit int64 // its bytes without compression
}

// used is where the next frame would begin without compression. It decides when the file is full, so that its size bounds
// the bytes that a replay writes.
func (f *file) used() int64 { return f.end + f.saved }

// alignedBuffer returns n zero bytes at an address that direct I/O accepts.
func alignedBuffer(n int64) []byte {
	b := make([]byte, n+blockSize)
	skip := int64(-uintptr(unsafe.Pointer(&b[0])) & (blockSize - 1))
	return b[skip : skip+n : skip+n]
}

// createFile creates an empty file, with direct I/O if the file system supports it.
func createFile(fsys vfs.FS, name string) (*file, error) {
	f, err := createWithFlag(fsys, name, directIO)
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return createWithFlag(fsys, name, 0)
	}
	return f, err
}

func createWithFlag(fsys vfs.FS, name string, flag int) (*file, error) {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC|flag, 0o644)
	if err != nil {
		return nil, err
	}
	if _, err := f.WriteAt(alignedBuffer(blockSize), blockSize); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &file{File: f, size: firstFrame, end: firstFrame, staleEnd: firstFrame}, nil
}

// writeHeader starts a new generation. Once it is synced, all frames in the file are dead.
func (f *file) writeHeader(generation uint64, compressed bool) error {
	var salt [8]byte
	_, _ = rand.Read(salt[:]) // never fails
	f.header = header{generation: generation, salt: be.Uint64(salt[:]), compressed: compressed}
	b := alignedBuffer(firstFrame)
	f.put(b)
	f.put(b[blockSize:])
	_, err := f.WriteAt(b, 0)
	return err
}

// zero overwrites or allocates the range [from, to).
func (f *file) zero(from, to int64) error {
	if from >= to {
		return nil
	}
	zeros := alignedBuffer(min(zeroChunk, to-from))
	for ; from < to; from += zeroChunk {
		n, err := f.WriteAt(zeros[:min(zeroChunk, to-from)], from)
		if err != nil {
			return err
		}
		if f.zeroed != nil {
			f.zeroed.Add(int64(n))
		}
	}
	return nil
}

// eraseStale overwrites the last of so many parts of the dead frames after f.end. What it leaves is erased by Log.prepare,
// which also handles a failure.
func (f *file) eraseStale(parts int) {
	if f.staleEnd <= f.end {
		return
	}

	from := f.staleEnd - wholeBlocks((f.staleEnd-f.end)/int64(parts))
	if f.zero(from, f.staleEnd) == nil {
		f.staleEnd = from
	}
}

// holdsRecords reports whether the file contains frames, live or dead.
func (f *file) holdsRecords() bool {
	return f != nil && (len(f.segments) > 0 || f.staleEnd > firstFrame)
}

// isHidden reports whether the file's name no longer leads to it, as after a mount over its directory.
func (f *file) isHidden(fsys vfs.FS) bool {
	open := vfs.OSFile(f.File)
	if open == nil {
		return false
	}

	named, err := fsys.Stat(f.Name())
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	own, err := open.Stat()
	return err == nil && differ(own, named)
}

// Remove durably deletes the write-ahead log in dir. The segments that it covers must be synced.
func Remove(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(dir); err != nil {
		return unlessMissing(err)
	}
	for _, name := range fileNames {
		if err := unlessMissing(fsys.Remove(path.Join(dir, name))); err != nil {
			return err
		}
	}
	return fsys.SyncDir(dir)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
