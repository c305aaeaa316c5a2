package config

// groupKeys are the settings of one group (config resource type 32), sorted by name.
var groupKeys = sinceLevel(3, sorted(kafkaGroupKeys, queueGroupKeys))

func sinceLevel(level int16, keys []Key) []Key {
	for i := range keys {
		keys[i].FeatureLevel = max(keys[i].FeatureLevel, level)
	}
	return keys
}

// GroupKeys returns all group keys, sorted by name. They must not be changed.
func GroupKeys() []Key { return groupKeys }

// GroupKey finds a group key by name.
func GroupKey(name string) (*Key, bool) { return find(groupKeys, name) }

var queueGroupKeys = []Key{
	{
		Name: "share.assignment", Type: String, Default: "balanced", Valid: oneOf("balanced", "all"), Ours: true, FeatureLevel: 7,
		Doc: "With 'all', every member reads every partition, so that an idle member gets the next record of any. " +
			"'balanced' divides the partitions among the members, as Kafka does.",
	},
	{
		Name: "share.delay.header", Type: String, Default: "", Ours: true,
		Doc: "The record header that holds the earliest delivery time, as a Unix time or a date and time with a zone.",
	},
	{
		Name: "share.delay.malformed", Type: String, Default: "dead-letter", Valid: oneOf("deliver", "dead-letter"), Ours: true, FeatureLevel: 6,
		Doc: "Whether a record with a malformed delay header is delivered immediately or becomes a dead letter. " +
			"Without a dead-letter topic, the record waits.",
	},
	{
		Name: "share.filter", Type: String, Default: "", Valid: orEmpty(filters()), Ours: true,
		Doc: "The filter that selects the records to deliver, such as header('region') = 'eu'. The broker archives " +
			"other records. See `sluice docs develop/views`.",
	},
	{
		Name: "share.member.max.record.locks", Type: Int, Default: "-1", Valid: atLeast(-1), Ours: true, FeatureLevel: 7,
		Doc: "The number of records that one member may hold from each broker, whatever its client asks for. " +
			"-1 and 0 mean no limit. Each slot of sluice queue work counts as a member.",
	},
	{
		Name: "share.order", Type: String, Default: "none", Valid: oneOf("none", "key"), Ours: true,
		Doc: "With 'key', at most one record per key of a partition is in flight, in offset order.",
	},
	{
		Name: "share.release.backoff.max.ms", Type: Int, Default: "900000", Valid: atLeast(0), Ours: true,
		Doc: "The upper limit of the delay before a redelivery.",
	},
	{
		Name: "share.release.backoff.ms", Type: Int, Default: "0", Valid: atLeast(0), Ours: true,
		Doc: "The delay before the first redelivery of a released record. It doubles with each further delivery.",
	},
}

