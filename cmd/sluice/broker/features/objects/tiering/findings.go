package tiering

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// downPatience is how long a removal waits for a broker that is down, so that a lost broker can be drained.
const downPatience = 10 * time.Minute

// Finding is what a replica reports to its leader while it knows of bad objects.
type Finding struct {
	ID kafkaproto.PartitionID
	// Supplied is the digest of the marked objects once the bucket has all that the replica has of them, and otherwise 0.
	Supplied uint64
	// Bad are the objects and manifests on which the replica's reads fail.
	Bad []bucket.Name
}

// digest identifies a list of bad objects. It is 0 if they all end before an offset.
func digest(bad []bucket.Object, from kafkaproto.Offset) uint64 {
	if endingAfter(bad, from) == len(bad) {
		return 0
	}
	h := fnv.New64a()
	for _, o := range bad {
		_, _ = h.Write([]byte(o.Name.String())) // it never fails
	}
	return max(h.Sum64(), 1)
}

// Findings returns those of this broker's replicas. Without the ownership there are none, because the prefix may be
// the wrong one.
func (c *Confirmer) Findings() (all []Finding) {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.o.Tenure() == 0 {
		return nil
	}
	for _, r := range c.all {
		f := Finding{ID: r.log.ID(), Supplied: r.suppliedAll}
		for _, o := range c.o.Reader.BadObjects(prefixOf(r.log)) {
			f.Bad = append(f.Bad, o.Name)
		}
		if f.Bad = f.Bad[:min(len(f.Bad), maxBad)]; r.committed.State != bucket.Off && len(r.bad)+len(f.Bad) > 0 {
			all = append(all, f)
		}
	}
	return all
}

// marks returns the digest of the objects that a log's manifest marks. It reports false while the first attempt to
// read the manifest of an earlier term is running.
func (c *Confirmer) marks(l *store.Log, term uint64) (marked uint64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.byLog[l]
	if r == nil {
		return 0, true
	}
	return digest(r.bad, l.StartOffset()), r.found == r.committed || r.committed.Manifest.Term == term || r.failures > 0 || c.o.Tenure() == 0
}

// peer is what a leader knows of the replica on one broker, which may be its own.
type peer struct {
	supplied uint64
	downAt   time.Duration // when a removal first found the broker down, or 0
	warned   bool
}

// Found takes the finding of a broker's replica. It does nothing unless this broker leads the partition.
func (s *Service) Found(from kafkaproto.NodeID, f Finding) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.byID[f.ID]
	if p == nil {
		return
	}
	p.peer(from).supplied = f.Supplied
	for _, name := range f.Bad[:min(len(f.Bad), maxBad)] {
		p.noteBad(name)
	}
}

// peer needs Service.mu.
func (p *partition) peer(node kafkaproto.NodeID) *peer {
	if p.peers == nil {
		p.peers = map[kafkaproto.NodeID]*peer{}
	}
	if p.peers[node] == nil {
		p.peers[node] = new(peer)
	}
	return p.peers[node]
}

// noteBad remembers an object or manifest for the next plan. The caller holds Service.mu.
func (p *partition) noteBad(name bucket.Name) {
	if !slices.Contains(p.foundBad, name) {
		p.foundBad, p.report.unchecked = append(p.foundBad[max(len(p.foundBad)+1-maxBad, 0):], name), true
	}
}

// MayRemove implements engine.Options.MayRemove: a replica stays while it may have the only copy of a bad object's
// records (T11).
func (s *Service) MayRemove(ep *engine.Partition, node kafkaproto.NodeID, down bool) bool {
	if s == nil || s.o.Confirmer == nil || ep.Log().Remote().State != bucket.Tiered {
		return true
	}
	term := uint64(ep.LeaderEpoch())
	marked, known := s.o.Confirmer.marks(ep.Log(), term)
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.byID[ep.ID()]
	if p == nil || p.jobTerm != term || !known {
		return false
	}
	them, now := p.peer(node), s.o.Clock.Steady()
	lacks := func(bad uint64) bool { return bad != 0 && bad != them.supplied }
	if !p.report.unchecked && !lacks(marked) && !lacks(p.report.badDigest) {
		them.downAt, them.warned = 0, false
		return true
	}
	if !them.warned {
		them.warned = true
		s.o.Logger.Warn("a reassignment waits, because the replica may have the only copy of a missing or corrupt object; see sluice remote status",
			"partition", ep.TP().String(), "broker", node)
	}
	if !down {
		them.downAt = 0
	} else if them.downAt == 0 {
		them.downAt = now
	}
	return down && now-them.downAt >= downPatience
}
