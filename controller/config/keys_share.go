package config

// shareKeys are the broker settings of share groups, their state and dead letters.
var shareKeys = []Key{
	{
		Name: "errors.deadletterqueue.auto.create.topics.enable", Type: Bool, Default: "false", Update: Anywhere,
		Doc: "Whether the broker creates a missing dead-letter topic. It has no time limit unless log.retention.ms, .minutes or .hours is set.",
	},
	{
		Name: "errors.deadletterqueue.topic.name.prefix", Type: String, Default: "dlq.", Update: Anywhere,
		Doc: "The prefix that the name of a dead-letter topic must have. An empty prefix allows any name.",
	},
	{
		Name: "group.share.assignment.interval.ms", Type: Int, Default: "1000", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "The minimum time between two assignments of a share group.",
	},
	{
		Name: "group.share.delivery.count.limit", Type: Int, Default: "5", Valid: between(2, 10),
		Doc: "How often a record is delivered before it is archived or becomes a dead letter.",
	},
	{
		Name: "group.share.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "The heartbeat interval that the members of a share group receive.",
	},
	{
		Name: "group.share.max.assignment.interval.ms", Type: Int, Default: "15000", Valid: atLeast(0),
		Doc: "The highest share.assignment.interval.ms that a group may set.",
	},
	{
		Name: "group.share.max.delivery.count.limit", Type: Int, Default: "10", Valid: between(5, 25),
		Doc: "The highest share.delivery.count.limit that a group may set.",
	},
	{
		Name: "group.share.max.heartbeat.interval.ms", Type: Int, Default: "15000", Valid: atLeast(1),
		Doc: "The highest share.heartbeat.interval.ms that a group may set.",
	},
	{
		Name: "group.share.max.partition.max.record.locks", Type: Int, Default: "4000",
		Valid: between(2000, 10000),
		Doc:   "The highest share.partition.max.record.locks that a group may set.",
	},
	{
		Name: maxLockKey, Type: Int, Default: "60000", Update: Anywhere, FeatureLevel: 6,
		Valid: between(30000, 3600000),
		Doc:   "The highest share.record.lock.duration.ms that a group may set.",
	},
	{
		Name: "group.share.max.session.timeout.ms", Type: Int, Default: "60000", Valid: atLeast(1),
		Doc: "The highest share.session.timeout.ms that a group may set.",
	},
	{
		Name: "group.share.max.share.sessions", Type: Int, Default: "2000", Valid: atLeast(1),
		Doc: "The maximum number of share sessions on one broker.",
	},
	{
		Name: "group.share.max.size", Type: Int, Default: "200", Valid: between(1, 1000),
		Doc: "The maximum number of members in a share group.",
	},
	{
		Name: "group.share.min.assignment.interval.ms", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "The lowest share.assignment.interval.ms that a group may set.",
	},
	{
		Name: "group.share.min.delivery.count.limit", Type: Int, Default: "2", Valid: between(2, 5),
		Doc: "The lowest share.delivery.count.limit that a group may set.",
	},
	{
		Name: "group.share.min.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "The lowest share.heartbeat.interval.ms that a group may set.",
	},
	{
		Name: "group.share.min.partition.max.record.locks", Type: Int, Default: "100", Valid: between(100, 2000),
		Doc: "The lowest share.partition.max.record.locks that a group may set.",
	},
	{
		Name: "group.share.min.record.lock.duration.ms", Type: Int, Default: "15000", Valid: between(1000, 30000),
		Doc: "The lowest share.record.lock.duration.ms that a group may set.",
	},
	{
		Name: "group.share.min.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Doc: "The lowest share.session.timeout.ms that a group may set.",
	},
	{
		Name: "group.share.partition.max.record.locks", Type: Int, Default: "2000", Valid: between(100, 10000),
		Doc: "The maximum number of in-flight records of a share group in one partition.",
	},
	{
		Name: "group.share.record.lock.duration.ms", Type: Int, Default: "30000", Valid: between(1000, 3600000),
		Doc: "How long a consumer may hold a record before it is delivered again.",
	},
	{
		Name: "group.share.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Doc: "How long a member stays in a share group without a heartbeat.",
	},
	{
		Name: "share.coordinator.snapshot.update.records.per.snapshot", Type: Int, Default: "500",
		Valid: between(0, 500),
		Inert: true, Doc: "The share coordinator needs no such tuning: accepted, without effect.",
	},
	{
		Name: "share.coordinator.state.topic.min.isr", Type: Short, Default: "2", Valid: atLeast(1),
		Doc: "min.insync.replicas of __share_group_state.",
	},
	{
		Name: "share.coordinator.state.topic.num.partitions", Type: Int, Default: "50", Valid: atLeast(1),
		Doc: "The partition count of __share_group_state at creation. Do not change it afterwards.",
	},
	{
		Name: "share.coordinator.state.topic.replication.factor", Type: Short, Default: "3", Valid: atLeast(1),
		Doc: "The replication factor of __share_group_state, with the rules of offsets.topic.replication.factor.",
	},
	{
		Name: "share.coordinator.state.topic.segment.bytes", Type: Int, Default: "104857600", Valid: atLeast(1),
		Doc: "The segment size of __share_group_state.",
	},
	{
		Name: "share.coordinator.write.timeout.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "How long a write of share state may take before it fails.",
	},
}
