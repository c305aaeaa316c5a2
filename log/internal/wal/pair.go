package wal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/sluicelog/sluice/log/vfs"
)

// Pair ties a data directory to a log in a directory of its own, so that neither is used with a wrong or outdated copy of
// the other. A start calls OpenPair, replays Source, and calls Drained and Attach. A clean stop calls Drained and Close.
// Without such a log, these calls write nothing.
type Pair struct {
	o       PairOptions
	lock    io.Closer
	waiting atomic.Pointer[string]
	files   map[string]fs.FileInfo // of the log's own directory, as of Attach

	mu struct {
		ioMutex
		data, log vfs.File // nil until they are needed
		link      link     // of the data directory
		unsynced  bool     // the data directory may have an earlier link on disk
		err       error
	}
}

// PairOptions configure a Pair.
type PairOptions struct {
	FS      vfs.FS
	DataDir string
	// Dir is the log's own directory, or empty to keep the log in DataDir.
	Dir string
	// Offline ignores Dir. It replays the log wherever it is, and leaves it there for the broker's next start. New entries
	// go to DataDir meanwhile. It rejects a log that was last used with a data directory in another place.
	Offline bool
	// Retry repeats a step that has found no file descriptor.
	Retry func(step func() error) error
}

// OpenPair checks and locks the log's directory. The caller holds the lock of the data directory, and closes the result.
func OpenPair(o PairOptions) (*Pair, error) {
	p := &Pair{o: o}
	p.mu.ioMutex, p.mu.unsynced = make(ioMutex, 1), true
	if err := p.open(); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

func (p *Pair) open() (err error) {
	o, m := &p.o, &p.mu
	if o.Offline {
		if m.link, err = readDataSide(o.FS, o.DataDir); err != nil || m.link.state != inUse {
			o.Dir = ""
			return err
		}
		o.Dir = m.link.other
	}
	if m.link, err = inspect(o.FS, o.DataDir, o.Dir); err != nil || o.Dir == "" {
		return err
	}
	if o.Offline {
		if err = checkOwner(o.FS, o.DataDir, o.Dir); err != nil {
			return err
		}
	}
	if err = o.FS.MkdirAll(o.Dir, 0o755); err == nil {
		p.lock, err = o.FS.Lock(path.Join(o.Dir, "LOCK"))
	}
	if err != nil {
		return fmt.Errorf("sluice.wal.dir: %w", err)
	}
	_, err = inspect(o.FS, o.DataDir, o.Dir) // another broker may have come first
	return err
}

// Separate reports whether new entries go to a directory of their own.
func (p *Pair) Separate() bool { return p.o.Dir != "" && !p.o.Offline }

// Lost reports whether the log of the last run was given up. It stays so until Drained.
func (p *Pair) Lost() bool { return p.mu.link.state == givenUp }

// Source returns the log's own directory, and whether the last run left it in use.
func (p *Pair) Source() (fsys vfs.FS, dir string, separate bool) {
	return keptFiles{p.o.FS, p.o.Retry}, path.Join(p.o.Dir, DirName), p.mu.link.state == inUse
}

// Drained durably records that the segments need nothing of the log any more.
func (p *Pair) Drained() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch l := p.mu.link; l.state {
	case inUse:
		if err := p.advanceLocked(drained); err != nil {
			return err
		}
		return p.advanceLocked(drained) // After one step, an earlier copy of the data directory would match the emptied log.
	case givenUp:
		l.state = drained
		return p.setLocked(l)
	}
	return nil
}

// Attach begins an empty log in the directory of the options. It calls fence with the result of Separate at the moment
// when Fence must be added or may be removed.
func (p *Pair) Attach(fence func(bool) error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.mu.link
	if !p.Separate() {
		if l.other != "" && !p.o.Offline {
			l.other = ""
			return errors.Join(p.setLocked(l), fence(false))
		}
		return fence(false)
	}
	if !l.exists() {
		_, _ = rand.Read(l.id[:]) // never fails
	}
	if err := errors.Join(p.emptyFiles(), p.setLocked(l)); err != nil {
		return err
	}
	err := fence(true)
	for i := 0; i < 2 && err == nil; i++ { // after one step, an earlier copy of the data directory would still match
		err = p.advanceLocked(inUse)
	}
	if err != nil {
		return err
	}
	return p.noteFiles()
}

func (p *Pair) noteFiles() (err error) {
	p.files = make(map[string]fs.FileInfo)
	for _, name := range []string{logSideFile, path.Join(DirName, fileNames[0]), path.Join(DirName, fileNames[1])} {
		name = path.Join(p.o.Dir, name)
		if p.files[name], err = p.o.FS.Stat(name); err != nil {
			return err
		}
	}
	return nil
}

// Unlinked reports whether a file in the log's own directory was removed or replaced since Attach. Writes to it still
// succeed, but the next start would not find them.
func (p *Pair) Unlinked() bool {
	unlinked := false
	for _, name := range slices.Sorted(maps.Keys(p.files)) {
		before := p.files[name]
		now, err := p.o.FS.Stat(name)
		replaced := err == nil && differ(before, now)
		unlinked = unlinked || replaced || errors.Is(err, fs.ErrNotExist)
	}
	return unlinked
}

// differ reports whether two files are known to be distinct. A simulated file has no identity.
func differ(a, b fs.FileInfo) bool {
	first, knowsFirst := a.Sys().(*syscall.Stat_t)
	second, knowsSecond := b.Sys().(*syscall.Stat_t)
	return knowsFirst && knowsSecond && (first.Dev != second.Dev || first.Ino != second.Ino)
}

