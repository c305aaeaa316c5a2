package bubble

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/log/vfs"
)

// defaultCapacity is the size of a disk, whatever the real one has.
const defaultCapacity = 1 << 40

// machine is what outlasts the runs of a broker.
type machine struct {
	dir         string
	powerSeed   *uint64
	uploadsFail atomic.Bool
	wal         *machine                     // has the second disk, at Broker.WALDir
	clockOffset atomic.Pointer[atomic.Int64] // in seconds; nil until SetClock
	group       controlGroup

	mu                sync.Mutex
	boots             uint64
	capacity, foreign int64 // zero capacity: the default, without a budget
	disk              *disk // of the latest run
}

// mount returns the disk for a new run, and the machine's boot id. Bytes that an earlier run has not synced stay at risk.
func (m *machine) mount(kill func(), syncsLeft *atomic.Int64) (*disk, string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := &disk{kill: kill, syncsLeft: syncsLeft, readBytes: &m.group.readBytes}
	d.budget = vfs.Inject(d)
	if m.disk != nil && m.disk.shadow != nil {
		d.shadow = m.disk.shadow.Crash(vfs.KillCrash)
	} else if m.powerSeed != nil {
		d.shadow = vfs.PowerLoss(*m.powerSeed + m.boots)
		must(errors.Join(d.shadow.MkdirAll(m.dir, 0o750), d.shadow.SyncFS("/")))
	}
	if d.shadow != nil {
		must(copyChanges(vfs.OS(), d.shadow, m.dir))
	}
	m.disk = d
	m.applyCapacity()
	return d, fmt.Sprint("boot-", m.boots)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (m *machine) killAtSync(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk.syncsLeft.Store(int64(n))
}

func (m *machine) failSyncs() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk.budget.Add(vfs.Rule{Op: vfs.OpSync | vfs.OpSyncDir | vfs.OpSyncFS, Times: -1})
}

func (m *machine) setCapacity(capacity, foreign int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.capacity, m.foreign = capacity, foreign; m.disk != nil {
		m.applyCapacity()
	}
}

func (m *machine) applyCapacity() {
	m.disk.capacity.Store(cmp.Or(m.capacity, defaultCapacity))
	if m.capacity == 0 {
		return
	}
	used := m.foreign
	_ = filepath.WalkDir(m.dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if info, err := e.Info(); err == nil { // A running broker may remove files.
				used += info.Size()
			}
		}
		return nil
	})
	m.disk.budget.SetBudget(m.capacity - used)
}

// losePower replaces the directory of a broker that has ended with what had reached the disk.
func (m *machine) losePower() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.disk == nil || m.disk.shadow == nil {
		return errors.New("call TrackWrites before the broker starts, and PowerOff once for each run")
	}
	m.boots++
	survivors := m.disk.shadow.Crash(vfs.PowerCrash)
	m.disk = nil
	return cmp.Or(os.MkdirAll(m.dir, 0o750), copyChanges(survivors, vfs.OS(), m.dir))
}

// copyChanges makes an existing directory equal to its source, and syncs only what it changes.
func copyChanges(from, to vfs.FS, dir string) error {
	want, err := from.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	have, haveErr := to.ReadDir(dir)
	err = cmp.Or(err, haveErr)
	contains := func(list []fs.DirEntry, e fs.DirEntry) bool {
		return slices.ContainsFunc(list, func(o fs.DirEntry) bool { return o.Name() == e.Name() && o.IsDir() == e.IsDir() })
	}
	changed := false
	for _, e := range have {
		if !contains(want, e) && e.Name() != "LOCK" { // Without it, the killed broker's lock on the directory would count.
			changed, err = true, cmp.Or(err, to.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	for _, e := range want {
		changed = changed || !contains(have, e)
		if name := filepath.Join(dir, e.Name()); e.IsDir() {
			err = cmp.Or(err, to.MkdirAll(name, 0o750), copyChanges(from, to, name))
		} else {
			err = cmp.Or(err, copyFile(from, to, name))
		}
	}
	if changed {
		err = cmp.Or(err, to.SyncDir(dir))
	}
	return err
}

func copyFile(from, to vfs.FS, name string) error {
	data, err := vfs.ReadFile(from, name, math.MaxInt32)
	if err != nil {
		return err
	}
	if old, err := vfs.ReadFile(to, name, math.MaxInt32); err == nil && bytes.Equal(old, data) {
		return nil
	}
	f, err := to.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Sync(), f.Close())
}
