package datadir

import (
	"io"

	"github.com/sluicelog/sluice/log/vfs"
)

// Dir is a directory that an offline command has opened once. See vfs.OSFS.Pin.
type Dir struct {
	// FS reaches the directory's files, whatever happens to its path.
	FS *vfs.OSFS

	name string
	pin  io.Closer
}

// Open opens an existing directory. The caller closes the result.
func Open(name string) (*Dir, error) {
	fsys := vfs.OS()
	pin, err := fsys.Pin(name)
	if err != nil {
		return nil, err
	}
	return &Dir{FS: fsys, name: name, pin: pin}, nil
}

// Check returns an error if the path no longer leads to the directory. A command calls it before it reports success.
func (d *Dir) Check() error { return d.FS.CheckPin(d.name) }

// Close releases the directory.
func (d *Dir) Close() {
	_ = d.pin.Close() // Both descriptors are of directories, so no data depends on them.
	_ = d.FS.Close()
}
