package store

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	descriptorRetry = 20 * time.Millisecond
	warnEvery       = time.Minute
)

// outOfDescriptors reports whether an open failed at the process's or the system's limit on open files.
func outOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// descriptorWait carries steps that must not fail through a shortage of file descriptors. A failed open has
// written and lost nothing, so unlike a failed sync it is safe to repeat. It wraps the store's file system so that
// every directory sync is covered, including the journal's.
type descriptorWait struct {
	vfs.FS
	dir     string
	clock   clock.Clock
	log     *slog.Logger
	started bool // false during Open, when nothing else would release a descriptor
	closing chan struct{}
	warning rateLimit
}

func newDescriptorWait(o *Options) *descriptorWait {
	return &descriptorWait{FS: o.FS, dir: o.Dir, clock: o.Clock, log: o.Logger, closing: make(chan struct{})}
}

// SyncDir implements vfs.FS.
func (d *descriptorWait) SyncDir(dir string) error {
	return d.sync(func() error { return d.FS.SyncDir(dir) })
}

// sync runs a step that opens a file to sync it. If the open fails, syncfs takes its place, because that
// descriptor is already open. Without syncfs it waits. The step must stop at its first error: a sync failure joined
// to a failed open would be retried.
func (d *descriptorWait) sync(step func() error) error {
	return d.retry(func() error {
		err := step()
		if outOfDescriptors(err) {
			if fsErr := d.SyncFS(d.dir); !errors.Is(fsErr, vfs.ErrUnsupported) {
				return fsErr
			}
		}
		return err
	})
}

// retry repeats an idempotent step until it has the descriptors it needs, or the store closes.
func (d *descriptorWait) retry(step func() error) error {
	for {
		err := step()
		if !outOfDescriptors(err) || !d.started {
			return err
		}
		if d.warning.allow(d.clock.Now(), warnEvery) {
			d.log.Warn("out of file descriptors; storage waits until one is free; raise ulimit -n or lower max.connections",
				"error", err)
		}
		if !task.Pause(d.clock, descriptorRetry, d.closing) {
			return step()
		}
	}
}

// rateLimit allows an action once per interval.
type rateLimit struct{ last atomic.Pointer[time.Time] }

func (r *rateLimit) allow(now time.Time, interval time.Duration) bool {
	last := r.last.Load()
	return (last == nil || now.Sub(*last) >= interval) && r.last.CompareAndSwap(last, &now)
}
