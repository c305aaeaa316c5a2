package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// fillerFile takes up the free space of a full disk.
const fillerFile = "filler"

// fullDisk is F15: a file takes all the room that a broker's disk has, and goes again.
func (w *world) fullDisk() fault {
	if !w.disks {
		return w.kill()
	}
	one := w.some(1)[0]
	name := filepath.Join(w.brokers[one].DataDir(), fillerFile)
	if err := fill(name); err != nil {
		w.t.Errorf("fill the disk of %d: %v", one, err)
	}
	return fault{what: fmt.Sprintf("the disk of %d is full", one), lasts: w.upTo(10 * time.Second), goesOn: true, undo: func() {
		if err := os.Remove(name); err != nil {
			w.t.Error(err)
		}
		if w.store != nil {
			// A full follower may have discarded a tiered replica. Until its successor votes, the next fault would be a second one.
			w.sluice("cluster", "wait", "--healthy")
		}
	}}
}

// fill makes a file of all that is free.
func fill(name string) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	at := int64(0)
	for step := int64(256 << 20); step >= 4096; {
		switch err := allocate(f, at, step); err {
		case nil:
			at += step
		case syscall.ENOSPC:
			step /= 2
		case syscall.EINTR:
		default:
			return err
		}
	}
	return nil
}
