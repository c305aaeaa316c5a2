package pace

import "context"

const (
	// maxUnsynced is how many unsynced bytes all Writers of a disk share. A volume of 125 MiB/s writes them in 32 ms.
	maxUnsynced = 4 << 20
	// minStep is the smallest share. Below it, the fixed cost of a sync would limit the rate.
	minStep = 256 << 10
)

// Writer syncs a large file in steps while it is written, so that a commit waits for one step and not for the whole file.
// The file's owner still syncs it at the end. A Writer is for one goroutine. Without a Priority it adds no sync.
type Writer struct {
	priority *Priority
	sync     func() error
	unsynced int64
	err      error // of a sync, which must not be retried
}

// NewWriter begins a file that sync makes durable. The caller must close the Writer.
func (p *Priority) NewWriter(sync func() error) *Writer {
	if p != nil {
		p.writers.Add(1)
	}
	return &Writer{priority: p, sync: sync}
}

// step returns how many unsynced bytes make a Writer sync.
func (p *Priority) step() int64 {
	share := maxUnsynced / max(p.writers.Load(), 1)
	if p.Congested() {
		share = min(share, StepBytes)
	}
	return max(share, minStep)
}

// Write calls write, which adds n bytes to the file, and syncs the file if they complete a step.
func (w *Writer) Write(n int, write func() error) error {
	if w.err != nil {
		return w.err
	}
	if w.priority == nil {
		return write()
	}

	w.unsynced += int64(n)
	if w.unsynced < w.priority.step() {
		return write()
	}
	return w.finishStep(write)
}

// Flush syncs an incomplete step.
func (w *Writer) Flush() error {
	if w.err != nil || w.unsynced == 0 {
		return w.err
	}
	return w.finishStep(func() error { return nil })
}

// finishStep waits until the steps in progress leave enough of maxUnsynced. That queue has no time limit, unlike the wait
// for a turn, or hundreds of Writers would flood the disk. It is first in, first out, so none starves.
func (w *Writer) finishStep(write func() error) error {
	p := w.priority
	weight := min(w.unsynced, maxUnsynced)
	if err := p.syncing.Acquire(context.Background(), weight); err != nil {
		return err
	}
	defer p.syncing.Release(weight)

	if err := write(); err != nil {
		return err
	}
	p.Do(func() { w.err = w.sync() })
	p.copied.Add(w.unsynced)
	w.unsynced = 0
	return w.err
}

// Close returns the Writer's share to the others. It syncs nothing, and may be called again.
func (w *Writer) Close() {
	if w.priority != nil {
		w.priority.writers.Add(-1)
	}
	w.priority = nil
	w.unsynced = 0
}
