package leadership

import "github.com/sluicelog/sluice/kafkaproto"

// Facts are what a leader knows about its partition at one time.
type Facts struct {
	// Ready means that the leader has committed an entry of its term, and so serves reads.
	Ready bool
	// Offline means that its log cannot be used.
	Offline bool

	// Request is Election or FailedLink if one of RequestedNodes is to lead. The first that can is chosen.
	Request        Reason
	RequestedNodes []kafkaproto.NodeID
	// Stopping means that this broker's shutdown has asked for a transfer.
	Stopping bool
	// Refusing means that this broker serves no ordinary client.
	Refusing bool

	// Starving means that uncommitted entries wait for a majority with free disk space.
	Starving bool
	// Starved means that they have made no progress for a while, and that the group is able to resign.
	Starved bool
	// Blocked means that a write to the log has failed, and awaits its retry.
	Blocked bool
	// Full means that the disk has no space for this partition's records.
	Full bool
	// Slow means that the disk is much slower than those of the followers, or hangs.
	Slow bool
	// Trails means that the followers have committed an entry that the leader has not synced.
	Trails bool
	// DiskRetryPending means that the last transfer because of the disk is too recent for another.
	DiskRetryPending bool

	// Leaving means that a reassignment ends the leader's vote, and waits for nothing else.
	Leaving bool
	// Placed means that no reassignment is in progress.
	Placed bool
	// Rebalances means that leadership returns to the preferred replicas automatically.
	Rebalances bool
	// Settled means that this replica has led for the minimum time before such a return.
	Settled bool
	// Ranked means that the whole order of the replicas is a preference, and not only the first.
	Ranked bool
	// Position is the number of Replicas that precede the leader in that order.
	Position int

	// Voters is the number of Raft's voters, including the leader and replicas that are lost.
	Voters int
	// Joint means that a change of the voters is in progress.
	Joint bool
	// Replicas are the other replicas in the order of preference. Those that a reassignment removes come last.
	Replicas []Replica
}

// Replica is what a leader knows about another replica.
type Replica struct {
	ID   uint64
	Node kafkaproto.NodeID

	// Leaving means that a reassignment removes it, or makes it a learner.
	Leaving bool
	// Voter means that it is one of Facts.Voters.
	Voter bool
	// Offline means that it is lost, or has reported that its log cannot be used.
	Offline bool

	// Match is the index up to which it has every entry.
	Match uint64
	// CaughtUp means that it has what a follower at its distance should have by now.
	CaughtUp bool
	// InSync means that it is in the ISR.
	InSync bool
	// Active means that it has responded since Raft's last quorum check.
	Active bool

	// Up and Down are both false for a broker that has not been heard from since this one started.
	Up, Down bool
	// Stopping means that its broker is in controlled shutdown.
	Stopping bool
	// Refusing means that its broker serves no ordinary client.
	Refusing bool
	// Rejoining means that its broker has come back or was slow, and may have a backlog in other partitions.
	Rejoining bool
	// Full means that its disk has no space for this partition's records.
	Full bool
}
