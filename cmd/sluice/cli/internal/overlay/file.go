package overlay

import (
	"io"
	"maps"

	"github.com/sluicelog/sluice/log/vfs"
)

const pageSize = 4 << 10

// file implements vfs.File.
type file struct {
	fs    *overlayFS
	node  *node
	name  string
	lower vfs.File // nil if the file exists only in memory
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	n := int(max(min(int64(len(p)), f.node.size-off), 0))
	if err := f.readLower(p[:n], off); err != nil {
		return 0, err
	}
	for at := 0; at < n && len(f.node.pages) > 0; {
		pos := off + int64(at)
		if page := f.node.pages[pos/pageSize]; page != nil {
			copy(p[at:n], page[pos%pageSize:])
		}
		at += int(pageSize - pos%pageSize)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// readLower fills p with the bytes of the lower file that are still visible, followed by zeros.
func (f *file) readLower(p []byte, off int64) error {
	n := max(min(int64(len(p)), f.node.visible-off), 0)
	clear(p[n:])
	if n == 0 {
		return nil
	}
	_, err := io.ReadFull(io.NewSectionReader(f.lower, off, n), p[:n])
	return err
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	n := f.node
	if n.pages == nil {
		n.pages = make(map[int64][]byte)
	}
	for at := 0; at < len(p); {
		pos := off + int64(at)
		page := n.pages[pos/pageSize]
		if page == nil {
			page = make([]byte, pageSize)
			if err := f.readLower(page, pos-pos%pageSize); err != nil {
				return at, err
			}
			n.pages[pos/pageSize] = page
		}
		at += copy(page[pos%pageSize:], p[at:])
		n.size = max(n.size, off+int64(at))
	}
	return len(p), nil
}

// Truncate implements vfs.File.
func (f *file) Truncate(size int64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.node.truncate(size)
	return nil
}

func (n *node) truncate(size int64) {
	maps.DeleteFunc(n.pages, func(number int64, _ []byte) bool { return number*pageSize >= size })
	if page := n.pages[size/pageSize]; page != nil {
		clear(page[size%pageSize:])
	}
	n.size, n.visible = size, min(n.visible, size)
}

// Size implements vfs.File.
func (f *file) Size() (int64, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.node.size, nil
}

// Name implements vfs.File.
func (f *file) Name() string { return f.name }

// Sync implements vfs.File.
func (*file) Sync() error { return nil }

// StartWriteback implements vfs.File.
func (*file) StartWriteback(_, _ int64) error { return nil }

// DropCache implements vfs.File.
func (*file) DropCache(_, _ int64) error { return nil }

// Close implements vfs.File.
func (f *file) Close() error {
	if f.lower == nil {
		return nil
	}
	return f.lower.Close()
}
