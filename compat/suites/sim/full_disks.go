package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// fullDiskSeeds is the first seed of the worlds whose lasting fault is that unequal disks fill. Odd seeds use object storage.
const fullDiskSeeds = 8 * pairSeeds

func (w *World) hasFullDisks() bool { return w.seed/pairSeeds == 8 }

const (
	smallReserve = 1 << 20
	floodBytes   = 16 << 10 // per record
	floodSegment = 4 * floodBytes
	// freeingTime bounds reads and deletions on full disks. It allows for leaders that resign, and for discarded replicas.
	// It counts from the last upload, because the largest flood alone takes about a minute to upload.
	freeingTime = 60 * time.Second
)

// fillDisks fills disks of different sizes, restarts brokers, and requires that reads and deletions work and that writes resume.
func (w *World) fillDisks() {
	parts := slices.DeleteFunc(slices.Clone(w.userParts()), func(p *Part) bool { return p.compacted || w.queue != nil && p == w.queue.source })
	if w.bucket != nil {
		w.bucket.hung = true
	}
	for _, b := range w.brokers {
		w.fill(b, smallReserve+w.rng.Int64N(smallReserve/8)<<(3*w.rng.IntN(3)))
	}
	w.idle(11 * time.Second)            // brokers read their free space
	if taken := w.flood(parts); taken { // with an even number of voters, no log is the median
		parts = slices.DeleteFunc(parts, func(p *Part) bool { return len(p.first)%2 == 0 })
	}
	w.idle(time.Duration(w.rng.IntN(8)) * time.Second)
	for _, b := range w.brokers {
		if w.seed/2%2 == 0 || w.chance(300) {
			b.crash([]vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash}[w.rng.IntN(2)])
		}
	}
	w.restart()
	ends := map[*Part]kafkaproto.Offset{}
	w.requireOnFullDisks("list the end of", parts, func(p *Part, done func(error)) {
		w.listEnd(p, func(end kafkaproto.Offset, err error) { ends[p] = max(ends[p], end); done(err) })
	})
	if w.bucket != nil {
		w.bucket.hung, w.healing = false, true // the store has no more faults, and the disks stay full
	}
	w.requireOnFullDisks("free", parts, func(p *Part, done func(error)) { done(w.free(p, ends[p])) })
	w.Stats.Tolerated += len(parts)
}

// flood writes large records with any acks. In half of the worlds another program takes most of some reserves meanwhile.
// It reports whether that has happened.
func (w *World) flood(parts []*Part) (taken bool) {
	const rounds = 200
	takenAt := w.rng.IntN(rounds / 2)
	if w.chance(500) {
		takenAt = -1
	}
	for i := range rounds {
		for _, b := range w.brokers {
			if i == takenAt && w.chance(700) {
				taken = true
				w.fill(b, smallReserve/4+w.rng.Int64N(smallReserve/4))
			}
		}
		p := parts[w.rng.IntN(len(parts))]
		if b := p.client.leader(); b != nil && b.serving() {
			records := w.oneRecord(p, batch.BuilderOptions{}, w.newValue(p)+strings.Repeat(" ", floodBytes))
			b.produce(p, records, produceOptions{acks: int16(w.rng.IntN(3) - 1)}, func(kafkaproto.Offset, error) {})
		}
		w.Step()
	}
	return taken
}

// idle lets time pass in which only the transactional producers act, because uploads stop at an open transaction.
func (w *World) idle(d time.Duration) {
	for end := w.clock.Now().Add(d); w.clock.Now().Before(end); {
		for _, t := range w.producers {
			t.step()
		}
		for _, b := range w.brokers {
			if b.up {
				b.store.Step()
			}
		}
		w.pass(100 * time.Millisecond)
		w.restart()
	}
}

