package placement

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Cluster is what the balancer looks at.
type Cluster struct {
	Brokers    []Broker // Replicas, Leaders and Bytes are not looked at
	Partitions []Partition
}

// Partition is a partition as the balancer sees it.
type Partition struct {
	ID       kafkaproto.PartitionID
	Topic    string
	Version  int64               // of its replicas, for the compare when a move is carried out
	Replicas []kafkaproto.NodeID // that are wanted, the preferred leader first
	// Moving: a reassignment is under way. Adding are those of Replicas that do not hold the data yet.
	Moving bool
	Adding []kafkaproto.NodeID
	// Removing are the brokers that lose their replica when the reassignment finishes.
	Removing []kafkaproto.NodeID
	// Rebuilding are further replicas that do not hold the data yet. A plan counts them like Adding, but leaves them in place.
	Rebuilding []kafkaproto.NodeID
	// Automatic means that the balancer began the reassignment. Overdue means that it takes far longer than it should.
	Automatic, Overdue bool
	// AsPlaced means that Place has chosen the order of the replicas, and nothing has changed it since.
	AsPlaced bool

	Bytes   int64   // of one replica
	In, Out float64 // bytes per second written, and read by consumers
	// LastingIn and LastingOut are the highest rates that the partition has sustained for a long time in the last day.
	// A daily cycle does not change them, and a short job does not count.
	LastingIn, LastingOut float64

	Leader kafkaproto.NodeID   // -1: none
	InSync []kafkaproto.NodeID // replicas that could lead without loss

	// LeaderRacks are the racks in which the leader should be, the best first.
	LeaderRacks []string
}

// Limits bound a plan.
type Limits struct {
	// Moves is how many copies a broker sends at once, and how many it receives. It also limits one plan's copies for balance.
	Moves int
	// Bytes is how much a broker sends at once, besides its largest copy.
	Bytes int64
	// Peers is from how many brokers a broker receives at once, and to how many it sends, apart from small copies. Each
	// sender has a throttle, so this bounds the receiver's rate. 0 means no limit.
	Peers int
	// MinFree is the share of a disk that a repair leaves free for producers. A drain that can finish may leave half of that.
	MinFree float64

	Reorders int // changes of the preferred leader at once: they copy nothing
	// Tolerance is how far from the mean a broker may be, as a share of it: 0.1. Counts may always
	// differ by less than one from it.
	Tolerance float64
	// SmallBytes is a difference of stored bytes from the mean that is not worth a move.
	SmallBytes int64
	// SmallRate is a difference of bytes per second from the mean that is not worth a move. With 0, traffic causes none,
	// and saturated disks delay none.
	SmallRate float64
	// Gradual limits the changes of the preferred leader that only spread a topic or the traffic. A thousandth of the
	// partitions may change if that is more. With 0, neither topics nor traffic cause a move.
	Gradual int
	// LostAfter is how long a broker is fenced until its replicas are made anew elsewhere.
	LostAfter time.Duration
	// AwayUnknown means that a fenced broker may be lost, whatever its Away. The order of LeaderRacks is then left to the
	// controller, which knows.
	AwayUnknown bool
}

// DefaultLimits is what the controller uses.
func DefaultLimits() Limits {
	return Limits{
		Moves: 20, Bytes: 10 << 30, Peers: 2, MinFree: 0.2, Reorders: 200, Tolerance: 0.1, SmallBytes: 256 << 20,
		SmallRate: 5 << 20, Gradual: 10, LostAfter: 30 * time.Minute,
	}
}

// Measure is what is to be even over the brokers.
type Measure int

// The measures. Rate is the bytes per second that a broker serves as a leader, to producers and consumers. Written is
// the bytes per second that all its replicas store.
const (
	Replicas Measure = iota
	Bytes
	Leaders
	Rate
	Written
	lastingRate
	lastingWritten
	measures
)

// String gives the measure's name as a person reads it.
func (m Measure) String() string {
	return [...]string{"replicas", "bytes", "leaders", "bytes per second", "bytes written per second"}[m]
}

