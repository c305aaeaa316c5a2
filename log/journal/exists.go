package journal

import (
	"io/fs"
	"path"
	"slices"

	"github.com/sluicelog/sluice/log/vfs"
)

// Exists reports whether dir has a file with a journal's name and magic. Other programs also call a directory "journal".
func Exists(fsys vfs.FS, dir string) bool {
	entries, _ := fsys.ReadDir(dir) // An unreadable directory proves nothing.
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if _, ok := parseWalName(e.Name()); !ok {
			return false
		}

		f, err := vfs.Open(fsys, path.Join(dir, e.Name()))
		if err != nil {
			return false
		}
		defer f.Close()

		magic := make([]byte, len(fileMagic))
		n, _ := f.ReadAt(magic, 0) // A short read does not match.
		return string(magic[:n]) == fileMagic
	})
}
