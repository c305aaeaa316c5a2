package vfs

import (
	"fmt"
	"slices"
	"syscall"
)

// AddBadSector makes the page that holds a position of a file unreadable. fsys must come from Memory or PowerLoss. The
// page stays with the file through renames and crashes, until it is overwritten whole or truncated away.
func AddBadSector(fsys FS, name string, pos int64) error {
	file, err := Open(fsys, name)
	if err != nil {
		return err
	}
	defer file.Close()
	f, ok := file.(*memFile)
	if !ok {
		return fmt.Errorf("add a bad sector to %s: %w", name, ErrUnsupported)
	}
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	if pos < 0 || pos >= int64(len(f.n.data)) {
		return fmt.Errorf("add a bad sector to %s: position %d is outside of its %d bytes", name, pos, len(f.n.data))
	}
	f.n.bad = append(f.n.bad, pos/pageSize)
	return nil
}

// badPages are the numbers of a file's unreadable pages. They behave as under Linux's page cache.
type badPages []int64

// readable returns how many of the n bytes at off precede the first bad page.
func (b badPages) readable(off int64, n int) int {
	for _, page := range b {
		if off < (page+1)*pageSize {
			n = int(min(int64(n), max(page*pageSize-off, 0)))
		}
	}
	return n
}

// replace forgets the pages within [from, to). It fails if an end of that range splits a bad page.
func (b *badPages) replace(from, to int64) error {
	for _, edge := range [...]int64{from, to} {
		if edge%pageSize != 0 && slices.Contains(*b, edge/pageSize) {
			return syscall.EIO
		}
	}
	*b = slices.DeleteFunc(*b, func(page int64) bool { return from <= page*pageSize && page*pageSize < to })
	return nil
}