// Cause is why a replica moves.
type Cause int

// The causes, the most urgent first, except that CauseSpace comes before CauseRack.
const (
	CauseLost   Cause = iota + 1 // its broker is gone, or away for longer than LostAfter
	CauseDrain                   // its broker is to be emptied
	CauseRack                    // a rack has more of the partition's replicas than it must
	CauseUneven                  // a broker has more, or less, of a measure than the others
	CauseSpace                   // its broker's disk is nearly full
	// CauseLeaderRack means that the replicas are not in the racks or the order of Partition.LeaderRacks.
	CauseLeaderRack
	// CauseLeaderShare means that a broker leads more partitions with LeaderRacks than an equally good one.
	CauseLeaderShare
	// CauseTopic means that a broker leads too many or too few of one topic's partitions.
	CauseTopic
	// CauseTraffic means that a broker has had much more of Rate or Written than the mean for a long time.
	CauseTraffic
	// CauseStopped takes back a reassignment, because its destination is filling.
	CauseStopped
	// CauseReturned takes back a repair that would put replicas in one rack, because the lost broker has returned.
	CauseReturned
	// CauseSuccessor means that a broker would take over too many of one leader's partitions of a topic.
	CauseSuccessor
)

// Move is one partition's new replicas.
type Move struct {
	Partition kafkaproto.PartitionID
	Topic     string
	Version   int64
	From, To  []kafkaproto.NodeID
	Copy      int64 // bytes
	Cause     Cause
	// Broker is the one that the cause is about; with CauseUneven it was at Value of Measure.
	Broker      kafkaproto.NodeID
	Measure     Measure
	Value, Mean float64
	// Spreads is the topic that a move with CauseTopic is for. It differs from Topic if the move keeps the totals even.
	Spreads string
}

// Reverts reports whether the move takes back a reassignment, and therefore copies nothing.
func (m Move) Reverts() bool { return m.Cause == CauseStopped || m.Cause == CauseReturned }

// Why is why something does not move.
type Why int

// The reasons for no move.
const (
	WhyBalanced   Why = iota + 1 // all is within tolerance
	WhyLimit                     // as many moves, or bytes, as may be under way are
	WhyAway                      // a broker is fenced or stopping, and may come back
	WhyLeaderless                // partitions without a leader cannot be moved
	WhyNoBroker                  // no broker can take the replica
	WhyNoMove                    // every move would make something worse, or nothing better
	WhyNoSpace                   // no broker that could take a replica has the disk space
	// WhyLeaderRackFull means that only disk space keeps partitions out of one of their LeaderRacks.
	WhyLeaderRackFull
	// WhyTopic means that a broker leads too many of a topic's partitions, and that no permitted move helps.
	WhyTopic
	// WhyNotLasting means that a broker has much more traffic than the mean, but not by the lasting rates.
	WhyNotLasting
	// WhyHotPartition means that a single partition has more traffic than a broker should.
	WhyHotPartition
)

// Held says why something does not move.
type Held struct {
	Why    Why
	Broker kafkaproto.NodeID // -1: none in particular
	// With WhyNoMove: the measure that is out of tolerance, and how many moves were looked at and
	// refused, by what they would do.
	Measure     Measure
	Value, Mean float64
	Refused     Refused
	// Partitions counts those that it is about; with WhyTopic, the other uneven topics.
	Partitions int
	// Left is how long a broker that is away is waited for.
	Left time.Duration
	// Topic is set with WhyTopic, and together with Partition with WhyHotPartition.
	Topic     string
	Partition int32
	// Space is set with WhyNoSpace if Limits.MinFree holds up a repair or drain. A new broker with so many bytes would
	// let it finish.
	Space int64
}

