package engine

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/group"
)

// A reader waits for a busy group with doubling pauses, about 50 ms in all. No round trip is part of that.
const (
	firstLockPause = 50 * time.Microsecond
	lastLockPause  = 30 * time.Millisecond
)

// Nearest picks the broker that a reader at off is sent to by the leader, out of those near the reader
// (KIP-392): its replica is in sync, has the log up to off, and of such replicas most; of equal ones the
// highest number decides, as in Kafka. false: the reader stays here.
func (p *Partition) Nearest(near []kafkaproto.NodeID, off kafkaproto.Offset) (kafkaproto.NodeID, bool) {
	best, _ := p.nearest(near, off)
	return best, best != noNode
}

// NearestIsDue reports whether Nearest will pick a broker within seconds, because the records before off are on the
// Detour to it. The leader should then serve nothing: a reader that it serves stays ahead of that broker.
func (p *Partition) NearestIsDue(near []kafkaproto.NodeID, off kafkaproto.Offset) bool {
	_, due := p.nearest(near, off)
	return due && off < p.HighWatermark()
}

func (p *Partition) nearest(near []kafkaproto.NodeID, off kafkaproto.Offset) (best kafkaproto.NodeID, due bool) {
	r := p.rep.Load()
	if r == nil {
		return noNode, false
	}
	lead := r.lead.Load()
	could := func(n kafkaproto.NodeID) bool {
		return n != r.e.self && slices.Contains(near, n) && slices.Contains(lead.InSync, n) && !r.e.isDead(n) && r.hasRoom(n)
	}
	if !lead.Leading || !slices.ContainsFunc(lead.InSync, could) { // this is asked with each fetch
		return noNode, false
	}
	best, most := noNode, uint64(0)
	if !r.lockForReader() {
		return noNode, false
	}
	defer r.mu.Unlock()
	if r.dead != nil {
		return noNode, false
	}
	r.g.Progress(func(id uint64, pr group.Progress) {
		n, known := r.nodes[id]
		better := known && could(n) && (pr.Match > most || pr.Match == most && n > best)
		if !better {
			return
		}

		// Under load a distant follower trails by more entries than Reaches looks at.
		reaches := r.commits.reaches(pr.Match, off) || r.g.Reaches(pr.Match, off)
		if r.detours != nil {
			f := r.detouredOf(id)
			reaches = reaches || off <= f.has
			due = due || pr.Match < f.last
		}
		if reaches {
			best, most = n, pr.Match
		}
	})
	return best, due
}

// lockForReader takes mu, unless its holder keeps it so long that it may be waiting for the disk.
func (r *replicated) lockForReader() bool {
	for pause := firstLockPause; !r.mu.TryLock(); pause *= 2 {
		if pause > lastLockPause {
			return false
		}
		task.Pause(r.e.clock, pause, nil)
	}
	return true
}
