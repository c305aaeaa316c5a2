package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/replica/engine"
)

// selfCheckEvery is the pause between requests to a peer that has not confirmed this broker's data directory.
const selfCheckEvery = 25 * time.Millisecond

var errOlderCopy = errors.New("the data directory is an older copy: the cluster has registered a later start of this broker")

// selfCheck compares the data directory with this broker's registration, to detect an older copy before it votes.
type selfCheck struct {
	r *replicated
	// atStart never changes. It is zero if the directory has no history.
	atStart   runHistory
	confirmed sync.Map     // the ids of the peers that know of no later start
	replayed  atomic.Bool  // the image includes the local log
	recovered atomic.Int64 // the partitions of an unclean recovery that this start has completed

	// The remaining fields belong to the controller's loop.
	file   incarnation
	asking map[kafkaproto.NodeID]bool
}

// open checks the identity against the local snapshot, and records this start in the data directory.
func (s *selfCheck) open(r *replicated, snapshot *meta.Image) (err error) {
	s.r, s.asking = r, make(map[kafkaproto.NodeID]bool)
	o := r.c.o
	if snapshot.ClusterID() == r.c.identity.ClusterID && (len(r.g.Membership.Contacts) > 0 || snapshot.FeatureLevel() >= feature.Level5) {
		snapshot = meta.Empty() // it may name another incarnation of this broker; verify checks the current registration
	}
	if err := r.c.identity.check(o.Dir, wantedBy(o.Config.Static()), snapshot); err != nil {
		return err
	}
	if s.file, err = readIncarnation(o.FS, o.Dir); err != nil || s.file.History.Directory != r.c.identity.Directory {
		return err
	}
	s.atStart = s.file.History.with(r.g.Incarnation)
	s.file.History = s.atStart
	return s.file.save(o)
}

// MayVoteWith reports whether this broker may exchange votes for the metadata log with a peer. Until the broker has
// registered, the peer must first confirm that it knows of no later start than the data directory does.
func (c *Controller) MayVoteWith(peer kafkaproto.NodeID) bool {
	s := &c.rep.self
	_, confirmed := s.confirmed.Load(peer)
	return c.Err() == nil && (confirmed || s.atStart.Directory == "" || s.registered())
}

func (s *selfCheck) registered() bool {
	select {
	case <-s.r.enrolled:
		return true
	default:
		return false
	}
}

// step runs in each step of the controller, after the committed records are applied.
func (s *selfCheck) step() {
	r := s.r
	s.replayed.Store(true)
	switch {
	case r.core.failed != nil:
	case s.registered():
		if s.verify() {
			s.recordEpoch()
		}
	case s.atStart.Directory != "":
		known, _ := r.g.Membership.replicas()
		for _, peer := range slices.Concat(known, replicasOf(r.core.image.Nodes())) {
			if peer.Node != r.core.self && !s.asking[peer.Node] {
				s.ask(peer.Node)
			}
		}
	}
}

// ask requests a peer's view of this broker's registration.
func (s *selfCheck) ask(peer kafkaproto.NodeID) {
	r := s.r
	s.asking[peer] = true
	r.c.work(func() {
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		defer r.c.o.Clock.AfterFunc(roundTimeout, cancel).Stop()
		var c card
		out, err := r.g.Transport.Call(ctx, peer, MethodFound, nil)
		if err == nil {
			c, err = decodeCard(out)
		}
		switch run := c.Caller; {
		case err != nil, run == nil, run.Directory != s.atStart.Directory && run.Epoch > s.atStart.Epoch:
			// The controller decides whether another directory has replaced this one (knock).
			r.c.o.Clock.AfterFunc(selfCheckEvery, func() { r.post(func() { delete(s.asking, peer) }) })
		case s.atStart.misses(*run):
			r.post(func() { s.rejected(errOlderCopy) })
		default:
			s.confirmed.Store(peer, true)
		}
	})
}

// cardFor returns this broker's card, with the registration of the peer that requests it.
func (s *selfCheck) cardFor(peer kafkaproto.NodeID) card {
	c := s.r.g.Membership.card()
	if peer >= 0 && s.replayed.Load() {
		c.Caller = new(runOf(s.r.c.Image().Node(peer)))
	}
	return c
}

// verify checks the data directory against the image, which must be newer than the start of this broker.
func (s *selfCheck) verify() bool {
	c := s.r.c
	switch n := c.Image().Node(c.identity.NodeID); {
	case n == nil || c.Image().FeatureLevel() < feature.Level5:
	case n.Directory != c.identity.Directory:
		s.fail(fmt.Errorf("data directory %s has replaced %s as broker %d", n.Directory, c.identity.Directory, n.ID), false)
	case !s.registered() && s.atStart.misses(runOf(n)):
		s.fail(errOlderCopy, false)
	}
	return c.Err() == nil
}

