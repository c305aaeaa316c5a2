package engine

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/headroom"
)

// credit bounds the uncommitted bytes of all partitions that this broker leads by what their followers can still write.
//
// Each beat of a peer reports its free space. It writes a leader's records down to half of its reserve, and every other
// broker may be a leader, so this broker gets an equal share of the space above that. The share must cover what was
// uncommitted when the beat arrived and what has been accepted since, whichever partition it belongs to.
type credit struct {
	accepted atomic.Int64 // bytes proposed since the start
	settled  atomic.Int64 // those that are committed, or whose leadership has ended

	mu    sync.Mutex
	peers map[kafkaproto.NodeID]peerCredit
}

// peerCredit is a peer's last report.
type peerCredit struct {
	free, reserve int64
	limit         int64 // for credit.accepted
}

// The limits of a broker that is full, and of one whose free space is unknown.
const (
	noCredit  = math.MinInt64
	unlimited = math.MaxInt64
)

// FreeSpace returns the free bytes of this broker's disk and its reserve, or zeros if it keeps no reserve.
func (e *Engine) FreeSpace() (free, reserve int64) { return e.store.FreeSpace() }

// AtMaxLogs reports whether the open file limit prevents new partitions on this broker.
func (e *Engine) AtMaxLogs() bool { return e.store.AtMaxLogs() }

// BrokerSpace takes the FreeSpace of another broker. It must be called for each beat, because that renews the credit.
func (e *Engine) BrokerSpace(n kafkaproto.NodeID, free, reserve int64) {
	c := &e.credit
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.peers, n); reserve == 0 {
		return
	}
	if c.peers == nil {
		c.peers = make(map[kafkaproto.NodeID]peerCredit)
	}
	share := min(free-headroom.Records.Floor(reserve)/2, unlimited/2) / int64(len(c.peers)+1)
	c.peers[n] = peerCredit{free, reserve, c.settled.Load() + share}
}

// creditOf returns up to which value of credit.accepted a broker can write batches of a priority.
func (e *Engine) creditOf(n kafkaproto.NodeID, p headroom.Priority) int64 {
	peer, full := peerCredit{limit: unlimited}, false
	if n == e.self {
		peer.free, peer.reserve = e.FreeSpace()
		full = e.Full()
	} else {
		full = e.isFull(n)
		e.credit.mu.Lock()
		if reported, ok := e.credit.peers[n]; ok {
			peer = reported
		}
		e.credit.mu.Unlock()
	}
	if p == headroom.DeadLetters && peer.reserve > 0 { // a share-partition has only one batch of them in flight
		full, peer.limit = peer.free < p.Floor(peer.reserve), unlimited
	}
	if full {
		return noCredit
	}
	return peer.limit
}

// debt is a leader's part of the bytes that are accepted and not settled. Two sums replace a list of batches: the older
// one is settled as a whole, and the newer one then takes its place. The group's lock guards it.
type debt struct {
	older, newer       int64
	olderEnd, newerEnd kafkaproto.Offset
	// checkedTo is the value of credit.accepted below which records need no check until the next tick.
	checkedTo int64
}

func (d *debt) add(c *credit, size int, end kafkaproto.Offset) {
	c.accepted.Add(int64(size))
	d.newer, d.newerEnd = d.newer+int64(size), end
}

// settle returns the credit of the batches below the high watermark, or of all.
func (d *debt) settle(c *credit, hw kafkaproto.Offset, all bool) {
	var paid int64
	switch {
	case all || hw >= d.newerEnd:
		paid, d.older, d.newer, d.olderEnd = d.older+d.newer, 0, 0, 0
	case hw >= d.olderEnd:
		paid, d.older, d.newer, d.olderEnd = d.older, d.newer, 0, d.newerEnd
	}
	if paid > 0 {
		c.settled.Add(paid)
	}
}

// spaceSurvey says which running voters can write another batch.
type spaceSurvey struct {
	full         []kafkaproto.NodeID // those that cannot
	usable       int                 // the number of the others
	limit        int64               // the lowest credit of the others
	blocksQuorum bool                // there is no majority without a full one
}

// survey compares the voters' credit with a value of credit.accepted.
func (r *replicated) survey(p headroom.Priority, accepted int64) spaceSurvey {
	s, conf := spaceSurvey{limit: unlimited}, r.g.Conf()
	for _, voters := range [...][]uint64{conf.VotersOutgoing, conf.Voters} {
		var buf [8]uint64
		usable := buf[:0]
		for _, id := range voters {
			node, known := r.nodes[id]
			if !known || r.followers.get(id).unfit || r.e.isDead(node) {
				continue
			}
			if limit := r.e.creditOf(node, p); accepted <= limit {
				usable, s.limit = append(usable, id), min(s.limit, limit)
			} else if !slices.Contains(s.full, node) {
				s.full = append(s.full, node)
			}
		}
		if len(s.full) > 0 {
			// A broker that has been down since this one started is not known to be dead, and a snapshot may not fit.
			first, _ := r.p.log.RaftStorage().FirstIndex() // it never fails
			usable = slices.DeleteFunc(usable, func(id uint64) bool {
				return !r.e.lives(r.nodes[id]) || id != r.self && r.progressOf(id).Match+1 < first
			})
		}
		s.usable = len(usable)
		s.blocksQuorum = s.blocksQuorum || len(s.full) > 0 && s.usable <= len(voters)/2
	}
	return s
}

// checkCredit rejects a batch that too few replicas have the space to write.
func (r *replicated) checkCredit(w *proposal) error {
	accepted := r.e.credit.accepted.Load()
	if accepted < r.debt.checkedTo || !r.g.Role().Leading {
		return nil
	}
	p := r.p.log.PriorityOf(w.b, w.o.Producer.Origin)
	if p == headroom.Internal {
		return nil
	}
	s := r.survey(p, accepted)
	belowMinISR := len(s.full) > 0 && s.usable < r.minInSync()
	switch leaderFull := slices.Contains(s.full, r.e.self); {
	case leaderFull, s.blocksQuorum && !r.failover.ready.Load(), belowMinISR && w.o.All:
		return kafkaproto.Faultf(kerr.KafkaStorageError, "%s cannot take records: %s", r.p.tp, describeFull(s.full))
	case p == headroom.Records && !belowMinISR:
		r.debt.checkedTo = s.limit
	}
	return nil
}

// fullDisksNote names the voters with full disks, for the end of an error message. It needs no lock.
func (r *replicated) fullDisksNote() string {
	full := slices.DeleteFunc(slices.Clone(*r.voters.Load()), r.hasRoom)
	if len(full) == 0 {
		return ""
	}
	return "; " + describeFull(full)
}

func describeFull(nodes []kafkaproto.NodeID) string {
	if slices.Sort(nodes); len(nodes) == 1 {
		return fmt.Sprintf("the disk of broker %d is nearly full", nodes[0])
	}
	return fmt.Sprintf("the disks of brokers %v are nearly full", nodes)
}
