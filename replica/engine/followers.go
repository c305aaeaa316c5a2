package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// Follower is another replica as its leader sees it.
type Follower struct {
	Node kafkaproto.NodeID
	// Records and Bytes are what it lacks; what is on its way counts.
	Records, Bytes int64
	// Behind is how long ago it had everything.
	Behind time.Duration
	// SnapshotBytes is the part of Bytes that has been sent in a snapshot that is not installed yet.
	SnapshotBytes int64
	// Added is true if a reassignment adds the replica while all others are available, so no redundancy depends on it.
	Added bool
}

// followers is what a leader notes at each tick, for whoever asks without the group's lock.
type followers struct {
	sync.Mutex
	all []noted
	// failsOver: the partition has two replicas and continues on either once both have caught up.
	failsOver bool
}

type noted struct {
	id       uint64
	node     kafkaproto.NodeID
	match    uint64
	since    time.Time // when it last had everything; zero if it has
	caughtUp bool
	session  uint64 // of its broker, for which caughtUp holds
	shipped  int64  // bytes of a snapshot, since match last changed

	has      kafkaproto.Offset // it has all records before this; -1 if that is unknown
	onDetour bool              // further records are on the Detour to it
}

// noteShipped records how much of a snapshot has been sent to a replica.
func (f *followers) noteShipped(id uint64, bytes int64) {
	f.Lock()
	defer f.Unlock()
	for i := range f.all {
		if f.all[i].id == id {
			f.all[i].shipped = bytes
		}
	}
}

// note keeps how far the replicas are. The caller holds the group's lock and leads.
func (r *replicated) note() {
	r.seen.Lock()
	defer r.seen.Unlock()
	before := r.seen.all // in the same order, so each is read before it is overwritten
	r.seen.all = r.seen.all[:0]
	r.seen.failsOver = r.failover.Enabled
	r.g.Progress(func(id uint64, p group.Progress) {
		node, known := r.nodes[id]
		if id == r.self || !known {
			return
		}
		n := noted{id: id, node: node, match: p.Match}
		if i := len(r.seen.all); i < len(before) && before[i].id == id && before[i].match == p.Match {
			n.shipped = before[i].shipped
		}
		n.caughtUp, n.session = r.hasCaughtUp(id, &p)
		r.noteReach(&n, &p)
		if p.Match < p.LastIndexHere {
			n.since = r.behindSince(id)
		}
		r.seen.all = append(r.seen.all, n)
	})
}

// behindSince returns when a follower that lags last had everything. The caller holds mu and leads.
func (r *replicated) behindSince(id uint64) time.Time {
	f := r.followers.edit(id)
	if f.behindSince.IsZero() {
		f.behindSince = r.e.clock.Now().Add(-time.Duration(r.ticks-f.caughtAt) * tickEvery)
	}
	return f.behindSince
}

// behind returns how long ago the follower had everything.
func (n *noted) behind(now time.Time) time.Duration {
	if n.since.IsZero() {
		return 0
	}
	return max(now.Sub(n.since), 0)
}

// Followers gives the other replicas, when this broker leads the partition; what a leader has seen at its
// last tick. One that cannot be looked up is left out.
func (p *Partition) Followers() []Follower {
	r := p.rep.Load()
	if r == nil || !r.lead.Load().Leading {
		return nil
	}
	r.seen.Lock()
	seen := slices.Clone(r.seen.all) // looking up may wait for the disk, and a tick for the lock
	r.seen.Unlock()
	now := r.e.clock.Now()
	all := make([]Follower, 0, len(seen))
	for _, n := range seen {
		records, bytes, err := p.log.Behind(n.match)
		if err == nil {
			all = append(all, Follower{
				Node: n.node, Records: records, Bytes: bytes, Behind: n.behind(now), SnapshotBytes: n.shipped, Added: !r.restores(n.id),
			})
		}
	}
	return all
}