var kafkaGroupKeys = []Key{
	{
		Name: "consumer.assignment.interval.ms", Type: Int, Default: "1000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "group.consumer.assignment.interval.ms"}},
		Doc:     "The minimum time between two assignments of a consumer group.",
	},
	{
		Name: "consumer.assignor.offload.enable", Type: Bool, Default: "true", Hidden: true, Inert: true,
		Aliases: []Alias{{Name: "group.consumer.assignor.offload.enable"}},
		Doc:     "Assignors run in the coordinator: accepted, without effect.",
	},
	{
		Name: "consumer.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "group.consumer.heartbeat.interval.ms"}},
		Doc:     "The heartbeat interval that the members of a consumer group receive.",
	},
	{
		Name: "consumer.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "group.consumer.session.timeout.ms"}},
		Doc:     "How long a member stays in a consumer group without a heartbeat.",
	},
	{
		Name: "errors.deadletterqueue.copy.record.enable", Type: Bool, Default: "false",
		Doc: "Whether a dead letter carries the key and value of its record. Acked retention deletes a failed record without " +
			"a copy only if this is set to false.",
	},
	{
		Name: "errors.deadletterqueue.topic.name", Type: String, Default: "",
		Doc: "The topic that receives a dead letter for each record that is rejected or reaches the delivery " +
			"limit.",
	},
	{
		Name: "share.assignment.interval.ms", Type: Int, Default: "1000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "group.share.assignment.interval.ms"}},
		Doc:     "The minimum time between two assignments of a share group.",
	},
	{
		Name: "share.assignor.offload.enable", Type: Bool, Default: "true", Hidden: true, Inert: true,
		Aliases: []Alias{{Name: "group.share.assignor.offload.enable"}},
		Doc:     "Assignors run in the coordinator: accepted, without effect.",
	},
	{
		Name: "share.auto.offset.reset", Type: String, Default: "latest", Valid: offsetResets(),
		Doc: "Where a share group starts in a partition for which it has no state. A group in the " +
			"topic's retention.acked.groups always starts at the earliest record.",
	},
	{
		Name: "share.delivery.count.limit", Type: Int, Default: "5", Valid: atLeast(2),
		Aliases: []Alias{{Name: "group.share.delivery.count.limit"}},
		Doc:     "How often a record is delivered before it is archived or becomes a dead letter.",
	},
	{
		Name: "share.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "group.share.heartbeat.interval.ms"}},
		Doc:     "The heartbeat interval that the members of a share group receive.",
	},
	{
		Name: "share.isolation.level", Type: String, Default: "read_committed",
		Valid: oneOf("read_committed", "read_uncommitted"),
		Doc:   "Whether a share group receives records of open and aborted transactions. Kafka's default is read_uncommitted.",
	},
	{
		Name: "share.partition.max.record.locks", Type: Int, Default: "2000", Valid: atLeast(100),
		Aliases: []Alias{{Name: "group.share.partition.max.record.locks"}},
		Doc:     "The maximum number of in-flight records of a share group in one partition.",
	},
	{
		Name: "share.record.lock.duration.ms", Type: Int, Default: "30000", Valid: atLeast(1000),
		Aliases: []Alias{{Name: "group.share.record.lock.duration.ms"}},
		Doc:     "How long a consumer may hold a record before it is delivered again.",
	},
	{
		Name: "share.renew.acknowledge.enable", Type: Bool, Default: "true",
		Doc: "Whether consumers may renew their acquisition locks.",
	},
	{
		Name: "share.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "group.share.session.timeout.ms"}},
		Doc:     "How long a member stays in a share group without a heartbeat.",
	},
	{
		Name: "streams.acceptable.recovery.lag", Type: Long, Default: "10000", Valid: atLeast(0), Hidden: true,
		Aliases: []Alias{{Name: "group.streams.acceptable.recovery.lag"}},
		Doc:     "Sent to the members of a streams group. The assignor does not use it.",
	},
	{
		Name: "streams.assignment.interval.ms", Type: Int, Default: "1000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "group.streams.assignment.interval.ms"}},
		Doc:     "The minimum time between two assignments of a streams group.",
	},
	{
		Name: "streams.assignor.name", Type: String, Null: true,
		Aliases: []Alias{{Name: "group.streams.assignors"}},
		Doc:     "The task assignor. Only 'sticky' exists.",
	},
	{
		Name: "streams.assignor.offload.enable", Type: Bool, Default: "true", Hidden: true, Inert: true,
		Aliases: []Alias{{Name: "group.streams.assignor.offload.enable"}},
		Doc:     "Assignors run in the coordinator: accepted, without effect.",
	},
	{
		Name: "streams.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "group.streams.heartbeat.interval.ms"}},
		Doc:     "The heartbeat interval that the members of a streams group receive.",
	},
	{
		Name: "streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "group.streams.initial.rebalance.delay.ms"}},
		Doc:     "How long an empty streams group waits for more members before its first assignment.",
	},
	{
		Name: "streams.num.standby.replicas", Type: Int, Default: "0", Valid: atLeast(0),
		Aliases: []Alias{{Name: "group.streams.num.standby.replicas"}},
		Doc:     "The number of standby replicas of each stateful task.",
	},
	{
		Name: "streams.num.warmup.replicas", Type: Int, Default: "2", Valid: atLeast(0), Hidden: true,
		Aliases: []Alias{{Name: "group.streams.num.warmup.replicas"}},
		Inert:   true, Doc: "The assignor creates no warm-up tasks: accepted, without effect.",
	},
	{
		Name: "streams.rack.aware.assignment.tags", Type: List, Default: "", Valid: Valid{check: distinctTags},
		Aliases: []Alias{{Name: "group.streams.rack.aware.assignment.tags"}},
		Doc:     "The client tags over which standby tasks are spread.",
	},
	{
		Name: "streams.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "group.streams.session.timeout.ms"}},
		Doc:     "How long a member stays in a streams group without a heartbeat.",
	},
	{
		Name: "streams.task.offset.interval.ms", Type: Int, Default: "60000", Valid: atLeast(1), Hidden: true,
		Aliases: []Alias{{Name: "group.streams.task.offset.interval.ms"}},
		Doc:     "How often members report the changelog offsets of their tasks.",
	},
}
