package assembly

import (
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxEligibleChanges bounds the size of one command.
const maxEligibleChanges = 2000

// eligibleQueue carries the requests of two-replica partitions to the controller. One command is in flight at a time, so
// the partitions of a failed broker share a few commits. Each partition has at most one request queued.
type eligibleQueue struct {
	c *peers

	mu       sync.Mutex
	queue    []engine.EligibleChange
	inFlight bool
}

func (q *eligibleQueue) add(change engine.EligibleChange) {
	q.mu.Lock()
	q.queue = append(q.queue, change)
	idle := !q.inFlight
	q.inFlight = true
	q.mu.Unlock()
	if idle {
		q.submit()
	}
}

// confirmController reports whether this broker still receives from the controller quorum. A broker that can send but
// not receive must not claim: it would never use the grant, and its healthy peer could no longer get one.
//
// The evidence must be newer than the failure that caused the claim. A peer is down after a longer silence than Direct
// allows. The controller itself leads for a while after it has lost its quorum, so it asks the quorum.
func (q *eligibleQueue) confirmController(done func(confirmed bool)) {
	id, _ := quorum.MetadataPartition()
	log := q.c.b.Engine.ByID(id)
	if log == nil { // the engine is closing
		done(false)
	} else if lead := log.Leadership(); lead.Leading {
		log.Confirm(lead.Epoch, func(err error) { done(err == nil) })
	} else {
		done(q.c.member.Direct(lead.Leader))
	}
}

func (q *eligibleQueue) submit() {
	q.mu.Lock()
	n := min(len(q.queue), maxEligibleChanges)
	batch := q.queue[:n]
	q.queue, q.inFlight = append([]engine.EligibleChange(nil), q.queue[n:]...), n > 0
	q.mu.Unlock()
	if n == 0 {
		return
	}
	q.confirmController(func(confirmed bool) {
		if confirmed {
			q.send(batch)
			return
		}
		q.finish(batch, make([]bool, n))
		q.submit()
	})
}

func (q *eligibleQueue) send(batch []engine.EligibleChange) {
	n := len(batch)
	var cmd meta.SetEligible
	for _, c := range batch {
		cmd.Changes = append(cmd.Changes, meta.EligibleChange{
			Partition: c.Partition, Version: c.Version, Eligible: meta.Eligible{Replicas: c.Eligible, Barrier: c.Barrier},
		})
	}
	q.c.controller.Load().Submit(cmd, func(res meta.Result, err error) {
		set, ok := res.(meta.EligibleSet)
		if err != nil || !ok || len(set.Applied) != n {
			q.c.b.o.Logger.Debug("failed to change eligible replicas; retrying", "partitions", n, "error", err)
			set.Applied = make([]bool, n)
		}
		q.finish(batch, set.Applied)
		q.submit()
	})
}

func (q *eligibleQueue) finish(batch []engine.EligibleChange, applied []bool) {
	claimed, restored := 0, 0
	for i, c := range batch {
		c.Done(applied[i])
		if applied[i] && len(c.Eligible) == 1 {
			claimed++
		} else if applied[i] {
			restored++
		}
	}
	log := q.c.b.o.Logger
	if claimed > 0 {
		log.Warn("two-replica partitions continue on this broker alone; new records have one copy; check the other broker",
			"partitions", claimed)
	}
	if restored > 0 {
		log.Info("two-replica partitions have both replicas in sync", "partitions", restored)
	}
}

// failoverOf translates a partition's metadata for the engine.
func (s *partitionSet) failoverOf(t *meta.Topic, partition int32) engine.Failover {
	eligible, ok := s.img.Eligibility(t, partition)
	if !ok {
		return engine.Failover{}
	}
	return engine.Failover{
		Version: t.Partitions[partition].Version, Enabled: t.FailsOver(t.Settings(s.b.o.Config)),
		Eligible: eligible.Replicas, Barrier: eligible.Barrier,
	}
}

func stoppingBrokers(img *meta.Image) []kafkaproto.NodeID {
	var nodes []kafkaproto.NodeID
	for _, n := range img.Nodes() {
		if n.Stopping {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}
