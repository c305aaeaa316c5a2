package placement

import "github.com/sluicelog/sluice/kafkaproto"

// backlogs holds the bytes that each broker has to send for the running and the waiting copies.
type backlogs map[kafkaproto.NodeID]int64

// shareSending hands waiting partitions to followers that have less to send. A leader sends its partition's copies, so a
// draining broker would otherwise send a third of them alone, and the busiest sender would decide when a repair ends.
func (ev *evacuator) shareSending(waiting []queued) {
	backlog := make(backlogs)
	for _, q := range waiting {
		backlog[ev.nextSender(q.p)] += q.p.Bytes
	}
	for _, n := range ev.nodes {
		backlog[n.ID] += n.sends.bytes
	}

	for _, q := range waiting {
		sender := ev.nextSender(q.p)
		best := ev.betterSender(q.p, sender, backlog)
		if best == sender {
			continue
		}

		to := ev.inRackOrder(q.p, ledBy(q.from, best))
		if to[0] == q.from[0] { // LeaderRacks keep a broker in front while it is down.
			continue
		}
		if !ev.fitsReorders(1) {
			return
		}

		ev.put(q.p, to, q.move)
		backlog[sender] -= q.p.Bytes
		backlog[q.p.Replicas[0]] += q.p.Bytes
	}
}

// nextSender returns the broker that will lead p when its copy starts.
func (ev *evacuator) nextSender(p *part) kafkaproto.NodeID {
	if n := ev.byID[p.Replicas[0]]; n != nil && !n.Fenced {
		return n.ID
	}
	return p.Leader
}

// betterSender returns the replica that should send p. A broker that stays gives up a leader only if that saves more than
// Limits.Bytes, because its clients would otherwise have noticed nothing. Its running copies do not count for that: they may
// be about to end, and the leader would then move back.
func (ev *evacuator) betterSender(p *part, sender kafkaproto.NodeID, backlog backlogs) kafkaproto.NodeID {
	stays := ev.leaving(sender) == 0
	best := sender
	for _, id := range p.Replicas {
		n := ev.byID[id]
		if id == sender || n == nil || !ev.takesLeaders(n) || (stays && (n.Saturated > 0 || ev.rank(p, id) > ev.rank(p, sender))) {
			continue
		}
		if best == sender || backlog[id] < backlog[best] {
			best = id
		}
	}

	saved := backlog[sender] - backlog[best] - p.Bytes
	if saved <= 0 || (stays && saved-ev.byID[sender].sends.bytes <= ev.limits.Bytes) {
		return sender
	}
	return best
}
