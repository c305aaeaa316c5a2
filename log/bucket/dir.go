package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// uploadsDir holds the files of unfinished writes. Listings omit it.
	uploadsDir = ".uploads"
	// abandonedAfter is the idle time after which an unfinished write is taken for the remains of a crash.
	abandonedAfter = 24 * time.Hour
)

// Dir returns a store that keeps each object as a file under a directory, which must exist. It never creates that
// directory, so a missing mount is an error and not an empty store.
func Dir(path string) Store { return &detached{blocking: dir(filepath.Clean(path))} }

type dir string

func (d dir) file(ctx context.Context, key string) (string, error) {
	if !fs.ValidPath(key) || strings.HasPrefix(key, ".") {
		return "", fmt.Errorf("invalid object key %q", key)
	}
	return filepath.Join(string(d), filepath.FromSlash(key)), ctx.Err()
}

// absent returns meaning for the error of a missing file, provided that the root exists and no symbolic link is broken.
func (d dir) absent(err, meaning error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := os.Stat(string(d)); err != nil {
		return fmt.Errorf("the directory of sluice.remote.url is not available: %w", err)
	}
	if missing := new(fs.PathError); errors.As(err, &missing) {
		for name := missing.Path; len(name) > len(d); name = filepath.Dir(name) {
			if _, notLink := os.Readlink(name); notLink == nil {
				if _, err := os.Stat(name); err != nil {
					return fmt.Errorf("a symbolic link in the directory of sluice.remote.url is broken: %w", err)
				}
			}
		}
	}
	return meaning
}

// mkdirs durably creates a directory below the root.
func (d dir) mkdirs(name string) error {
	if name == string(d) {
		return d.absent(fs.ErrNotExist, nil)
	}
	if err := d.mkdirs(filepath.Dir(name)); err != nil {
		return err
	}
	if err := os.Mkdir(name, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	// A concurrent write may have created the directory without having synced its parent yet.
	return syncDir(filepath.Dir(name))
}

func syncDir(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

func (d dir) Put(ctx context.Context, key string, body Body) error {
	name, err := d.file(ctx, key)
	if err != nil {
		return err
	}
	uploads := filepath.Join(string(d), uploadsDir)
	if err := os.Mkdir(uploads, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return d.absent(err, err)
	}
	f, err := os.CreateTemp(uploads, "put-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	removeAbandoned(f)
	body.Reader = contextReader{ctx, body.Reader}
	if err := body.CopyTo(f); err != nil {
		return fmt.Errorf("write %s: %w", key, err)
	}
	if err := f.Sync(); err != nil {
		return err
	}
	err = d.place(ctx, f.Name(), name)
	for n := 1; n < placeAttempts && errors.Is(err, fs.ErrNotExist); n++ {
		err = d.place(ctx, f.Name(), name)
	}
	if err != nil {
		return err
	}
	return syncDir(filepath.Dir(name))
}

// placeAttempts allows for concurrent deletions, which remove the directories that they leave empty.
const placeAttempts = 3

func (d dir) place(ctx context.Context, upload, name string) error {
	if err := errors.Join(d.mkdirs(filepath.Dir(name)), ctx.Err()); err != nil {
		return err
	}
	return os.Rename(upload, name)
}

// removeAbandoned removes the old files beside a new one, whose time is that of the file server's clock.
func removeAbandoned(fresh *os.File) {
	now, err := fresh.Stat()
	if err != nil {
		return
	}
	entries, _ := os.ReadDir(filepath.Dir(fresh.Name()))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && now.ModTime().Sub(info.ModTime()) > abandonedAfter {
			os.Remove(filepath.Join(filepath.Dir(fresh.Name()), e.Name()))
		}
	}
}

type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

func (d dir) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	name, err := d.file(ctx, key)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, d.absent(err, fmt.Errorf("%s: %w", key, ErrNotFound))
	}
	if length < 0 {
		length = math.MaxInt64 - offset
	}
	return struct {
		io.Reader
		io.Closer
	}{contextReader{ctx, io.NewSectionReader(f, offset, length)}, f}, nil
}

func (d dir) List(ctx context.Context, prefix string, visit func(Item) error) error {
	start, _ := path.Split(prefix)
	if _, err := d.file(ctx, start+"x"); err != nil {
		return err
	}
	return d.walk(ctx, start, prefix, visit)
}

// walk visits the objects under folder, which is empty or ends in a slash.
func (d dir) walk(ctx context.Context, folder, prefix string, visit func(Item) error) error {
	entries, err := os.ReadDir(filepath.Join(string(d), filepath.FromSlash(folder)))
	if err != nil {
		return d.absent(err, nil)
	}
	for i, e := range entries { // Get follows links, so a listing must too
		if e.Type() == fs.ModeSymlink && strings.HasPrefix(folder+e.Name(), prefix) && !strings.HasPrefix(folder+e.Name(), ".") {
			target, err := os.Stat(filepath.Join(string(d), filepath.FromSlash(folder), e.Name()))
			if err != nil {
				return d.absent(err, err)
			}
			entries[i] = fs.FileInfoToDirEntry(target)
		}
	}
	keyOf := func(e fs.DirEntry) string {
		if e.IsDir() {
			return folder + e.Name() + "/"
		}
		return folder + e.Name()
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(keyOf(a), keyOf(b)) })
	for _, e := range entries {
		switch key := keyOf(e); {
		case ctx.Err() != nil:
			return ctx.Err()
		case !strings.HasPrefix(key, prefix) || strings.HasPrefix(key, ".") || key == "lost+found/":
		case e.IsDir():
			err = d.walk(ctx, key, prefix, visit)
		default:
			var info fs.FileInfo
			if info, err = e.Info(); err == nil {
				err = visit(Item{Key: key, Size: info.Size(), Modified: info.ModTime()})
			} else {
				err = d.absent(err, nil)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d dir) Delete(ctx context.Context, key string) error {
	name, err := d.file(ctx, key)
	if err != nil {
		return err
	}
	if err := os.Remove(name); err != nil {
		return d.absent(err, nil)
	}
	// Removing a directory fails unless it is empty. A concurrent write into that directory creates it again.
	for folder := filepath.Dir(name); folder != string(d) && os.Remove(folder) == nil; {
		folder = filepath.Dir(folder)
	}
	return nil
}
