package config

const maxLong = "9223372036854775807"

const (
	docTiered = "Uploads follow sluice.remote.upload.interval.ms: accepted, without effect."

	docValidate = "If true, the broker decompresses each produced batch and validates its records. If false, it " +
		"checks only the batch header and the codec's framing, so one faulty producer can stop all consumers of a partition."
)

// topicKeys are Kafka's topic settings and ours, sorted by name.
var topicKeys = []Key{
	{
		Name: "cleanup.policy", Type: List, Default: "delete", Valid: eachOf("compact", "delete"),
		Aliases: []Alias{{Name: "log.cleanup.policy"}},
		Doc: "'delete' removes old segments by age and size. 'compact' keeps the latest record of each key. Both " +
			"can be set. An empty list keeps all records.",
	},
	{
		Name: "compression.gzip.level", Type: Int, Default: "-1", Valid: gzipLevel(),
		Aliases: []Alias{{Name: "compression.gzip.level"}},
		Doc:     "The compression level when compression.type is 'gzip'; -1 is the codec's default.",
	},
	{
		Name: "compression.lz4.level", Type: Int, Default: "9", Valid: between(1, 17),
		Aliases: []Alias{{Name: "compression.lz4.level"}},
		Doc:     "The level used when compression.type is 'lz4'.",
	},
	{
		Name: "compression.type", Type: String, Default: "producer",
		Valid:   oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
		Aliases: []Alias{{Name: "compression.type"}},
		Doc: "The codec of stored batches. 'producer' keeps the producer's codec. With any other value the broker " +
			"recompresses batches that use a different codec.",
	},
	{
		Name: "compression.zstd.level", Type: Int, Default: "3", Valid: between(-131072, 22),
		Aliases: []Alias{{Name: "compression.zstd.level"}},
		Doc:     "The level used when compression.type is 'zstd'.",
	},
	{
		Name: KeyValidationKey, Type: Bool, Default: "false", Ours: true, FeatureLevel: 6,
		Doc: "If true, a produced key must be null or name a schema that is registered under its subject. See `sluice docs develop/schemas`.",
	},
	{
		Name: "confluent.key.subject.name.strategy", Type: String, Default: string(TopicName), Valid: subjectStrategies(),
		Ours: true, FeatureLevel: 6,
		Doc: "The subject for key validation: TOPIC-key, the record's full name, or TOPIC-NAME.",
	},
	{
		Name: ValueValidationKey, Type: Bool, Default: "false", Ours: true, FeatureLevel: 6,
		Doc: "If true, a produced value must be null or name a schema that is registered under its subject. See `sluice docs develop/schemas`.",
	},
	{
		Name: "confluent.value.subject.name.strategy", Type: String, Default: string(TopicName), Valid: subjectStrategies(),
		Ours: true, FeatureLevel: 6,
		Doc: "The subject for value validation: TOPIC-value, the record's full name, or TOPIC-NAME.",
	},
	{
		Name: "delete.retention.ms", Type: Long, Default: "86400000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "log.cleaner.delete.retention.ms"}},
		Doc: "How long a compacted topic retains tombstones after compaction. A consumer that starts at the " +
			"beginning must reach the end within this time to see every deletion.",
	},
	{
		Name: "errors.deadletterqueue.group.enable", Type: Bool, Default: "false",
		Doc: "Whether share groups may write dead letters to this topic.",
	},
	{
		Name: "file.delete.delay.ms", Type: Long, Default: "60000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "log.segment.delete.delay.ms"}},
		Doc:     "The delay before the files of a deleted segment or topic are removed.",
	},
	{
		Name: "flush.messages", Type: Long, Default: maxLong, Valid: atLeast(1),
		Aliases: []Alias{{Name: "log.flush.interval.messages"}},
		Doc: "1 selects strict durability. Any other value limits the number of unsynced records in a relaxed " +
			"topic.",
	},
	{
		Name: "flush.ms", Type: Long, Default: maxLong, Valid: atLeast(0),
		Aliases: []Alias{
			{Name: "log.flush.interval.ms"}, {Name: "log.flush.scheduler.interval.ms"},
		},
		Doc: "The maximum time that a record of a relaxed topic stays unsynced.",
	},
	{
		Name: "follower.replication.throttled.replicas", Type: List, Default: "", Inert: true,
		Valid: throttledReplicas(),
		Doc:   "Replication throttles apply to every replica that is being added: accepted, without effect.",
	},
	{
		Name: "index.interval.bytes", Type: Int, Default: "4096", Valid: atLeast(0),
		Aliases: []Alias{{Name: "log.index.interval.bytes"}},
		Doc:     "The approximate number of log bytes between entries of the offset index.",
	},
	{
		Name: "index.keys", Type: List, Default: "", Valid: keyFields(), Ours: true,
		Doc: "The fields to index for lookup: 'key', 'header:<name>' for a header's values, and 'field:<path>' or " +
			"'key_field:<path>' for a part of a record with a schema. Existing records " +
			"are indexed from newest to oldest, at sluice.index.build.bytes.per.second.",
	},
	{
		Name: "internal.segment.bytes", Type: Int, Null: true, Hidden: true, Inert: true,
		Doc: "Used only by Kafka's own tests: accepted, without effect.",
	},
	{
		Name: "leader.replication.throttled.replicas", Type: List, Default: "", Inert: true,
		Valid: throttledReplicas(),
		Doc:   "Replication throttles apply to every replica that is being added: accepted, without effect.",
	},
	{
		Name: "local.retention.bytes", Type: Long, Default: "-2", Valid: atLeast(-2),
		Aliases: []Alias{{Name: "log.local.retention.bytes"}}, Doc: docLocalBytes,
	},
	{
		Name: "local.retention.ms", Type: Long, Default: "-2", Valid: atLeast(-2),
		Aliases: []Alias{{Name: "log.local.retention.ms"}}, Doc: docLocalAge,
	},
	{
		Name: "max.compaction.lag.ms", Type: Long, Default: maxLong, Valid: atLeast(1),
		Aliases: []Alias{{Name: "log.cleaner.max.compaction.lag.ms"}},
		Doc:     "The longest time a record may stay uncompacted in a compacted topic.",
	},
	{
		Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639",
		Valid: between(1, 2147483639), Aliases: []Alias{{Name: "max.decompressed.message.bytes"}},
		Doc: "The maximum size of one record of a compressed batch after decompression. Whole batches have " +
			"a limit too: see `sluice docs reference/limits`.",
	},
	{
		Name: "max.message.bytes", Type: Int, Default: "1048588", Valid: atLeast(0),
		Aliases: []Alias{{Name: "message.max.bytes"}},
		Doc:     "The maximum size of a record batch, after compression.",
	},
	{
		Name: "message.timestamp.after.max.ms", Type: Long, Default: "3600000", Valid: atLeast(0),
		Aliases: []Alias{{Name: "log.message.timestamp.after.max.ms"}},
		Doc:     "How far a record's timestamp may be ahead of the broker's clock. Ignored with LogAppendTime.",
	},
	{
		Name: "message.timestamp.before.max.ms", Type: Long, Default: maxLong, Valid: atLeast(0),
		Aliases: []Alias{{Name: "log.message.timestamp.before.max.ms"}},
		Doc:     "How far a record's timestamp may be behind the broker's clock. Ignored with LogAppendTime.",
	},
	{
		Name: "message.timestamp.type", Type: String, Default: "CreateTime",
		Valid:   oneOf("CreateTime", "LogAppendTime"),
		Aliases: []Alias{{Name: "log.message.timestamp.type"}},
		Doc: "Whether a record's timestamp is the producer's (CreateTime) or the time of the " +
			"append (LogAppendTime).",
	},
	{
		Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", Valid: fraction(1),
		Aliases: []Alias{{Name: "log.cleaner.min.cleanable.ratio"}},
		Doc: "The uncompacted fraction of a log at which compaction starts. Lower values save space and cost more " +
			"I/O.",
	},
	{
		Name: "min.compaction.lag.ms", Type: Long, Default: "0", Valid: atLeast(0),
		Aliases: []Alias{{Name: "log.cleaner.min.compaction.lag.ms"}},
		Doc:     "The shortest time a record stays uncompacted in a compacted topic.",
	},
	{
		Name: "min.insync.replicas", Type: Int, Default: "1", Valid: atLeast(1),
		Aliases: []Alias{{Name: "min.insync.replicas"}},
		Doc: "The number of in-sync replicas that must have a record before acks=all succeeds, capped at the " +
			"replication factor. acks=all always waits for a majority of the voting replicas too.",
	},
	{
		Name: "mirror.source.topic.ids", Type: List, Null: true, Hidden: true, Ours: true, FeatureLevel: 6,
		Valid: Valid{check: checkValueSize},
		Doc: "The ids that the topic had before it was mirrored or restored. A promotion or `sluice topic restore` sets it, and redrive " +
			"uses it to find the record of a dead letter.",
	},
	{
		Name: "order.strict", Type: Bool, Default: "false", Ours: true, FeatureLevel: 3,
		Doc: "If true, the topic accepts records only from idempotent producers, and its partition count cannot " +
			"change.",
	},
	{
		Name: "preallocate", Type: Bool, Default: "false", Inert: true,
		Aliases: []Alias{{Name: "log.preallocate"}},
		Doc:     "Segment files are not preallocated: accepted, without effect.",
	},
	{
		Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", Valid: atLeast(-1), Inert: true,
		Aliases: []Alias{{Name: "log.remote.copy.lag.bytes"}}, Doc: docTiered,
	},
	{
		Name: "remote.copy.lag.ms", Type: Long, Default: "0", Valid: atLeast(-1), Inert: true,
		Aliases: []Alias{{Name: "log.remote.copy.lag.ms"}}, Doc: docTiered,
	},
	{
		Name: "remote.log.copy.disable", Type: Bool, Default: "false",
		Doc: "If true, uploads of a tiered topic pause. Its objects stay readable, and expire by retention.",
	},
	{
		Name: "remote.log.delete.on.disable", Type: Bool, Default: "false",
		Doc: "Must be true to turn remote.storage.enable off, which deletes the records that are only in object storage.",
	},
	{
		Name: RemoteEnableKey, Type: Bool, Default: "false",
		Doc: "If true, the topic is uploaded to sluice.remote.url. See `sluice docs backup-and-migration/tiering`.",
	},
	{
		Name: "retention.acked.delay.ms", Type: Long, Default: "0", Valid: atLeast(0), Ours: true, FeatureLevel: 8,
		Doc: "How long retention.policy=acked keeps a record after all listed groups have finished it. A disk that runs low ends the delay early.",
	},
	{
		Name: "retention.acked.groups", Type: List, Default: "", Valid: ackedGroups(), Ours: true, FeatureLevel: 3,
		Doc: "The groups that must finish with a record before retention.policy=acked deletes it. Consumer groups are deprecated here.",
	},
	{
		Name: "retention.bytes", Type: Long, Default: "-1",
		Aliases: []Alias{{Name: "log.retention.bytes"}},
		Doc:     "The size that a partition retains under the 'delete' policy. A negative value means no limit.",
	},
	{
		Name: "retention.ms", Type: Long, Default: "604800000", Valid: atLeast(-1),
		Aliases: []Alias{
			{Name: "log.retention.ms"},
			{Name: "log.retention.minutes", Scale: 60_000},
			{Name: "log.retention.hours", Scale: 3_600_000},
		},
		Doc: "How long a partition retains records under the 'delete' policy; -1 means no limit. Only whole segments " +
			"expire, so under steady writes a record can stay segment.ms longer, which is 7 days by default.",
	},
	{
		Name: "retention.policy", Type: String, Default: "limits", Valid: oneOf("limits", "acked"), Ours: true,
		FeatureLevel: 3,
		Doc: "'limits' deletes records by age and size. 'acked' deletes them once all retention.acked.groups have " +
			"finished with them; retention.ms and retention.bytes then apply only if set on the topic. See " +
			"`sluice docs develop/queues`.",
	},
	{
		Name: "schema.validation.payload", Type: Bool, Default: "false", Ours: true, FeatureLevel: 6,
		Doc: "If true, a key or value whose schema id is validated must also follow that schema.",
	},
	{
		Name: "segment.bytes", Type: Int, Default: "1073741824", Valid: atLeast(1 << 20),
		Aliases: []Alias{{Name: "log.segment.bytes"}},
		Doc:     "The size at which a segment is rolled. Retention and compaction work on whole segments.",
	},
	{
		Name: "segment.index.bytes", Type: Int, Default: "10485760", Valid: atLeast(4),
		Aliases: []Alias{{Name: "log.index.size.max.bytes"}},
		Doc:     "The maximum size of an offset index. The segment is rolled when its index is full.",
	},
	{
		Name: "segment.jitter.ms", Type: Long, Default: "0", Valid: atLeast(0),
		Aliases: []Alias{
			{Name: "log.roll.jitter.ms"}, {Name: "log.roll.jitter.hours", Scale: 3_600_000},
		},
		Doc: "The maximum random time subtracted from the roll age, so that logs do not all roll at once.",
	},
	{
		Name: "segment.ms", Type: Long, Default: "604800000", Valid: atLeast(1),
		Aliases: []Alias{{Name: "log.roll.ms"}, {Name: "log.roll.hours", Scale: 3_600_000}},
		Doc:     "The age at which a segment is rolled even if it is not full. A record can outlast retention.ms by this long.",
	},
	{
		Name: CleanupSuspendedKey, Type: Bool, Default: "false", Ours: true, FeatureLevel: 12,
		Doc: "If true, neither retention nor compaction deletes a record of the topic. Uploaded segments still leave the disks. " +
			"`sluice topic restore` sets it, so that you can check the settings first. Only the value false removes it.",
	},
	{
		Name: "sluice.compression.validate", Type: Bool, Default: "true", Ours: true, FeatureLevel: 2,
		Aliases: []Alias{{Name: "sluice.compression.validate"}}, Doc: docValidate,
	},
	{
		Name: ProtectionKey, Type: Bool, Default: "false", Ours: true, FeatureLevel: 11,
		Aliases: []Alias{{Name: ProtectionKey}},
		Doc: "If true, the topic cannot be deleted, and its retention and cleanup policy cannot be changed to delete more. " +
			"See `sluice docs develop/topics`.",
	},
	{
		Name: "sluice.durability", Type: String, Default: "strict", Valid: oneOf("strict", "relaxed"),
		Aliases: []Alias{{Name: "sluice.durability"}}, Ours: true,
		Doc: "'strict' syncs a record to disk before acks=all succeeds and before consumers see it. 'relaxed' does " +
			"not wait for the sync, so a machine failure can lose recent records; a process crash cannot. A " +
			"partition with more than one replica is always strict, but with 'relaxed' on the topic, its acks=1 waits for no replica.",
	},
	{
		Name: LeaderRacksKey, Type: List, Default: "", Valid: rackList(), Ours: true, FeatureLevel: 10,
		Aliases: []Alias{{Name: LeaderRacksKey}},
		Doc:     "Leaders go to the first of these racks that has an in-sync replica. See `sluice docs operate/zones`.",
	},
	{
		Name: ReplicationPathKey, Type: String, Default: "direct", Valid: oneOf("direct", "bucket"), Ours: true, FeatureLevel: 10,
		Doc: "'bucket' sends records to followers in other racks through object storage, which avoids charges between zones " +
			"and slows writes. See `sluice docs operate/zones`.",
	},
	{
		Name: "sluice.two.replica.failover", Type: String, Default: "auto", Valid: oneOf("auto", "true", "false"),
		Ours: true, FeatureLevel: 5,
		Doc: "If true and min.insync.replicas is 1, a partition with two replicas continues on one when the other " +
			"fails. 'auto' means true for a topic created at feature level 5 or later. See `sluice docs reference/cluster`.",
	},
	{
		Name: "unclean.leader.election.enable", Type: Bool, Default: "false", Inert: true,
		Aliases: []Alias{{Name: "unclean.leader.election.enable"}},
		Doc:     "Raft never elects a replica that lacks committed records: accepted, without effect.",
	},
	{
		Name: "view.filter", Type: String, Null: true, Valid: filters(), Hidden: true, Ours: true,
		Doc: "The filter that selects the view's records from view.source, such as header('region') = 'eu'. It can " +
			"be set only at topic creation. See `sluice docs develop/views`.",
	},
	{
		Name: "view.source", Type: String, Null: true, Hidden: true, Ours: true,
		Doc: "Creates the topic as a read-only view of this source topic. It can be set only at topic creation.",
	},
}