// requireOnFullDisks repeats an operation on each partition until it has succeeded.
func (w *World) requireOnFullDisks(what string, parts []*Part, try func(*Part, func(error))) {
	left := map[*Part]error{}
	for _, p := range parts {
		left[p] = errors.New("no response")
	}
	uploaded := w.uploaded(parts)
	for deadline := w.clock.Now().Add(freeingTime); len(left) > 0; w.idle(2 * retryEvery) {
		if now := w.uploaded(parts); now > uploaded {
			uploaded, deadline = now, w.clock.Now().Add(freeingTime)
		}
		for _, p := range parts {
			if left[p] == nil {
				continue
			}
			if w.clock.Now().After(deadline) {
				w.fail("full-disks", "cannot %s %s for %v: %v\n%s", what, p.tp, freeingTime, left[p], w.state())
			}
			try(p, func(err error) {
				if err == nil {
					delete(left, p)
				} else if left[p] != nil {
					left[p] = err
				}
			})
		}
	}
}

// uploaded sums up the ends of the partitions' committed manifests.
func (w *World) uploaded(parts []*Part) (sum kafkaproto.Offset) {
	if w.bucket != nil {
		for _, p := range parts {
			sum += w.bucket.committed[p].End
		}
	}
	return sum
}

// listEnd finds the leader and lists its end offset, which needs a commit in the leader's term.
func (w *World) listEnd(p *Part, done func(kafkaproto.Offset, error)) {
	b := w.brokers[w.rng.IntN(len(w.brokers))]
	if !b.serving() {
		done(0, fmt.Errorf("%s is not serving", b))
		return
	}
	b.findLeader(p, func(leader *Broker, _ kafkaproto.LeaderEpoch, err error) {
		if err != nil {
			done(0, err)
			return
		}
		leader.listOffset(p.tp.Topic, -1, done)
	})
}

// free returns nil once no replica stores more than one segment below end. Unless eviction is due, it asks the leader to delete them.
func (w *World) free(p *Part, end kafkaproto.Offset) error {
	if b := p.client.leader(); b != nil {
		if ep := b.engine.ByID(p.id); !ep.Log().Config().Tiering.Enabled || ep.LastStable() < end {
			w.trim(ep, end)
		}
	}
	for _, b := range w.brokers {
		if ep := b.engine.ByID(p.id); b.up && ep != nil && ep.Offline() == nil && ep.Log().FirstStored() < min(end, ep.HighWatermark()) &&
			ep.Size() > floodSegment+floodBytes {
			return fmt.Errorf("%s stores %d bytes from offset %d; want none below %d", b, ep.Size(), ep.Log().FirstStored(), end)
		}
	}
	return nil
}

func (w *World) trim(ep *engine.Partition, end kafkaproto.Offset) {
	if end = min(end, ep.HighWatermark()); ep.Alone() {
		_, _ = ep.DeleteRecords(end) // free repeats it
	} else {
		ep.MoveLogStart(end)
	}
}

// checkDiscards verifies each replica that a full disk has just taken offline: the bucket has its retained records, and a
// majority of the partition's other replicas has synced or uploaded every record that it knew to be committed.
func (s *objectStore) checkDiscards(p *Part) {
	w := s.w
	for _, b := range w.brokers {
		ep := b.holds[p.id]
		if !b.running(b.boot) || ep == nil || s.discarded[ep] || !strings.Contains(fmt.Sprint(ep.Offline()), "the disk filled before") {
			continue
		}
		s.discarded[ep] = true
		w.Stats.Discards++
		hw, safe, complete, voters := ep.HighWatermark(), s.committed[p].End, 0, len(ep.Members().Voters)
		for _, other := range w.brokers {
			if op := other.holds[p.id]; other != b && op != nil && !s.discarded[op] {
				voters = min(voters, len(op.Members().Voters)) // a full replica does not learn of its demotion
				if safe = max(safe, op.LogStart()); op.Log().SyncedOffset() >= hw {
					complete++
				}
			}
		}
		if hw > safe || complete <= voters/2 {
			w.fail("discard", "%s discards %s with the offsets below %d; those below %d are uploaded or deleted, and %d of %d replicas have all",
				b, p.tp, hw, safe, complete, voters)
		}
	}
}
