package bubble

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"

	"github.com/sluicelog/sluice/log/vfs"
)

// defaultCapacity is the size of a disk, whatever the real one has.
const defaultCapacity = 1 << 40

// machine is what outlasts the runs of a broker.
type machine struct {
	dir       string
	powerSeed *uint64

	mu                sync.Mutex
	boots             uint64
	capacity, foreign int64 // zero capacity: the default, without a budget
	disk              *disk // of the latest run
}

// mount returns the disk for a new run, and the machine's boot id. What the directory holds counts as synced.
func (m *machine) mount() (*disk, string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk = &disk{}
	m.disk.budget = vfs.Inject(m.disk)
	m.applyCapacity()
	if m.powerSeed != nil {
		m.disk.shadow = vfs.PowerLoss(*m.powerSeed + m.boots)
		if err := errors.Join(copyTree(vfs.OS(), m.disk.shadow, m.dir), m.disk.shadow.SyncFS("/")); err != nil {
			panic(err)
		}
	}
	return m.disk, fmt.Sprint("boot-", m.boots)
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
	return cmp.Or(os.RemoveAll(m.dir), copyTree(survivors, vfs.OS(), m.dir))
}

// copyTree creates an empty directory if the source has none.
func copyTree(from, to vfs.FS, dir string) error {
	entries, err := from.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	err = cmp.Or(err, to.MkdirAll(dir, 0o750))
	for _, e := range entries {
		if name := filepath.Join(dir, e.Name()); e.IsDir() {
			err = cmp.Or(err, copyTree(from, to, name))
		} else {
			err = cmp.Or(err, copyFile(from, to, name))
		}
	}
	return err
}

func copyFile(from, to vfs.FS, name string) error {
	data, err := vfs.ReadFile(from, name, math.MaxInt32)
	if err != nil {
		return err
	}
	f, err := to.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}
