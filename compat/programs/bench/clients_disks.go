package main

import (
	"errors"
	"time"

	"golang.org/x/sync/errgroup"
)

// writeBackPause separates the syncs that stand in for the kernel's writeback.
const writeBackPause = 200 * time.Millisecond

// sustainedDisks makes a short run show the rate that a system sustains on its volumes.
type sustainedDisks struct {
	volumes volumes
	// unsynced marks a system that leaves its writes to the kernel. The kernel starts on them only after gigabytes, and in a
	// long run never stops again. With only a final sync, the volumes would idle for most of a short run.
	unsynced bool
}

// writeBack keeps an unsynced system's volumes writing. The caller must call finish, which returns when all is on the devices.
func (d sustainedDisks) writeBack() (finish func() error) {
	finished := make(chan struct{})

	var writers errgroup.Group
	for _, v := range d.volumes {
		writers.Go(func() error { return d.syncUntil(finished, v.Dir) })
	}

	return func() error {
		close(finished)
		return writers.Wait()
	}
}

func (d sustainedDisks) syncUntil(finished <-chan struct{}, dir string) (failures error) {
	for last := false; !last; {
		var due <-chan time.Time
		if d.unsynced {
			due = time.After(writeBackPause)
		}

		select {
		case <-due:
		case <-finished:
			last = true
		}
		_, err := command("sync", "--file-system", dir)
		failures = errors.Join(failures, err)
	}
	return failures
}
