package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func pinned(t *testing.T, dir string) *OSFS {
	t.Helper()
	o := OS()
	p, err := o.Pin(dir)
	succeed(t, err)
	t.Cleanup(func() { succeed(t, p.Close(), o.Close()) })
	return o
}

// physicalTempDir has no links in its path, as the kernel's name of a directory has none.
func physicalTempDir(t *testing.T) string {
	t.Chdir(t.TempDir())
	dir, err := syscall.Getwd()
	succeed(t, err)
	return dir
}

func TestLockedDirectoryIsReachedAfterARename(t *testing.T) {
	for _, spelling := range []string{"data", "./data/", "../base/data", "link", "absolute"} {
		t.Run(spelling, func(t *testing.T) {
			base := path.Join(physicalTempDir(t), "base")
			succeed(t, os.MkdirAll(base+"/data", 0o700), os.Symlink("data", base+"/link"))
			t.Chdir(base)
			dir := spelling
			if spelling == "absolute" {
				dir = base + "/data"
			}
			o := OS()
			lock, err := o.Lock(dir + "/LOCK")
			succeed(t, err, o.CheckPin(dir), os.Rename("data", "own"), os.MkdirAll("data/gone/below", 0o700), os.Mkdir("data2", 0o700))

			succeed(t, o.MkdirAll(dir+"/gone/below", 0o700), WriteFileAtomic(o, dir+"/gone/below/f", nil), o.RemoveAll(dir+"/gone"))
			succeed(t, WriteFileAtomic(o, dir+"/kept", []byte("own")), WriteFileAtomic(o, "data2/beside", nil))
			wantContent(t, OS(), "own/kept", "own")
			wantContent(t, OS(), "data2/beside", "")
			if other, err := os.ReadDir("data"); err != nil || len(other) != 1 {
				t.Errorf("the other directory has %v, %v", other, err)
			}
			if own, err := o.ReadDir(dir); err != nil || len(own) != 2 {
				t.Errorf("the locked directory has %v, %v", own, err)
			}
			if e, ok := errors.AsType[*DisplacedError](o.CheckPin(dir + "/kept")); !ok || e.Deleted || (e.MovedTo != "" && e.MovedTo != base+"/own") {
				t.Errorf("CheckPin = %v", e)
			}

			succeed(t, lock.Close(), o.CheckPin(dir), o.Remove(dir+"/gone/below"))
		})
	}
}

func TestDisplacedPinRefusesEveryChange(t *testing.T) {
	for name, first := range map[string]func(o *OSFS) error{
		"check":      func(o *OSFS) error { return o.CheckPin("data") },
		"create":     func(o *OSFS) error { return WriteFileAtomic(o, "data/new", nil) },
		"rename":     func(o *OSFS) error { return o.Rename("data/f", "data/g") },
		"remove":     func(o *OSFS) error { return o.Remove("data/f") },
		"remove all": func(o *OSFS) error { return o.RemoveAll("data/f") },
		"mkdir":      func(o *OSFS) error { return o.MkdirAll("data/d", 0o700) },
		"lock": func(o *OSFS) error {
			_, err := o.Lock("data/LOCK")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			succeed(t, os.Mkdir("data", 0o700))
			o := pinned(t, "data")
			f := create(t, o, "data/f", "kept")
			succeed(t, os.Rename("data", "own"))

			var detected error
			synctest.Test(t, func(*testing.T) { detected = first(o) })
			succeed(t, os.Rename("own", "data"))
			_, written := f.WriteAt([]byte("lost"), 0)
			for i, err := range []error{
				detected, written, f.Truncate(0), f.Sync(), Reserve(f, 0, 1), o.SyncDir("data"), o.SyncFS("data"),
				o.Remove("data/f"), o.MkdirAll("elsewhere", 0o700), o.CheckPin("elsewhere"),
			} {
				if _, ok := errors.AsType[*DisplacedError](err); !ok {
					t.Errorf("call %d returned %v", i, err)
				}
			}
			wantContent(t, o, "data/f", "kept")
			if entries, err := o.ReadDir("data"); err != nil || len(entries) != 1 {
				t.Errorf("the directory has %v, %v", entries, err)
			}
		})
	}
}

