package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/log/vfs"
)

func contents(t *rapid.T, fsys vfs.FS, dir string) map[string]string {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			files[name] = fmt.Sprint(contents(t, fsys, name))
			continue
		}
		data, err := vfs.ReadFile(fsys, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(data)
	}
	return files
}

func filled(t *rapid.T) vfs.FS {
	fsys := vfs.Memory()
	err := fsys.MkdirAll("/data/a", 0o755)
	for _, name := range []string{"/data/x", "/data/a/x"} {
		err = errors.Join(err, vfs.WriteFileAtomic(fsys, name, bytes.Repeat([]byte(name), pageSize/3)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return fsys
}

// TestOverlay compares the overlay with a file system that takes the same changes directly.
func TestOverlay(t *testing.T) {
	files := rapid.SampledFrom([]string{"/data/x", "/data/y", "/data/a/x", "/data/a/y", "/data/b/x"})
	dirs := rapid.SampledFrom([]string{"/data/a", "/data/b"})
	sizes := rapid.IntRange(0, 3*pageSize)
	rapid.Check(t, func(t *rapid.T) {
		lower, model := filled(t), filled(t)
		view := New(lower, "/data")
		for step := range rapid.IntRange(1, 20).Draw(t, "steps") {
			name, other, dir := files.Draw(t, "file"), files.Draw(t, "other"), dirs.Draw(t, "dir")
			at, n := int64(sizes.Draw(t, "at")), 1+sizes.Draw(t, "length")
			onFile := func(use func(vfs.File) error) func(vfs.FS) error {
				return func(fsys vfs.FS) error {
					f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
					if err != nil {
						return err
					}
					return errors.Join(use(f), f.Close())
				}
			}
			change := rapid.SampledFrom([]func(vfs.FS) error{
				onFile(func(f vfs.File) error { _, err := f.WriteAt(bytes.Repeat([]byte{byte(step)}, n), at); return err }),
				onFile(func(f vfs.File) error { return f.Truncate(at) }),
				func(fsys vfs.FS) error { return vfs.WriteFileAtomic(fsys, name, []byte(other)) },
				func(fsys vfs.FS) error { return fsys.Rename(name, other) },
				func(fsys vfs.FS) error {
					return errors.Join(fsys.RemoveAll("/data/b"), fsys.Rename("/data/a", "/data/b"))
				},
				func(fsys vfs.FS) error { return fsys.Remove(name) },
				func(fsys vfs.FS) error { return fsys.Remove(dir) },
				func(fsys vfs.FS) error { return fsys.MkdirAll(dir, 0o755) },
			}).Draw(t, "change")
			if got, want := change(view), change(model); (got == nil) != (want == nil) {
				t.Fatalf("got %v, want %v", got, want)
			}
			if !reflect.DeepEqual(contents(t, view, "/data"), contents(t, model, "/data")) {
				t.Fatal("the overlay differs from the model")
			}
		}
		if !reflect.DeepEqual(contents(t, lower, "/data"), contents(t, filled(t), "/data")) {
			t.Fatal("the lower file system has changed")
		}
	})
}