func (p *Pair) emptyFiles() error {
	dir := path.Join(p.o.Dir, DirName)
	err := p.o.FS.MkdirAll(dir, 0o755)
	for _, name := range fileNames {
		if err == nil {
			err = emptyFile(p.o.FS, path.Join(dir, name), os.O_CREATE)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(p.o.FS.SyncDir(dir), p.o.FS.SyncDir(p.o.Dir))
}

// Advance makes the copies that exist of either directory outdated. It does nothing unless the log is in use in a
// directory of its own, and nothing on a copy-on-write file system that is full.
func (p *Pair) Advance() error {
	if p == nil || !p.Separate() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.link.state != inUse {
		return nil
	}
	if err := p.advanceLocked(inUse); !vfs.IsNoSpace(err) {
		return err
	}
	return nil
}

// Waiting returns the directory whose disk the pair is waiting for, or nil. Each write has its own pointer.
func (p *Pair) Waiting() *string { return p.waiting.Load() }

// advanceLocked takes a step in the log's directory and then in the data directory, so the log is never behind and at most
// one step ahead. The length of a step is random, which tells apart copies that have both continued.
func (p *Pair) advanceLocked(state linkState) error {
	m := &p.mu
	if m.unsynced {
		if err := p.setLocked(m.link); err != nil {
			return err
		}
	}
	var length [4]byte
	_, _ = rand.Read(length[1:]) // never fails
	next := link{id: m.link.id, step: m.link.step + 1 + uint64(be.Uint32(length[:])), previous: m.link.step, other: absolute(p.o.DataDir)}
	if m.link.state == inUse { // so a log that the data directory may have left never claims to be in use
		next.state = state
	}
	if err := p.writeLocked(&m.log, p.o.Dir, logSideFile, next); err != nil {
		return err
	}
	next.other, next.state = p.o.Dir, state
	return p.setLocked(next)
}

func (p *Pair) setLocked(l link) error {
	err := p.writeLocked(&p.mu.data, p.o.DataDir, dataSideFile, l)
	p.mu.link, p.mu.unsynced = l, err != nil
	return err
}

// writeLocked keeps the file open, so that later writes need no descriptor. Any failure but a lack of space is permanent.
func (p *Pair) writeLocked(file *vfs.File, dir, name string, l link) (err error) {
	if p.mu.err != nil {
		return p.mu.err
	}
	p.waiting.Store(&dir)
	defer p.waiting.Store(nil)
	if *file == nil {
		*file, err = openLink(p.o.FS, path.Join(dir, name), l)
	}
	if err == nil {
		err = writeLink(*file, l)
	}
	if !vfs.IsNoSpace(err) {
		p.mu.err = err
	}
	return err
}

// openLink creates a missing file with the given link.
func openLink(fsys vfs.FS, name string, l link) (vfs.File, error) {
	_, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		err = vfs.WriteFileAtomic(fsys, name, l.encode())
	} else if err == nil { // a killed process may have created it
		err = fsys.SyncDir(path.Dir(name))
	}
	if err != nil {
		return nil, err
	}
	return fsys.OpenFile(name, os.O_RDWR, 0)
}

// Close releases the log's directory.
func (p *Pair) Close() (err error) {
	for _, c := range []io.Closer{p.mu.data, p.mu.log, p.lock} {
		if c != nil {
			err = errors.Join(err, c.Close())
		}
	}
	return err
}

// GiveUp makes a data directory forget its log, and calls confirm before it writes. lossy means that the log was in use,
// so the next start treats it as corrupt. The caller holds the lock of the data directory.
func GiveUp(fsys vfs.FS, dataDir string, confirm func(lossy bool) error) error {
	l, err := readDataSide(fsys, dataDir)
	switch {
	case errors.Is(err, errBadLink):
		if _, _ = rand.Read(l.id[:]); isFenced(fsys, dataDir) { // Read never fails
			l.state = inUse
		}
	case err != nil:
		return err
	case l.other == "":
		return fmt.Errorf("%s has no write-ahead log in another directory", dataDir)
	case l.state == inUse && Check(fsys, dataDir, l.other) == nil && !isCopy(fsys, dataDir, l):
		return fmt.Errorf("the write-ahead log in %s is intact: start the broker, which replays it", l.other)
	}
	if err := confirm(l.state != drained); err != nil {
		return err
	}
	if l.state == inUse { // the log must not match if it returns, because the segments will have moved on
		l.state, l.step = givenUp, l.step+1<<32
	}
	l.other = ""
	f, err := openLink(fsys, path.Join(dataDir, dataSideFile), l)
	if err != nil {
		return err
	}
	return errors.Join(writeLink(f, l), f.Close())
}

// keptFiles is the file system of a log in a directory of its own. It empties a file instead of removing it, so a missing
// file is always a loss.
type keptFiles struct {
	vfs.FS
	retry func(func() error) error
}

// Remove implements vfs.FS.
func (k keptFiles) Remove(name string) error {
	return k.retry(func() error { return emptyFile(k.FS, name, 0) })
}

// SyncDir implements vfs.FS.
func (k keptFiles) SyncDir(dir string) error {
	return k.retry(func() error { return k.FS.SyncDir(dir) })
}

func emptyFile(fsys vfs.FS, name string, flag int) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_TRUNC|flag, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