func TestPinWaitsForAMissingPath(t *testing.T) {
	for _, c := range []struct {
		gap       time.Duration
		target    string
		displaced bool
	}{
		{time.Millisecond, "data", false},
		{missingPatience - time.Millisecond, "data", false},
		{missingPatience + time.Millisecond, "data", true},
		{time.Millisecond, "other", true},
	} {
		dir := t.TempDir()
		link := dir + "/link"
		succeed(t, os.Mkdir(dir+"/data", 0o700), os.Mkdir(dir+"/other", 0o700), os.Symlink("data", link))
		o := pinned(t, link)

		synctest.Test(t, func(t *testing.T) {
			succeed(t, os.Remove(link))
			linked := make(chan error)
			go func() {
				time.Sleep(c.gap)
				linked <- os.Symlink(c.target, link)
			}()

			err := o.MkdirAll(link+"/new", 0o700)
			succeed(t, <-linked)
			_, missing := os.Stat(dir + "/data/new")
			if _, displaced := errors.AsType[*DisplacedError](err); displaced != c.displaced || displaced != (missing != nil) {
				t.Errorf("%+v: the change returned %v, and its result is %v", c, err, missing)
			}
		})
	}
}

func TestPinFollowsLinksButRemovesNothingBehindThem(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	succeed(t, os.Mkdir(dir+"/tree", 0o700), os.Symlink(outside, dir+"/wal"), os.Symlink(outside, dir+"/tree/link"))
	o := pinned(t, dir)

	succeed(t, o.MkdirAll(dir+"/wal/a/b", 0o700), WriteFileAtomic(o, dir+"/wal/f", []byte("kept")))
	_, err := o.Free(dir + "/wal")
	succeed(t, err, o.RemoveAll(dir+"/tree"), o.RemoveAll(dir+"/wal"))
	wantContent(t, OS(), outside+"/f", "kept")
	if entries, err := o.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("left: %v, %v", entries, err)
	}
}

// A key index stays valid only while the fingerprint of its segment does, also across releases.
func TestPinnedStatEqualsThatOfThePath(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, os.Mkdir("data", 0o700))
	o := pinned(t, "data")
	create(t, o, "data/f", "content")
	succeed(t, os.Mkdir("own", 0o700), os.Rename("data", "own/data"), os.Mkdir("data", 0o700), os.WriteFile("data/f", nil, 0o600))

	for _, name := range []string{"data", "data/f"} {
		got, err := o.Stat(name)
		want, wantErr := os.Stat("own/" + name)
		succeed(t, err, wantErr)
		sameSys := *got.Sys().(*syscall.Stat_t) == *want.Sys().(*syscall.Stat_t)
		if !sameSys || fs.FormatFileInfo(got) != fs.FormatFileInfo(want) || Fingerprint(got) != Fingerprint(want) {
			t.Errorf("got %s with %+v, want %s with %+v", fs.FormatFileInfo(got), got.Sys(), fs.FormatFileInfo(want), want.Sys())
		}
	}
}

func TestSameFileKnowsTheFilesOfALockedDirectory(t *testing.T) {
	dir, o := t.TempDir(), OS()
	lock, err := o.Lock(dir + "/LOCK")
	succeed(t, err)

	for _, name := range []string{dir, dir + "/LOCK"} {
		got, err := o.Stat(name)
		want, wantErr := os.Stat(name)
		succeed(t, err, wantErr)
		if !os.SameFile(got, want) {
			t.Errorf("%s differs from itself", name)
		}
	}
	succeed(t, lock.Close())
}

func TestCheckPinOfARelativePath(t *testing.T) {
	base := physicalTempDir(t)
	succeed(t, os.MkdirAll("deep/work", 0o700), os.Mkdir("deep/data", 0o700), os.Symlink("deep/work", "link"))
	t.Chdir(base + "/link")
	o := pinned(t, "../data")
	succeed(t, o.CheckPin("../data"))

	succeed(t, os.Rename(base+"/deep", base+"/renamed"), o.CheckPin("../data"), os.Rename(base+"/renamed", base+"/deep"))

	t.Chdir(base)
	succeed(t, WriteFileAtomic(o, "../data/f", nil), os.RemoveAll("deep/data"))
	if e, ok := errors.AsType[*DisplacedError](o.CheckPin("../data")); !ok || e.MovedTo != "" {
		t.Errorf("CheckPin of a deleted directory = %v", e)
	}
}

func TestCheckPinBelowAnUnreadableParent(t *testing.T) {
	base := physicalTempDir(t)
	if os.Geteuid() == 0 { // Root reads every directory.
		const nobody = 65534
		succeed(t, os.Chmod(path.Dir(base), 0o755), os.Chown(base, nobody, nobody), syscall.Seteuid(nobody))
		defer func() { succeed(t, syscall.Seteuid(0)) }()
	}
	succeed(t, os.MkdirAll("parent/data", 0o700), os.Mkdir("other", 0))
	dir := base + "/parent/data"
	o := pinned(t, dir)

	succeed(t, os.Chmod("parent", 0), o.CheckPin(dir), WriteFileAtomic(o, dir+"/f", nil), os.Chmod("parent", 0o700))

	succeed(t, os.Rename("parent", "own"), os.Rename("other", "parent"))
	if o.CheckPin(dir) == nil {
		t.Error("another unreadable parent went unnoticed")
	}
}