// recordEpoch stores the current broker epoch, even if it comes from a delayed registration of an earlier start.
// A failure only weakens the detection of older copies.
func (s *selfCheck) recordEpoch() {
	c := s.r.c
	img := c.Image()
	run := runOf(img.Node(c.identity.NodeID))
	if img.FeatureLevel() < feature.Level5 || len(img.Nodes()) < 2 || run.Directory != c.identity.Directory ||
		run.Epoch == s.file.History.Epoch {
		return
	}
	s.file.History = runHistory{Directory: run.Directory, Epoch: run.Epoch, Runs: s.file.History.Runs}.with(s.r.g.Incarnation)
	if err := s.file.save(c.o); err != nil {
		c.logger.Warn("failed to record the broker epoch in the data directory; the next start tries again", "error", err)
	}
}

// finishRegistration reports a pending unclean recovery to the controller, before any partition opens.
func (s *selfCheck) finishRegistration(done func(error)) {
	c := s.r.c
	if id, _ := MetadataPartition(); c.o.Store != nil {
		c.o.Store.ForgetDamaged(id) // the local metadata log has caught up
	}
	s.recordEpoch()
	c.loss.settle(c.o)
	if s.file.Recovery == nil {
		done(nil)
		return
	}
	c.Submit(*s.file.Recovery, func(_ meta.Result, err error) {
		next := s.file
		next.Recovery = nil
		if err == nil {
			err = s.raiseTerms(s.file.Recovery.Survivors)
		}
		if err == nil {
			err = next.save(c.o)
		}
		if err == nil {
			c.logger.Warn("completed an unclean recovery; acknowledged records may be lost; see `sluice docs operate/recover`",
				"partitions", len(s.file.Recovery.Survivors))
			s.recovered.Add(int64(len(s.file.Recovery.Survivors)))
			s.file = next
		}
		done(err)
	})
}

// UncleanElections returns the number of partitions that this member of a cluster has continued from its own replica
// after "sluice recover", since it started.
func (c *Controller) UncleanElections() int64 {
	if c.rep == nil {
		return 0
	}
	return c.rep.self.recovered.Load()
}

// raiseTerms bases the terms of recovered partitions on the current metadata. The recovery saw only a backup, which
// yields the same terms each time it is restored.
func (s *selfCheck) raiseTerms(survivors []meta.Survivor) error {
	c := s.r.c
	terms := make(map[kafkaproto.PartitionID]uint64, len(survivors))
	for _, survivor := range survivors {
		id, err := kafkaproto.ParseTopicID(survivor.TopicID)
		if err != nil {
			return err
		}
		if t := c.Image().TopicByID(id); t != nil && int(survivor.Partition) < len(t.Partitions) {
			terms[kafkaproto.PartitionID{Topic: id, Partition: survivor.Partition}] = salvage.MinTerm(t.Partitions[survivor.Partition].Version)
		}
	}
	return c.o.Store.RaiseTerms(terms)
}

// rejected handles a peer's evidence against the data directory, unless the controller has accepted the directory since.
func (s *selfCheck) rejected(cause error) {
	if !s.registered() {
		s.fail(cause, false)
	}
}

// failIfCorrupt retires the data directory if the local metadata log is corrupt and other brokers have a copy.
func (s *selfCheck) failIfCorrupt() bool {
	cause, members := s.r.p.Offline(), s.r.p.Members()
	corrupt := kafkaproto.IsCorrupt(cause) && len(members.Voters)+len(members.Learners) > 1
	if corrupt {
		s.fail(cause, !errors.Is(cause, engine.ErrLostEntries))
	}
	return corrupt
}

// fail stops the controller. It does not ask to be fenced, because another process may hold the broker id by now.
func (s *selfCheck) fail(cause error, metadataOnly bool) {
	if r := s.r; r.core.failed == nil {
		r.c.fail(s.file.stateLost(r.c.o, cause, metadataOnly))
		r.core.fail(r.c.failed)
	}
}

// PreviousRun returns the Incarnation of the start on this data directory before the present one, or 0 if that is unknown,
// as on a single-node broker. Call it after Enrolled is closed.
func (c *Controller) PreviousRun() uint64 {
	if c.rep == nil || len(c.rep.self.atStart.Runs) < 2 {
		return 0
	}
	runs := c.rep.self.atStart.Runs
	return runs[len(runs)-2]
}
