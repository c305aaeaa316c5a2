package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"
)

// file is an entry of an archive or package.
type file struct {
	name string
	data []byte
	dir  bool
	link string // the target, if this is a symbolic link
	mode int64  // 0 means 0644
	// owner is the id of the user and the group. Only the images have others than root.
	owner int
}

func (f file) permissions() int64 { return cmp.Or(f.mode, 0o644) }

// symlink returns a relative link, which also leads to its target in a tree that is unpacked below another root.
func symlink(name, target string) file {
	relative, _ := filepath.Rel(path.Dir(name), target) // Both names are relative to the same root.
	return file{name: name, link: relative}
}

// tree is a set of files. It holds no attribute of the build machine's file system.
type tree []file

func readTree(dir string) (tree, error) {
	var t tree
	fsys := os.DirFS(dir)
	err := fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(fsys, name)
		t = append(t, file{name: name, data: data})
		return err
	})
	return t, err
}

// under returns a copy of the tree that is moved into dir.
func (t tree) under(dir string) tree {
	moved := slices.Clone(t)
	for i := range moved {
		moved[i].name = path.Join(dir, moved[i].name)
	}
	return moved
}

// tar archives the files and their parent directories in the order of their names.
func (t tree) tar(modified time.Time) ([]byte, error) {
	entries := make(map[string]file)
	for _, f := range t {
		entries[f.name] = f
		for dir := path.Dir(f.name); dir != "." && !entries[dir].dir; dir = path.Dir(dir) {
			entries[dir] = file{dir: true, mode: 0o755}
		}
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		f := entries[name]
		h := tar.Header{Name: name, Size: int64(len(f.data)), Mode: f.permissions(), ModTime: modified, Uid: f.owner, Gid: f.owner}
		if f.dir {
			h.Name, h.Typeflag = name+"/", tar.TypeDir
		} else if f.link != "" {
			h.Typeflag, h.Linkname, h.Mode = tar.TypeSymlink, f.link, 0o777
		}
		if err := w.WriteHeader(&h); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

func (t tree) tarGzip(modified time.Time) ([]byte, error) {
	data, err := t.tar(modified)
	if err != nil {
		return nil, err
	}
	return compress(data, gzip.DefaultCompression), nil
}

// compressDocument compresses a man page or a changelog as Debian's policy requires.
func compressDocument(data []byte) []byte { return compress(data, gzip.BestCompression) }

func compress(data []byte, level int) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, level) // The levels are gzip's constants.
	_, _ = w.Write(data)                     // Writes to a buffer cannot fail.
	_ = w.Close()
	return out.Bytes()
}
