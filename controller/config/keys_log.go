package config

// logKeys are the settings of logs: mostly the defaults of the topic settings.
var logKeys = []Key{
	{
		Name: "compression.gzip.level", Type: Int, Default: "-1", Valid: gzipLevel(),
		Update: Anywhere,
		Doc:    "The compression level when compression.type is 'gzip'; -1 is the codec's default.",
	},
	{
		Name: "compression.lz4.level", Type: Int, Default: "9", Valid: between(1, 17),
		Update: Anywhere, Doc: "The level used when compression.type is 'lz4'.",
	},
	{
		Name: "compression.type", Type: String, Default: "producer",
		Valid:  oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
		Update: Anywhere,
		Doc: "The codec of stored batches. 'producer' keeps the producer's codec. With any other value the broker " +
			"recompresses batches that use a different codec.",
	},
	{
		Name: "compression.zstd.level", Type: Int, Default: "3", Valid: between(-131072, 22),
		Update: Anywhere, Doc: "The level used when compression.type is 'zstd'.",
	},
	{
		Name: "log.cleaner.backoff.ms", Type: Long, Default: "15000", Valid: atLeast(0),
		Update: Anywhere, Doc: "How long the cleaner sleeps when nothing needs cleaning.",
	},
	{
		Name: "log.cleaner.dedupe.buffer.size", Type: Long, Default: "134217728", Update: Anywhere,
		Doc: "The size in bytes of the cleaner's map from key to latest offset. A small memory limit lowers the " +
			"default: see `sluice docs reference/limits`.",
	},
	{
		Name: "log.cleaner.delete.retention.ms", Type: Long, Default: "86400000",
		Valid: atLeast(0), Update: Anywhere,
		Doc: "How long a compacted topic retains tombstones after compaction. A consumer that starts at the " +
			"beginning must reach the end within this time to see every deletion.",
	},
	{
		Name: "log.cleaner.enable", Type: Bool, Default: "true",
		Doc: "Whether log compaction runs. Without it, __consumer_offsets grows without limit.",
	},
	{
		Name: "log.cleaner.io.buffer.load.factor", Type: Double, Default: "0.9", Update: Anywhere,
		Inert: true,
		Doc:   "There is one log cleaner, and it sizes its own buffers: accepted, without effect.",
	},
	{
		Name: "log.cleaner.io.buffer.size", Type: Int, Default: "524288", Valid: atLeast(0),
		Update: Anywhere, Inert: true,
		Doc: "There is one log cleaner, and it sizes its own buffers: accepted, without effect.",
	},
	{
		Name: "log.cleaner.io.max.bytes.per.second", Type: Double,
		Default: "1.7976931348623157E308", Update: Anywhere,
		Doc: "The maximum rate at which the cleaner reads and writes.",
	},
	{
		Name: "log.cleaner.max.compaction.lag.ms", Type: Long, Default: maxLong, Valid: atLeast(1),
		Update: Anywhere,
		Doc:    "The longest time a record may stay uncompacted in compacted topics.",
	},
	{
		Name: "log.cleaner.min.cleanable.ratio", Type: Double, Default: "0.5", Valid: fraction(1),
		Update: Anywhere,
		Doc: "The uncompacted fraction of a log at which compaction starts. Lower values save space and cost more " +
			"I/O.",
	},
	{
		Name: "log.cleaner.min.compaction.lag.ms", Type: Long, Default: "0", Valid: atLeast(0),
		Update: Anywhere, Doc: "The shortest time a record stays uncompacted in compacted topics.",
	},
	{
		Name: "log.cleaner.threads", Type: Int, Default: "1", Valid: atLeast(0), Update: Anywhere,
		Inert: true,
		Doc:   "There is one log cleaner, and it sizes its own buffers: accepted, without effect.",
	},
	{
		Name: "log.cleanup.policy", Type: List, Default: "delete",
		Valid: eachOf("compact", "delete"), Update: Anywhere,
		Doc: "'delete' removes old segments by age and size. 'compact' keeps the latest record of each key. Both " +
			"can be set. An empty list keeps all records.",
	},
	{Name: "log.dir", Type: List, Null: true, Doc: "The data directory, when log.dirs is not set."},
	{
		Name: "log.dirs", Type: List, Null: true, Aliases: []Alias{{Name: "log.dir"}},
		Doc: "The data directory. A list of several directories is rejected.",
	},
	{
		Name: "log.flush.interval.messages", Type: Long, Default: maxLong, Valid: atLeast(1),
		Update: Anywhere,
		Doc: "1 selects strict durability. Any other value limits the number of unsynced records in a relaxed " +
			"topic.",
	},
	{
		Name: "log.flush.interval.ms", Type: Long, Null: true, Update: Anywhere,
		Aliases: []Alias{{Name: "log.flush.scheduler.interval.ms"}},
		Doc: "The maximum time that a record of a relaxed topic stays unsynced. Defaults to " +
			"log.flush.scheduler.interval.ms.",
	},
	{
		Name: "log.flush.scheduler.interval.ms", Type: Long, Default: maxLong,
		Doc: "The default of log.flush.interval.ms.",
	},
	{
		Name: "log.index.interval.bytes", Type: Int, Default: "4096", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "The approximate number of log bytes between entries of the offset index.",
	},
	{
		Name: "log.index.size.max.bytes", Type: Int, Default: "10485760", Valid: atLeast(4),
		Update: Anywhere,
		Doc:    "The maximum size of an offset index. The segment is rolled when its index is full.",
	},
	{
		Name: "log.message.timestamp.after.max.ms", Type: Long, Default: "3600000",
		Valid: atLeast(0), Update: Anywhere,
		Doc: "How far a record's timestamp may be ahead of the broker's clock. Ignored with LogAppendTime.",
	},
	{
		Name: "log.message.timestamp.before.max.ms", Type: Long, Default: maxLong,
		Valid: atLeast(0), Update: Anywhere,
		Doc: "How far a record's timestamp may be behind the broker's clock. Ignored with LogAppendTime.",
	},
	{
		Name: "log.message.timestamp.type", Type: String, Default: "CreateTime",
		Valid: oneOf("CreateTime", "LogAppendTime"), Update: Anywhere,
		Doc: "Whether a record's timestamp is the producer's (CreateTime) or the time of the " +
			"append (LogAppendTime).",
	},
	{
		Name: "log.preallocate", Type: Bool, Default: "false", Update: Anywhere, Inert: true,
		Doc: "Segment files are not preallocated: accepted, without effect.",
	},
	{
		Name: "log.retention.bytes", Type: Long, Default: "-1", Update: Anywhere,
		Doc: "The size that a partition retains under the 'delete' policy. A negative value means no limit.",
	},
	{
		Name: "log.retention.check.interval.ms", Type: Long, Default: "300000", Valid: atLeast(1),
		Doc: "How often retention checks for segments to delete.",
	},
	{
		Name: "log.retention.hours", Type: Int, Default: "168",
		Doc: "The retention time in hours. log.retention.minutes and log.retention.ms take precedence.",
	},
	{
		Name: "log.retention.minutes", Type: Int, Null: true,
		Aliases: []Alias{{Name: "log.retention.hours", Scale: 60}},
		Doc:     "The retention time in minutes. log.retention.ms takes precedence.",
	},
	{
		Name: "log.retention.ms", Type: Long, Null: true, Update: Anywhere,
		Aliases: []Alias{
			{Name: "log.retention.minutes", Scale: 60_000},
			{Name: "log.retention.hours", Scale: 3_600_000},
		},
		Doc: "How long a partition retains records under the 'delete' policy; -1 means no limit. Only whole segments " +
			"expire, so under steady writes a record can stay log.roll.ms longer, which is 7 days by default.",
	},
	{
		Name: "log.roll.hours", Type: Int, Default: "168", Valid: atLeast(1),
		Doc: "The age in hours at which a segment is rolled. log.roll.ms takes precedence.",
	},
	{
		Name: "log.roll.jitter.hours", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "The maximum roll jitter in hours. log.roll.jitter.ms takes precedence.",
	},
	{
		Name: "log.roll.jitter.ms", Type: Long, Null: true, Update: Anywhere,
		Aliases: []Alias{{Name: "log.roll.jitter.hours", Scale: 3_600_000}},
		Doc:     "The maximum random time subtracted from the roll age, so that logs do not all roll at once.",
	},
	{
		Name: "log.roll.ms", Type: Long, Null: true, Update: Anywhere,
		Aliases: []Alias{{Name: "log.roll.hours", Scale: 3_600_000}},
		Doc:     "The age at which a segment is rolled even if it is not full.",
	},
	{
		Name: "log.segment.bytes", Type: Int, Default: "1073741824", Valid: atLeast(1 << 20),
		Update: Anywhere,
		Doc:    "The size at which a segment is rolled. Retention and compaction work on whole segments.",
	},
	{
		Name: "log.segment.delete.delay.ms", Type: Long, Default: "60000", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "The delay before the files of a deleted segment or topic are removed.",
	},
	{
		Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639",
		Valid: between(1, 2147483639), Update: Anywhere,
		Doc: "The maximum size of one record of a compressed batch after decompression. Whole batches have " +
			"a limit too: see `sluice docs reference/limits`.",
	},
	{
		Name: "message.max.bytes", Type: Int, Default: "1048588", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "The maximum size of a record batch, after compression.",
	},
	{
		Name: "num.recovery.threads.per.data.dir", Type: Int, Default: "2", Valid: atLeast(1),
		Update: Anywhere, Inert: true,
		Doc: "Log recovery uses all processors: accepted, without effect.",
	},
	{
		Name: "follower.replication.throttled.rate", Type: Long, Null: true, Valid: atLeast(0),
		Update: Anywhere, Hidden: true,
		Doc: "The maximum rate, in bytes per second, at which a broker fetches segment files for new replicas. The " +
			"leader's throttle limits the rest of the catch-up.",
	},
	{
		Name: "auto.leader.rebalance.enable", Type: Bool, Default: "true",
		Doc: "Whether leadership returns to the preferred replica once its broker has caught up, at least ten seconds " +
			"after the last leader change.",
	},
	{
		Name: "leader.replication.throttled.rate", Type: Long, Null: true, Valid: atLeast(0),
		Update: Anywhere, Hidden: true,
		Doc: "The maximum rate, in bytes per second over all partitions, at which a broker sends data to new " +
			"replicas. kafka-reassign-partitions --throttle sets it.",
	},
	{
		Name: "replica.lag.time.max.ms", Type: Long, Default: "30000",
		Doc: "How long a follower may lag before it is removed from the ISR.",
	},
	{
		Name: "sluice.compression.validate", Type: Bool, Default: "true", Update: Anywhere, Ours: true,
		FeatureLevel: 2, Doc: docValidate,
	},
	{
		Name: "sluice.memory.limit.bytes", Type: Long, Default: "-1", Valid: autoOrAtLeast(64 << 20), Ours: true,
		FeatureLevel: 2,
		Doc: "The memory that the broker may use. The budgets for requests and decompression derive from it. -1 " +
			"detects it from GOMEMLIMIT, the cgroup, RLIMIT_AS and physical memory. See `sluice docs reference/limits`.",
	},
	{
		Name: "sluice.disk.reserve.bytes", Type: Long, Default: "67108864", Valid: atLeast(0),
		Ours: true,
		Doc: "Producers are rejected below this much free disk space. Followers write what a leader has accepted down to half of it, " +
			"and dead letters are accepted down to a quarter. The rest is for the journal and internal topics.",
	},
	{
		Name: ProtectionKey, Type: Bool, Default: "false", Ours: true, Update: Anywhere, FeatureLevel: 11,
		Doc: "The default for topics. Without a cluster-wide value, true in the file of any node applies to all. " +
			"See `sluice docs develop/topics`.",
	},
	{
		Name: "sluice.durability", Type: String, Default: "strict",
		Valid: oneOf("strict", "relaxed"), Update: Anywhere, Ours: true,
		Doc: "'strict' syncs a record to disk before acks=all succeeds and before consumers see it. 'relaxed' does " +
			"not wait for the sync, so a machine failure can lose recent records; a process crash cannot. A " +
			"partition with more than one replica is always strict.",
	},
	{
		Name: "sluice.index.build.bytes.per.second", Type: Long, Default: "52428800", Valid: atLeast(1), Ours: true,
		Doc: "The maximum rate at which existing segments are read to build missing key indexes.",
	},
	{
		Name: "sluice.index.memory.bytes", Type: Long, Default: "134217728", Valid: atLeast(1 << 20), Ours: true,
		Doc: "The memory for the key indexes of all active segments, at about 8 bytes per key. Above it, the " +
			"oldest active segment is rolled and its index is written to disk. A small memory limit lowers the " +
			"default: see `sluice docs reference/limits`.",
	},
	{
		Name: "sluice.data.ephemeral", Type: Bool, Default: "false", Ours: true,
		Doc: "Set it to true if this node's data is meant to be temporary, as in a test. The node then accepts a temporary directory, " +
			"memory or a container's own files without a warning. See `sluice docs operate/monitor`.",
	},
	{
		Name: "sluice.admission.delay.ms", Type: Int, Default: "40", Valid: between(0, 1000), Ours: true, Update: Anywhere, FeatureLevel: 12,
		Doc: "The delay that heavy writers may cause for other clients before the broker slows them, beyond syncs and round trips. " +
			"Without other clients it is five times as long. 0 disables admission. See `sluice docs operate/maintain`.",
	},
	{
		Name: "sluice.wal.dir", Type: String, Null: true, Ours: true,
		Doc: "The absolute path, of at most 400 bytes, of a directory on another volume for the write-ahead log. See `sluice docs operate/deploy`.",
	},
	{
		Name: "sluice.wal.max.bytes", Type: Long, Default: "-1", Valid: atLeast(-1), Ours: true,
		Doc: "The most disk space that the write-ahead log uses, and so the most that a start after a crash replays. " +
			"-1 means 128 MiB, or up to 384 MiB with many busy partitions. " +
			"0 disables the log, and other values count as at least 32 KiB. See `sluice docs reference/recovery`.",
	},
	{
		Name: "sluice.wal.compression", Type: String, Default: "auto", Valid: oneOf("auto", "always", "never"), Ours: true,
		Doc: "When the write-ahead log is compressed, from feature level 9. auto means while the disk is saturated.",
	},
	{
		Name: "sluice.page.cache.bytes", Type: Long, Default: "-1", Valid: atLeast(-1), Ours: true,
		Doc: "How much recently written data stays in the page cache. Older data is evicted once it is synced, " +
			"unless a consumer is about to read it. -1 means half of the machine's or container's memory, and at least " +
			"64 MiB. If sluice.memory.limit.bytes or GOMEMLIMIT takes more than the other half, -1 means the rest, down to a " +
			"quarter. 0 leaves eviction to the kernel. On a virtual machine whose host reclaims idle memory, 1073741824 makes writes cheaper.",
	},
	{
		Name: "sluice.scrub.bytes.per.second", Type: Long, Default: "20971520", Valid: atLeast(1), Ours: true,
		Doc: "The maximum rate at which the scrubber reads segments. At the default, a pass takes 13 hours per TB.",
	},
	{
		Name: "sluice.scrub.interval.ms", Type: Long, Default: "604800000", Valid: atLeast(0), Ours: true,
		Doc: "The delay before the first pass, and between passes, of the scrub, which checks sealed segments for corruption; 0 " +
			"disables scrubbing. The delay counts across restarts, and an interrupted pass resumes with its current segment " +
			"30 s after the start. Data is also verified on its first read after each start.",
	},
	{
		Name: UnconfirmedKey, Type: Bool, Default: "false", Ours: true,
		Doc: "If true, retention and compaction delete nothing. A recovery, restore, import or forced promotion sets it for the " +
			"cluster, until you run sluice cluster confirm-settings.",
	},
	{
		Name: "sluice.max.open.files", Type: Int, Default: "0", Valid: atLeast(0), Ours: true,
		Doc: "The maximum number of open files for sealed segments. 0 means a quarter of the process limit, at " +
			"most 4096.",
	},
	{
		Name: "unclean.leader.election.enable", Type: Bool, Default: "false", Update: Anywhere,
		Inert: true,
		Doc:   "Raft never elects a replica that lacks committed records: accepted, without effect.",
	},
}
