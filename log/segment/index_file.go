package segment

import (
	"os"

	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/vfs"
)

// indexFile is an index file to which a flush appends.
type indexFile struct {
	s         *Segment
	ext       string
	start     int64                    // where the entries begin
	have      index.Count              // the entries that it holds
	header    func(index.Count) []byte // nil leaves the bytes before start unchanged
	writeback bool                     // a sync will follow, so the kernel should start to write
	allowHole bool                     // the file may have lost the entries that it held
}

// writeEntries appends the entries, then writes the header, and truncates whatever follows the entries. It returns
// errIndex if the file has lost the entries that it had.
func writeEntries[T any](to indexFile, entries []T, encode func(T, []byte) []byte) (index.Count, error) {
	var zero T
	size := len(encode(zero, nil))
	b := make([]byte, 0, len(entries)*size)
	for _, e := range entries {
		b = encode(e, b)
	}
	count := index.Count{N: to.have.N + uint32(len(entries)), CRC: index.CRC(to.have.CRC, b)}

	f, err := to.s.fs.OpenFile(to.s.path(to.ext), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return index.Count{}, err
	}
	defer f.Close()

	at := to.start + int64(to.have.N)*int64(size)
	if err := vfs.Overwrite(f, func() error { return to.write(f, b, at, count) }); err != nil {
		return index.Count{}, err
	}
	if to.writeback {
		_ = f.StartWriteback(0, 0) // a hint; the summary's CRC reveals a write that is lost
	}
	return count, nil
}

func (to indexFile) write(f vfs.File, b []byte, at int64, count index.Count) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	if to.have.N > 0 && size < at && !to.allowHole {
		return to.s.corruptf("%w: %s has %d bytes, %d were written", errIndex, f.Name(), size, at)
	}

	if len(b) > 0 {
		if _, err := f.WriteAt(b, at); err != nil {
			return err
		}
		size = max(size, at+int64(len(b)))
	}
	if to.header != nil {
		if _, err := f.WriteAt(to.header(count), 0); err != nil {
			return err
		}
		size = max(size, to.start)
	}

	if end := at + int64(len(b)); size != end {
		return f.Truncate(end)
	}
	return nil
}
