package tail

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	diskBytes = 64 << 20
	fileBytes = 128 << 10
)

// busyFiles returns files that have each buffered one byte, and a function for the disk space that they have reserved.
func busyFiles(t *testing.T, p *Pool) (files []*File, reserved func() int64) {
	t.Helper()
	disk := vfs.Inject(vfs.Memory())
	disk.SetBudget(diskBytes)
	for i := range 20 {
		f := create(t, p, disk, fmt.Sprint("/", i))
		_, err := f.WriteAt(make([]byte, fileBytes), 0)
		check(t, err)
		_, err = f.Append([]byte{1}, fileBytes)
		check(t, err)
		files = append(files, f)
	}
	return files, func() int64 {
		free, err := disk.Free("/")
		check(t, err)
		return diskBytes - free - int64(len(files))*(fileBytes+1)
	}
}

func TestReservationsAreGivenBack(t *testing.T) {
	for name, release := range map[string]func(*Pool, []*File){
		"idle": func(p *Pool, _ []*File) {
			for range idleSweeps + 1 {
				check(t, p.Sweep())
			}
		},
		"disk nearly full": func(p *Pool, _ []*File) {
			p.SetSpare(-1)
			check(t, p.Sweep())
		},
		"closed": func(_ *Pool, files []*File) {
			for _, f := range files {
				check(t, f.Close())
			}
		},
	} {
		p := NewPool(1 << 20)
		files, reserved := busyFiles(t, p)
		if check(t, p.Sweep()); reserved() == 0 {
			t.Fatal("busy files have no reservation")
		}
		if release(p, files); reserved() != 0 || p.space.held != 0 {
			t.Errorf("%s: %d bytes stay reserved, and %d are counted", name, reserved(), p.space.held)
		}
	}
}

func TestReservationsTakeAShareOfTheSpareSpace(t *testing.T) {
	for _, spare := range []int64{0, 1 << 20} {
		p := NewPool(1 << 20)
		p.SetSpare(spare)
		if _, reserved := busyFiles(t, p); reserved() > spare/spareShare || (reserved() > 0) != (spare > 0) {
			t.Errorf("%d of %d spare bytes are reserved", reserved(), spare)
		}
	}
}

// greedyFile fails like ext4, which keeps the part of a reservation that it could allocate.
type greedyFile struct{ vfs.File }

func (f greedyFile) Reserve(off, n int64) error {
	if err := vfs.Reserve(f.File, off, n/2); err != nil {
		return err
	}
	return syscall.ENOSPC
}

func TestFailedReservationIsGivenBack(t *testing.T) {
	disk := vfs.Inject(vfs.Memory())
	disk.SetBudget(1000)
	under, err := vfs.Create(disk, "/f")
	check(t, err)
	_, err = NewPool(1<<20).Wrap(greedyFile{under}).Append(make([]byte, 100), 0)
	check(t, err)
	if free, err := disk.Free("/"); free != 900 {
		t.Errorf("%d of 1,000 bytes are free after an append of 100: %v", free, err)
	}
}

func TestReclaimFreesWhatAKillLeft(t *testing.T) {
	f, err := vfs.Create(vfs.OS(), filepath.Join(t.TempDir(), "f"))
	check(t, err)
	defer func() { check(t, f.Close()) }()
	_, err = f.WriteAt([]byte("kept"), 0)
	check(t, err)
	if err = vfs.Reserve(f, 4, maxReserve); errors.Is(err, vfs.ErrUnsupported) {
		isolate.SkipUnlessRequired(t, "the temporary directory's file system cannot reserve space")
	}
	check(t, err)
	before := vfs.HasReserved(f)
	NewPool(0).Wrap(f).Reclaim()
	if size, err := f.Size(); !before || vfs.HasReserved(f) || size != 4 {
		t.Errorf("reserved: %v before, %v after; size %d: %v", before, vfs.HasReserved(f), size, err)
	}
}
