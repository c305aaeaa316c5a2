// Package placement decides which broker keeps which replica: of new partitions, and of those there
// are, when the brokers are loaded unevenly, drained or lost.
//
//	brokers, their use --Place--> replicas of new partitions
//	Cluster, Limits    --Next---> the next moves, each with its reason, and why there are no more
//	Partition, brokers --Elect--> who is to lead, when an administrator asks for an election
//
// It is pure: no clock, no randomness, no input but its arguments, and the same answer for the same
// arguments whatever order they come in. Who carries a plan out asks again when it is done.
//
// Two ask for plans, and have their Cluster from elsewhere:
//
//	                      active controller (controller/balancer)     administrator (sluice cluster rebalance)
//	brokers, racks        the metadata's image (meta.Image.Cluster)   DescribeCluster, fenced brokers included
//	replicas, moves       the same, with versions to compare          Metadata, ListPartitionReassignments
//	drained               the same                                    DescribeConfigs: sluice.broker.drain
//	leaders, in sync      the leader table (replica/member)           Metadata
//	bytes                 leaders tell it (balancer.MethodLoad)       DescribeLogDirs
//	disks                 brokers report them (balancer.MethodDisk)   DescribeLogDirs
//	rates, saturation     leaders tell it, and it keeps a history     asks the controller (balancer.Traffic)
//	how long away         seen by this broker since it started        not known: nobody counts as lost
//	overdue, automatic    remembered by this broker                   not known: every copy counts
//	limits                DefaultLimits, with its settings            DefaultLimits, with the brokers' floor
//
// Repairs, drains and moves between racks first get their destinations, as if there were no limits (queue.go). Those whose
// sender and receiver have room then start (lanes.go), and the next plan chooses again for the rest.
//
// Repairs and drains come first in a plan, and type evacuator has all their rules:
//
//	stop             takes back the copies whose destination has filled                      evacuator.go
//	evacuations      orders the partitions: repairs, coordinators, the fewest live replicas  repair.go
//	queueWithinRoom  chooses the destinations, and how far a drain may fill them             drain_room.go, stand_in.go
//	shareSending     hands waiting copies to followers that have less to send                senders.go
//	evacuateLeaders  gives the partitions that cannot move another preferred leader          repair.go
//
// Leaders go back to their preferred replica without a plan: whoever leads sees to it (replica/engine).
//
// A leader changes without a copy, but only to a follower. So a search (search.go) finds a chain of such changes. Here
// broker 1 leads too many partitions and broker 4 too few, and they share none:
//
//	           orders-3 [1 2 5]           orders-8 [2 3 5]           views-0 [3 4 6]
//	broker 1 ───────────────────► broker 2 ───────────────► broker 3 ───────────────► broker 4
//	origin        [2 1 5]         bound to      [3 2 5]                   [4 3 6]       end
//	one less                      orders                                                one more
//
// Each arrow is one move, and each broker is a stop. The stops in between get one leader and give one. Broker 2 already had
// its share of orders, so it is bound to pass on a leader of that topic. The search's goal says where a chain may end. Of
// the partitions that connect two stops, it takes the one with the lowest leaderPrice. price.go has the criteria of every order.
//
// Invariants:
//
//	L1  No partition gets two replicas on one broker, nor more of them in one rack than the racks
//	    force; a move never makes the spread over racks worse.
//	L2  A move for balance is made for a measure that is out of tolerance somewhere, and makes what
//	    the brokers are out of tolerance by less: of that measure, and never more of an earlier one,
//	    in the order replicas, bytes, leaders. So plans end, and nothing moves to and fro.
//	L3  Of a later measure it makes it more only where no other move helps.
//	L4  Where all is within tolerance, nothing moves; where something is not and nothing moves, the
//	    plan says why.
//	L5  Replicas leave a disk below one watermark, and no optional move takes a disk below that watermark
//	    while another is clearly emptier. So shedding ends, and balancing does not start it again.
//	L6  The replicas of a partition with LeaderRacks are listed in the order of those racks, leaving brokers last. Every
//	    move keeps that order, and none for balance takes the last replica out of a listed rack. A listed rack that has none
//	    gets one, the best first. Such a partition does not
//	    count in the measure Leaders. Its leaders are evened out last, between equally good brokers, by moves that
//	    worsen no measure. So the racks and the balance never undo each other.
//	L7  No broker leads more than one partition above or below its even share of a topic, as far as the replicas, racks,
//	    disks and totals permit. No copy for a measure of L2 makes the leaders of a topic less even.
//	    After that, no broker writes, and then none serves, more than 1.2 times the mean of the lasting rates.
//	    A move for one of these three leaves no broker further out of tolerance in a measure of L2, and
//	    harms no earlier one of the three. So plans still end.
//	L8  A topic or the traffic causes a copy only if no change of leader helps and no earlier reassignment is under way.
//	    An idle topic causes none. With a SmallRate, nothing is copied for balance to a saturated disk, nor from one until
//	    it has been saturated for saturationPatience.
//	L9  Of the moves that serve a purpose, the one with the lowest price is made: it keeps its topic spread, and
//	    interrupts the least traffic. When replicas are evened out, the topics with the most writes reach their shares
//	    first, and the others wait for them.
//	L10 Limits apply to each sender and each receiver. A copy that is overdue, or whose broker is away, does not count.
//	    A repair may exceed a broker's limits while that broker has no other, and a drain while it has neither kind.
//	L11 A repair or drain leaves Limits.MinFree of its destination free, with all copies under way counted. A coordinator's
//	    topic leaves a quarter of that. A drain leaves half if only that lets all of it end, or keep the racks (drain_room.go).
//	    A repair or such a drain that keeps the racks may make its destination as full as its peers. A broker that can take all
//	    that a lost one still has may become a tenth fuller, but keeps that half (stand_in.go).
//	    No rule needs a history. Such a copy is stopped at half of its floor. A copy counts with its whole size until
//	    it has ended, also on a disk that compresses.
//	    A copy for balance keeps the floor, or leaves its destination no fuller than its source was.
//	L12 Each broker's partitions of a topic have different second replicas, as far as their followers permit. The
//	    followers of a partition that does not move anyway are reordered only if it is AsPlaced.
//
// This package starts no goroutine.
package placement