// Refused counts moves by why they were not made.
type Refused struct {
	Busy    int // the partition is moving already, or has no leader
	Racks   int // two replicas would share a rack that need not
	TooBig  int // the partition is larger than the difference, so that it would only change sides
	Worsens int // another measure would leave its tolerance
	Space   int // the destination would have too little free space
	// LeaderRack counts the moves that would take a partition out of the best of its LeaderRacks.
	LeaderRack int
	// Saturated counts the moves that would copy to or from a saturated disk.
	Saturated int
	// Topic counts the moves that would make the leaders of a topic uneven.
	Topic int
}

// Evenness is how a measure is spread over the brokers that keep data.
type Evenness struct {
	Measure     Measure
	Mean        float64
	Least, Most float64
	// LeastOn and MostOn are the brokers with the least and the most.
	LeastOn, MostOn kafkaproto.NodeID
	Within          bool // within tolerance, apart from the leaders that LeaderRacks place
}

// Plan is what to do next, and why no more.
type Plan struct {
	Moves         []Move
	Held          []Held
	Before, After []Evenness // of Replicas, Bytes, Leaders; After: when the moves are done
	Traffic       []Traffic  // by broker id
	// Unplaced are the partitions that keep a replica on a lost or draining broker, or in a shared rack, for lack of disk space.
	Unplaced []Unplaced
	// AwaitingSpace are the repairs and drains that a later plan starts if the earlier copies leave the expected space.
	AwaitingSpace []Move
	// Crowded are the brokers that repairs and drains, also those that wait, leave with less than Limits.MinFree.
	Crowded []Crowded
	// SharingRacks counts the partitions of which those repairs and drains put more replicas into one rack, for lack of space.
	SharingRacks int
}

// Unplaced is a partition for which no broker has the disk space.
type Unplaced struct {
	Topic     string
	Partition int32
	Cause     Cause // CauseLost, CauseDrain or CauseRack
	// Space is what its new replicas need, together with their part of the floor.
	Space int64
	// Rack is the rack that needs the space. Only CauseRack sets it.
	Rack string
}

// Crowded is the free space that a broker will have.
type Crowded struct {
	Broker kafkaproto.NodeID
	Free   int64
	Share  float64
}

// Next plans the next moves: it stops harmful copies, repairs what is lost, empties what is drained, relieves nearly full
// disks, spreads over racks, orders replicas by LeaderRacks, and then evens out totals, topics, traffic and successors. A
// partition moves at most once in a plan.
func Next(c Cluster, l Limits) Plan {
	w := newWork(c, l)
	w.plan.Before = w.evenness()
	w.plan.Traffic = w.trafficNow()

	var remarks []Held
	if w.takers > 0 {
		ev := newEvacuator(w)
		ev.stop()
		ev.evacuate()
		w.shed()
		w.spread()
		if !l.AwayUnknown || !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.Fenced && !n.Draining }) {
			w.orderByRacks()
		}
		w.settle()
		if !w.waiting() {
			w.gather()
			w.balance()
			w.shareLeaders()
			remarks = w.refine()
		}
	} else if len(w.parts) > 0 {
		w.hold(Held{Why: WhyNoBroker, Broker: -1, Partitions: len(w.parts)})
	}

	w.plan.After = w.evenness()
	w.trafficAfter()
	if len(w.plan.Moves) == 0 && len(w.plan.Held) == 0 {
		w.hold(Held{Why: WhyBalanced, Broker: -1})
	}
	w.plan.Held = append(w.plan.Held, remarks...)
	return w.plan
}

// refine makes the moves for topics and traffic that have to wait until nothing else is left to do. If there are none,
// it returns what stays uneven.
func (w *work) refine() (remarks []Held) {
	if w.limits.Gradual <= 0 {
		return nil
	}

	for _, step := range []func() []Held{w.copyForTopics, w.evenWritten, w.evenServed, w.spreadSuccessors} {
		if len(w.plan.Moves) > 0 || w.limited {
			return nil
		}
		remarks = append(remarks, step()...)
	}
	if len(w.plan.Moves) > 0 {
		return nil
	}
	return remarks
}

func (w *work) hold(h Held) { w.plan.Held = append(w.plan.Held, h) }
