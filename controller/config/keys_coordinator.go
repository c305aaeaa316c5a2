package config

// coordinatorKeys are the settings of groups, producers and transactions.
var coordinatorKeys = []Key{
	{
		Name: "group.initial.rebalance.delay.ms", Type: Int, Default: "3000",
		Doc: "How long an empty group waits for more members before its first rebalance.",
	},
	{
		Name: "group.max.session.timeout.ms", Type: Int, Default: "1800000",
		Doc: "The longest session timeout that members may ask for.",
	},
	{
		Name: "group.max.size", Type: Int, Default: "2147483647", Valid: atLeast(1),
		Doc: "The maximum number of members in a group.",
	},
	{
		Name: "group.min.session.timeout.ms", Type: Int, Default: "6000",
		Doc: "The shortest session timeout that members may ask for.",
	},
	{
		Name: "offset.metadata.max.bytes", Type: Int, Default: "4096",
		Doc: "The maximum size of the metadata string of a committed offset.",
	},
	{
		Name: "offsets.commit.timeout.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "How long an offset commit may take before it fails.",
	},
	{
		Name: "offsets.load.buffer.size", Type: Int, Default: "5242880", Valid: atLeast(1),
		Inert: true,
		Doc:   "Coordinators size their own read buffers: accepted, without effect.",
	},
	{
		Name: "offsets.retention.check.interval.ms", Type: Long, Default: "600000",
		Valid: atLeast(1),
		Doc:   "How often the coordinator checks for expired offsets.",
	},
	{
		Name: "offsets.retention.minutes", Type: Int, Default: "10080", Valid: atLeast(1),
		Doc: "How long an unused offset is kept. While this is unset, it also stays until the log start has passed it.",
	},
	{
		Name: "offsets.topic.compression.codec", Type: Int, Default: "0", Inert: true,
		Doc: "__consumer_offsets is not compressed: accepted, without effect.",
	},
	{
		Name: "offsets.topic.num.partitions", Type: Int, Default: "50", Valid: atLeast(1),
		Doc: "The partition count of __consumer_offsets at creation. Do not change it afterwards.",
	},
	{
		Name: "offsets.topic.replication.factor", Type: Short, Default: "3", Valid: atLeast(1),
		Doc: "The replication factor of __consumer_offsets. An even value is rounded up if there is a broker for it, so 2 gives " +
			"three replicas. With fewer brokers than the value, the topic has an odd number of replicas, and the balancer adds " +
			"the others later. Below feature level 10, 2 gives one replica, and more than 3 gives three.",
	},
	{
		Name: "offsets.topic.segment.bytes", Type: Int, Default: "104857600", Valid: atLeast(1),
		Doc: "The segment size of __consumer_offsets.",
	},
	{
		Name: "producer.id.expiration.check.interval.ms", Type: Int, Default: "600000",
		Valid: atLeast(1), Hidden: true, Inert: true,
		Doc: "Idle producers expire during the retention check: accepted, without effect.",
	},
	{
		Name: "producer.id.expiration.ms", Type: Int, Default: "86400000", Valid: atLeast(1),
		Update: Anywhere, Doc: "How long the state of an idle producer is kept.",
	},
	{
		Name: "sluice.coordinator.skip.unreadable", Type: List, Default: "", Valid: partitionOffsets(), Ours: true,
		FeatureLevel: 2,
		Doc: "Coordinator partitions that load without their unreadable records, up to and including an offset, " +
			"such as __transaction_state-3:17. The state in those records is lost.",
	},
	{
		Name: "sluice.group.max.pending.members", Type: Int, Default: "10000", Valid: atLeast(1), Ours: true,
		FeatureLevel: 2,
		Doc: "The maximum number of member ids that a group has issued and that have not joined yet. At the " +
			"limit the oldest id is revoked; its client receives UNKNOWN_MEMBER_ID and joins again.",
	},
	{
		Name: "sluice.partition.max.producers", Type: Int, Default: "1000000", Valid: between(1, 5_000_000),
		Update: Anywhere, Ours: true, FeatureLevel: 2,
		Doc: "The maximum number of producer ids that one partition tracks. At the limit, batches from new " +
			"producers are rejected with POLICY_VIOLATION until idle ones expire (producer.id.expiration.ms).",
	},
	{
		Name: "sluice.transactional.id.purge.users", Type: String, Default: "", Update: Anywhere, Ours: true, FeatureLevel: 7,
		Doc: "Users, as in User:alice;User:bob, whose transactional ids are removed once they have had no transaction " +
			"for their transaction timeout, or 15 minutes. Set it to free the ids of a user who has reached sluice.user.max.bytes.",
	},
	{
		Name: "sluice.user.max.bytes", Type: Long, Default: "-1", Valid: between(-1, 1<<50), Update: Anywhere, Ours: true, FeatureLevel: 7,
		Doc: "The memory that each kind of thing created by one user may take on a broker: groups, members, offsets, " +
			"producer ids, transactional ids, topics and sessions. -1 is 1/16 of the memory limit, up to 512 MiB, and more while the " +
			"broker has room. 0 is no limit. It does not apply " +
			"without an authorizer, to users with AlterConfigs on the cluster, or below feature level 7.",
	},
	{
		Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: Int,
		Default: "10000", Valid: atLeast(1), Inert: true,
		Doc: "Each transactional id has its own timer: accepted, without effect.",
	},
	{
		Name: "transaction.max.timeout.ms", Type: Int, Default: "900000", Valid: atLeast(1),
		Doc: "The longest transaction timeout that producers may ask for.",
	},
	{
		Name: "transaction.partition.verification.enable", Type: Bool, Default: "true",
		Update: Anywhere, Inert: true,
		Doc: "Partitions of a transaction are always verified: accepted, without effect.",
	},
	{
		Name: "transaction.remove.expired.transaction.cleanup.interval.ms", Type: Int,
		Default: "3600000", Valid: atLeast(1), Inert: true,
		Doc: "Each transactional id has its own timer: accepted, without effect.",
	},
	{
		Name: "transaction.state.log.load.buffer.size", Type: Int, Default: "5242880",
		Valid: atLeast(1), Inert: true,
		Doc: "Coordinators size their own read buffers: accepted, without effect.",
	},
	{
		Name: "transaction.state.log.min.isr", Type: Int, Default: "2", Valid: atLeast(1),
		Doc: "min.insync.replicas of __transaction_state.",
	},
	{
		Name: "transaction.state.log.num.partitions", Type: Int, Default: "50", Valid: atLeast(1),
		Doc: "The partition count of __transaction_state at creation. Do not change it afterwards.",
	},
	{
		Name: "transaction.state.log.replication.factor", Type: Short, Default: "3",
		Valid: atLeast(1),
		Doc:   "The replication factor of __transaction_state, with the rules of offsets.topic.replication.factor.",
	},
	{
		Name: "transaction.state.log.segment.bytes", Type: Int, Default: "104857600",
		Valid: atLeast(1), Doc: "The segment size of __transaction_state.",
	},
	{
		Name: "transaction.two.phase.commit.enable", Type: Bool, Default: "false",
		Doc: "Whether transactions can be prepared for two-phase commit, after which they have no timeout " +
			"(KIP-939).",
	},
	{
		Name: "transactional.id.expiration.ms", Type: Int, Default: "604800000", Valid: atLeast(1),
		Doc: "How long an idle transactional id is kept.",
	},
}
