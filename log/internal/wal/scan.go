package wal

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/sluicelog/sluice/log/vfs"
)

// Report describes a write-ahead log that was read.
type Report struct {
	Entries, Bytes int64
	// Corrupt describes the parts that were skipped and cannot be a torn write.
	Corrupt []string
	// Incomplete lists the segments that Replay could not restore, because bytes before an intact entry are missing.
	Incomplete []SegmentID
	// Unreadable lists the segments that Replay restored except for a page that the disk cannot read.
	Unreadable []SegmentID
}

// scan calls visit for every intact live entry in dir, oldest first. The entry's data is valid during the call.
func scan(fsys vfs.FS, dir string, visit func(Entry) error) (Report, error) {
	var report Report
	var files []*file
	for _, name := range fileNames {
		handle, err := vfs.Open(fsys, path.Join(dir, name))
		if unlessMissing(err) != nil {
			return report, err
		} else if err != nil {
			continue
		}
		defer func() { _ = handle.Close() }()
		f := &file{File: handle}
		switch used, err := f.readHeader(); {
		case errors.Is(err, errBadHeader), vfs.IsUnreadable(err):
			report.Corrupt = append(report.Corrupt, fmt.Sprintf("%s: %v", f.Name(), err))
		case err != nil:
			return report, fmt.Errorf("%s: %w", f.Name(), err)
		case used:
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b *file) int { return cmp.Compare(a.generation, b.generation) })
	for _, f := range files {
		if err := f.scanFrames(&report, visit); err != nil {
			return report, err
		}
	}
	return report, nil
}

// readHeader reads the first intact copy of the header. It returns false for a file that never held a frame.
func (f *file) readHeader() (used bool, err error) {
	if f.size, err = f.Size(); err != nil || f.size < firstFrame+blockSize {
		return false, err
	}
	b := make([]byte, firstFrame+frameHeaderSize)
	in := vfs.SkipUnreadable(f, f.size)
	if _, err := in.ReadAt(b, 0); err != nil {
		return false, err
	}
	if slices.Max(b) == 0 {
		if in.Unreadable(0, 1) == nil || in.Unreadable(blockSize, blockSize+1) == nil { // a used file has both copies
			return false, nil
		}
		return false, in.Unreadable(0, 1)
	}
	if f.header, err = parseHeader(b); errors.Is(err, errBadHeader) {
		f.header, err = parseHeader(b[blockSize:])
	}
	return true, err
}

// scanFrames looks for a frame at every block, so that corruption costs only the frames that it touches.
// It sets f.end.
func (f *file) scanFrames(report *Report, visit func(Entry) error) error {
	in := vfs.SkipUnreadable(f, f.size)
	r := bufio.NewReaderSize(io.NewSectionReader(in, firstFrame, f.size-firstFrame), int(min(f.size, maxFrameSize)))
	expected := int64(firstFrame)
	for pos := expected; pos+blockSize <= f.size; {
		entries, size, err := f.peekFrame(r, pos)
		if err != nil {
			return fmt.Errorf("read %s: %w", f.Name(), err)
		}
		if len(entries) > 0 {
			if pos != expected { // a frame is written only after the previous one is synced
				report.Corrupt = append(report.Corrupt, fmt.Sprintf("%s: bytes %d to %d are corrupt", f.Name(), expected, pos))
			}
			expected = pos + size
		}
		for _, e := range entries {
			report.Entries++
			report.Bytes += int64(len(e.Data))
			if err := visit(e); err != nil {
				return err
			}
		}
		if _, err := r.Discard(int(size)); err != nil {
			return fmt.Errorf("read %s: %w", f.Name(), err)
		}
		pos += size
	}
	f.end = expected
	return f.checkEnd(in, expected, report)
}

// checkEnd reports the frame after the last intact one if it is unreadable, because it may have been synced.
func (f *file) checkEnd(in *vfs.SkippingReader, pos int64, report *Report) error {
	b := make([]byte, frameHeaderSize)
	if _, err := in.ReadAt(b, pos); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read %s: %w", f.Name(), err)
	}
	size := int64(frameHeaderSize)
	if be.Uint64(b) == f.salt {
		size = max(size, min(int64(be.Uint32(b[12:])), maxFrameSize))
	}
	if err := in.Unreadable(pos, pos+size); err != nil {
		report.Corrupt = append(report.Corrupt, err.Error())
	}
	return nil
}

// peekFrame returns the entries and padded size of the frame at pos. Without a live frame it returns one empty block.
func (f *file) peekFrame(r *bufio.Reader, pos int64) ([]Entry, int64, error) {
	b, err := r.Peek(frameHeaderSize)
	if err != nil {
		return nil, 0, err
	}
	n := int64(be.Uint32(b[12:]))
	if be.Uint64(b) != f.salt || n < frameHeaderSize || n > maxFrameSize || pos+wholeBlocks(n) > f.size {
		return nil, blockSize, nil
	}
	if b, err = r.Peek(int(n)); err != nil {
		return nil, 0, err
	}
	if be.Uint32(b[8:]) == frameChecksum(b, pos) {
		if entries, ok := f.parseEntries(b[frameHeaderSize:]); ok {
			return entries, wholeBlocks(n), nil
		}
	}
	return nil, blockSize, nil
}
