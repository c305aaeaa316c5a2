package segment

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/vfs"
)

// ScanBatches calls fn for each batch of a file, or of all segments of a partition directory, after verifying its CRC.
// It opens nothing for writing. The batch is valid only during the call.
func ScanBatches(fsys vfs.FS, name string, fn func(batch.Batch) error) error {
	visit := func(b batch.Batch, _ int64) error {
		if err := b.VerifyCRC(); err != nil {
			return err
		}
		return fn(b)
	}
	info, err := fsys.Stat(name)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return ScanFile(fsys, name, visit)
	}
	files, err := List(fsys, name)
	if err != nil {
		return err
	}
	for _, base := range files.Segments {
		if err := ScanFile(fsys, path.Join(name, fmt.Sprintf("%020d.log", base)), visit); err != nil {
			return err
		}
	}
	return nil
}

// ScanFile reads the batches of a .log file from its start, without indexes and without writing.
// A batch is given whole, not verified, and is valid during the call.
func ScanFile(fsys vfs.FS, name string, fn func(b batch.Batch, pos int64) error) error {
	f, err := vfs.Open(fsys, name)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, size), int(min(max(size, 4<<10), 1<<20)))
	var buf []byte
	for pos := int64(0); pos < size; {
		head, err := r.Peek(batch.HeaderSize)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read %s: %w", name, err)
		}
		if err != nil {
			return kafkaproto.Corruptf("%s: %d bytes at %d are too few for a batch", name,
				size-pos, pos)
		}
		h, err := batch.PeekHeader(head)
		if err != nil {
			return kafkaproto.MarkCorrupt(fmt.Errorf("%s: at %d: %w", name, pos, err))
		}
		if int64(h.Size()) > size-pos {
			return kafkaproto.Corruptf("%s: batch at %d of %d bytes ends after the file's %d",
				name, pos, h.Size(), size)
		}
		if cap(buf) < h.Size() {
			buf = make([]byte, h.Size())
		}
		if _, err := io.ReadFull(r, buf[:h.Size()]); err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		if err := fn(batch.Batch(buf[:h.Size()]), pos); err != nil {
			return err
		}
		pos += int64(h.Size())
	}
	return nil
}
