package assembly

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// openBatch is how many replicas of new topics a metadata change may have to wait for.
	openBatch = 100
	// openPause lies between two batches, so that a waiting metadata change gets the lock first.
	openPause = time.Millisecond
)

// openQueue lists the new partitions that are opened in batches after their image was published (N3). They have no files
// yet, so a deletion, a reassignment or a restart has nothing to undo.
type openQueue struct {
	mu      sync.Mutex
	order   []kafkaproto.TopicID
	next    map[kafkaproto.TopicID]int // the first partition that no batch has included
	waiters []openWaiter
	closed  bool
}

type openWaiter struct {
	topics []kafkaproto.TopicID
	done   func()
}

// queueNewTopics queues the new topics whose replicas do not fit into one batch. The caller holds retry.mu.
//
// The first image and a restore bring existing logs, coordinators expect their topics to be open, and the clients of a
// single-node broker never see a partition without a leader. None of those is queued. Nor are added partitions, because
// running producers use them as soon as Metadata lists them.
func (s *partitionSet) queueNewTopics(old, img *meta.Image, changes []meta.Change) {
	if s.b.peers == nil || old.Version() == 0 || old.Restoring() || img.Restoring() {
		return
	}

	room := openBatch
	for _, c := range changes {
		if c.Old != nil || c.New.Internal || img.Seeding(c.New) {
			continue
		}

		if end, replicas := s.fit(c.New, 0, room); end >= len(c.New.Partitions) {
			room -= replicas
			continue
		}

		s.queue.add(c.New.ID)
		s.wakeQueue(openPause)
	}
}

// fit returns the end of the longest range of partitions from first that has at most room replicas on this broker.
func (s *partitionSet) fit(t *meta.Topic, first, room int) (end, replicas int) {
	for end = first; end < len(t.Partitions); end++ {
		if _, here := t.Partitions[end].ReplicaOn(s.b.Controller.NodeID()); !here {
			continue
		}
		if replicas == room {
			break
		}
		replicas++
	}
	return end, replicas
}

// openQueued opens one batch, and completes the requests that have waited for it.
func (s *partitionSet) openQueued(context.Context) time.Duration {
	s.retry.mu.Lock()
	specs, finished := s.nextBatch()
	s.openAndPublish(specs)
	more := s.queue.remove(finished)
	s.retry.mu.Unlock()

	s.queue.notify()
	if more {
		return openPause
	}
	return task.Idle
}

// nextBatch returns the specs by the current image, and how many topics at the head of the queue they finish.
func (s *partitionSet) nextBatch() (specs []engine.Spec, finished int) {
	for _, id := range s.queue.topics() {
		if t := s.img.TopicByID(id); t != nil {
			first := s.queue.firstQueued(t)
			end, _ := s.fit(t, first, openBatch-len(specs))
			s.queue.advance(id, end)

			local, _ := s.configure(t, slices.Repeat([]bool{true}, end))
			hasFailed := func(spec engine.Spec) bool { return int(spec.ID.Partition) < first }
			specs = append(specs, slices.DeleteFunc(local, hasFailed)...)
			if end < len(t.Partitions) {
				break
			}
		}
		finished++
	}
	return specs, finished
}

// whenOpen calls done once no partition of the topics is queued, or the broker stops.
func (s *partitionSet) whenOpen(topics []string, done func()) {
	w := openWaiter{done: done}
	img := s.b.Controller.Image()
	for _, name := range topics {
		if t := img.Topic(name); t != nil {
			w.topics = append(w.topics, t.ID)
		}
	}

	if !s.queue.hold(w) {
		done()
	}
}

// add queues a topic's partitions, including those that it gains later.
func (q *openQueue) add(id kafkaproto.TopicID) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if !q.hasLocked(id) {
		q.order = append(q.order, id)
		q.next[id] = 0
	}
}

func (q *openQueue) hasLocked(id kafkaproto.TopicID) bool {
	_, queued := q.next[id]
	return queued
}

func (q *openQueue) topics() []kafkaproto.TopicID {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.order
}

// firstQueued returns the number of partitions if none is queued.
func (q *openQueue) firstQueued(t *meta.Topic) int {
	q.mu.Lock()
	defer q.mu.Unlock()

	if next, queued := q.next[t.ID]; queued {
		return next
	}
	return len(t.Partitions)
}

func (q *openQueue) advance(id kafkaproto.TopicID, next int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.next[id] = next
}

// remove drops the first n topics, and reports whether others remain.
func (q *openQueue) remove(n int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	for _, id := range q.order[:n] {
		delete(q.next, id)
	}
	q.order = q.order[n:]
	return len(q.order) > 0
}

// hold keeps a waiter and returns true, unless it has nothing to wait for.
func (q *openQueue) hold(w openWaiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.closed || !slices.ContainsFunc(w.topics, q.hasLocked) {
		return false
	}
	q.waiters = append(q.waiters, w)
	return true
}

func (q *openQueue) notify() {
	q.mu.Lock()
	waiters := q.waiters
	q.waiters = nil
	q.mu.Unlock()

	for _, w := range waiters {
		if !q.hold(w) {
			w.done()
		}
	}
}

// close releases the waiters. Their changes are committed, and the next start opens the partitions.
func (q *openQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()

	q.notify()
}
