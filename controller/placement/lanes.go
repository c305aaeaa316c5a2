package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// smallCopies is how many bytes a lane may exchange with the brokers beyond Limits.Peers. They are gone by the next plan.
const smallCopies = 64 << 20

// lane holds the copies that one broker sends, or those that it receives (L10).
type lane struct {
	copies         int
	bytes, largest int64
	byPeer         map[*node]int64
	urgency        Cause // the more urgent of CauseLost and CauseDrain among the copies, or 0
}

func (l *lane) add(peer *node, bytes int64, urgency Cause) {
	if l.byPeer == nil {
		l.byPeer = make(map[*node]int64)
	}

	l.copies++
	l.bytes += bytes
	l.largest = max(l.largest, bytes)
	l.byPeer[peer] += bytes
	if urgency != 0 {
		l.urgency = min(urgency, cmp.Or(l.urgency, urgency))
	}
}

// overtakenBy reports whether a copy may exceed the limits, because all those in the lane are less urgent.
func (l *lane) overtakenBy(urgency Cause) bool {
	return urgency != 0 && (l.urgency == 0 || urgency < l.urgency)
}

// hasBytesFor leaves out the largest copy, so that any size can move and smaller ones pass it.
func (l *lane) hasBytesFor(bytes, limit int64) bool {
	return l.bytes+bytes-max(l.largest, bytes) <= limit
}

// hasPeerFor reports whether all but so many peers would have only smallCopies.
func (l *lane) hasPeerFor(peer *node, bytes int64, peers int) bool {
	if peers <= 0 || len(l.byPeer) < peers {
		return true
	}

	sums := make([]int64, 0, 8)
	sums = append(sums, l.byPeer[peer]+bytes)
	for other, sum := range l.byPeer {
		if other != peer {
			sums = append(sums, sum)
		}
	}
	slices.Sort(sums)

	var rest int64
	for _, sum := range sums[:len(sums)-peers] {
		rest += sum
	}
	return rest <= smallCopies
}

// urgency is the most urgent reason for which one of the brokers must lose its replica, or 0.
func (w *work) urgency(brokers []kafkaproto.NodeID) (most Cause) {
	for _, id := range brokers {
		if c := w.leaving(id); c != 0 {
			most = min(c, cmp.Or(most, c))
		}
	}
	return most
}

// missing returns the brokers of a that b lacks.
func missing(a, b []kafkaproto.NodeID) (ids []kafkaproto.NodeID) {
	for _, id := range a {
		if !slices.Contains(b, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// countUnderWay fills the lanes with the copies that began before the plan. One that cannot advance holds nobody up.
func (w *work) countUnderWay(p *part) {
	receivers := slices.Concat(p.Adding, p.Rebuilding)
	away := func(id kafkaproto.NodeID) bool { return w.byID[id] == nil || w.byID[id].Fenced }
	if !p.Moving || p.Leader < 0 || slices.ContainsFunc(receivers, away) {
		return
	}

	w.moves++
	if !p.Overdue {
		w.earlier++
		w.countCopies(p, receivers, w.urgency(p.Removing))
		return
	}

	for _, id := range receivers {
		if n := w.byID[id]; n.Saturated > 0 { // Its disk may be the cause, and a further sender would add to that.
			n.receives.add(w.byID[p.Leader], p.Bytes, 0)
		}
	}
}

// countCopies adds the copies of a partition to the lanes. Its leader sends them.
func (w *work) countCopies(p *part, receivers []kafkaproto.NodeID, urgency Cause) {
	sender := w.byID[p.Leader]
	for _, id := range receivers {
		receiver := w.byID[id]
		receiver.receives.add(sender, p.Bytes, urgency)
		if sender != nil {
			sender.sends.add(receiver, p.Bytes, urgency)
		}
	}
}

// admits reports whether the sender and the receivers have room for the copies that take p to other replicas.
func (w *work) admits(p *part, to []kafkaproto.NodeID) bool {
	return w.admitsWith(p, to, w.limits.Peers)
}

// admitsWith takes the number of brokers to which the sender may send.
func (w *work) admitsWith(p *part, to []kafkaproto.NodeID, receivers int) bool {
	if w.limits.Moves <= 0 {
		return false
	}

	sender, urgency := w.byID[p.Leader], w.urgency(missing(p.Replicas, to))
	for _, id := range missing(to, p.Replicas) {
		receiver := w.byID[id]
		if sender != nil && !sender.sends.overtakenBy(urgency) && !w.maySend(sender, receiver, p.Bytes, receivers) {
			return false
		}
		if !receiver.receives.overtakenBy(urgency) && !w.mayReceive(receiver, sender, p.Bytes) {
			return false
		}
	}
	return true
}

func (w *work) maySend(n, receiver *node, bytes int64, receivers int) bool {
	l := &n.sends
	return l.copies < w.limits.Moves && l.hasBytesFor(bytes, w.limits.Bytes) && l.hasPeerFor(receiver, bytes, receivers)
}

func (w *work) mayReceive(n, sender *node, bytes int64) bool {
	senders := w.limits.Peers
	if n.Saturated > 0 {
		senders = min(senders, 1)
	}
	return n.receives.copies < w.limits.Moves && n.receives.hasPeerFor(sender, bytes, senders)
}

// fits is admits, and says so once if the limits are reached.
func (w *work) fits(p *part, to []kafkaproto.NodeID) bool { return w.allow(w.admits(p, to), w.moves) }
