package api

import (
	"time"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// takeoverWithin covers the rest of an election, and a transfer of leadership after it.
const takeoverWithin = 3 * time.Second

// takeOverGroup makes an isolated broker's guess of a group's coordinator come true, before this broker serves a JoinGroup.
// A client that asks only the isolated broker would return with the same guess, and may drop its member id at a rejection.
// It runs on the connection's reader.
func (b *Broker) takeOverGroup(r *Request, name string) {
	if b.Peers == nil || !r.needsGuess() {
		return
	}
	home := b.Controller.Image().Topic(group.OffsetsTopic)
	if home == nil || len(home.Partitions) == 0 {
		return
	}

	id := coordinatorPartition(home, name)
	retries := b.retriesFor(b.atDistance(takeoverWithin))
	requested := false
	for !b.leads(id) && b.partitionFacts(id).PresumedHere() {
		if lead, known := b.knownLeader(id); known && lead.Node != b.NodeID && !requested {
			requested = true
			b.requestLeadership(id, lead.Node)
		}
		if !retries.wait(r) {
			return
		}
	}
}

// requestLeadership asks a leader to hand over, unless such a request is in progress.
func (b *Broker) requestLeadership(id kafkaproto.PartitionID, leader kafkaproto.NodeID) {
	if _, running := b.referrals.takeovers.LoadOrStore(id, struct{}{}); running {
		return
	}

	b.spawn(func() {
		defer b.referrals.takeovers.Delete(id)
		b.Peers.Elect(leader, []engine.Election{{Partition: id, To: b.NodeID}}) // After a failure, the join gets NOT_COORDINATOR.
	})
}
