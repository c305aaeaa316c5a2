package api

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// watchLinger is how long a session stays registered with its partitions after a fetch has waited. It bounds the time for
// which a consumer that has left slows down producers and keeps deleted partitions in memory.
const watchLinger = time.Second

// fetchWatch wakes a parked fetch when one of its partitions moves. For an incremental fetch it also marks that partition in
// the session. It has one owner at a time: a fetch, or an idleWatch.
type fetchWatch struct {
	waiter atomic.Pointer[fetchOp]
	armed  atomic.Bool // folds a burst of moves into one evaluation

	// The partitions are those that the session's members had in a generation of the topics.
	partitions []watchedPartition
	topics     *topicTable
	members    uint64
	since      uint64 // Moves after this value of the session's marks are marked.
}

type watchedPartition struct {
	partition *engine.Partition
	watcher   *engine.Watcher
}

// newWatcher returns a watcher that marks a slot, unless that is nil.
func (w *fetchWatch) newWatcher(s *fetchSession, slot *sessionSlot) *engine.Watcher {
	var watcher *engine.Watcher
	watcher = engine.NewWatcher(func() {
		watcher.Arm()
		if slot != nil {
			s.mark(slot)
		}
		w.wake()
	})
	return watcher
}

func (w *fetchWatch) wake() {
	if !w.armed.CompareAndSwap(true, false) {
		return
	}
	if op := w.waiter.Load(); op != nil {
		op.b.spawn(func() {
			w.armed.Store(true)
			op.evaluate(false)
		})
	}
}

// attach makes every later move of a fetch's partitions wake it. The caller must evaluate the fetch afterwards.
func (w *fetchWatch) attach(op *fetchOp) {
	w.waiter.Store(op)
	w.armed.Store(true)

	fc := op.fc
	topics := op.b.topics.Load()
	if w.topics == topics && w.members == fc.members {
		return
	}
	w.release()
	w.topics = topics
	w.members = fc.members
	w.partitions = make([]watchedPartition, 0, len(fc.parts))

	watcher := w.newWatcher(nil, nil)
	for _, part := range fc.parts {
		// If the topics have changed again, the next fetch registers again.
		t, err := op.b.topic(part.topic, part.id, op.r.Version >= 13)
		if err != nil || part.partition < 0 || int(part.partition) >= len(t.Partitions) {
			continue
		}
		p := t.Partitions[part.partition]
		if p == nil {
			continue
		}
		if !fc.full {
			watcher = w.newWatcher(fc.session, part.slot)
		}
		p.Watch(watcher)
		w.partitions = append(w.partitions, watchedPartition{partition: p, watcher: watcher})
	}
	if !fc.full {
		w.since = fc.session.marks.Add(1)
	}
}

// detach ends the wait of a fetch. An incremental one leaves the registrations to the next fetch of its session.
func (w *fetchWatch) detach(op *fetchOp) {
	w.waiter.Store(nil)
	if op.fc.full || !op.fc.session.watch.put(w, op.b.Clock) {
		w.release()
	}
}

func (w *fetchWatch) release() {
	for _, p := range w.partitions {
		p.partition.Unwatch(p.watcher)
	}
	w.partitions = nil
	w.topics = nil
}

// idleWatch holds a session's fetchWatch between two fetches, for at most watchLinger.
type idleWatch struct {
	mu     sync.Mutex
	watch  *fetchWatch
	expiry clock.Timer
	closed bool
}

// take returns nil if there is no watch, or another fetch of the session has it.
func (i *idleWatch) take() *fetchWatch {
	i.mu.Lock()
	defer i.mu.Unlock()
	w := i.watch
	i.watch = nil
	return w
}

// put reports whether it has taken ownership of a watch.
func (i *idleWatch) put(w *fetchWatch, c clock.Clock) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.closed || i.watch != nil {
		return false
	}

	i.watch = w
	if i.expiry == nil {
		i.expiry = c.AfterFunc(watchLinger, i.release)
	} else {
		i.expiry.Reset(watchLinger)
	}
	return true
}

func (i *idleWatch) release() {
	if w := i.take(); w != nil {
		w.release()
	}
}

// close is called when the session ends.
func (i *idleWatch) close() {
	i.mu.Lock()
	i.closed = true
	if i.expiry != nil {
		i.expiry.Stop()
	}
	i.mu.Unlock()
	i.release()
}
