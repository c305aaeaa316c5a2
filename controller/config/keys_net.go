package config

// DrainKey is the setting of a broker that is to be emptied.
const DrainKey = "sluice.broker.drain"

// ReplicationKey is the replication factor of the topics that name none.
const ReplicationKey = "default.replication.factor"

// MinFreeKey is the percentage of a disk that the balancer leaves free for producers.
const MinFreeKey = "sluice.balancer.min.free.percent"

// netKeys are the settings of identity, listeners, connections, topics and metadata, by name.
var netKeys = []Key{
	{
		Name: "advertised.listeners", Type: List, Null: true,
		Doc: "The addresses advertised to clients, as LISTENER://host:port. If unset or 'auto', the address is " +
			"derived from each connection.",
	},
	{
		Name: "auto.create.topics.enable", Type: Bool, Default: "true",
		Doc: "Whether a missing topic is created when a client requests it, with num.partitions and " +
			"default.replication.factor.",
	},
	{Name: "broker.id", Type: Int, Default: "-1", Doc: "The older name of node.id."},
	{
		Name: "broker.rack", Type: String, Null: true,
		Doc: "The rack or zone of this broker: shown to clients, and used to spread replicas.",
	},
	{
		Name: "broker.session.timeout.ms", Type: Int, Default: "9000",
		Doc: "How long the active controller waits for a heartbeat before it fences a broker. A fenced broker gets " +
			"no new replicas. Leader failover does not wait for this timeout.",
	},
	{
		Name: "connections.max.idle.ms", Type: Long, Default: "600000",
		Doc: "How long a connection may be idle before it is closed.",
	},
	{
		Name: "controller.listener.names", Type: List, Null: true,
		Doc: "The controller listeners among 'listeners'. All serve --bootstrap-controller, and the first also other nodes. " +
			"Producers and consumers cannot use them.",
	},
	{
		Name: "controller.quorum.bootstrap.servers", Type: List, Default: "",
		Doc: "The brokers with which to bootstrap or join a cluster, if neither sluice.seeds nor " +
			"controller.quorum.voters is set. A node with both roles whose only entry is its own address runs as " +
			"a single node.",
	},
	{
		Name: "controller.quorum.voters", Type: List, Default: "",
		Doc: "The brokers with which to bootstrap a cluster, as id@host:port of their controller listeners, if " +
			"sluice.seeds is not set. A list of only this broker selects single-node mode.",
	},
	{
		Name: "controller.quota.window.num", Type: Int, Default: "11", Valid: atLeast(1),
		Doc: "How many windows of unused controller_mutation_rate a client can save for a burst.",
	},
	{
		Name: "controller.quota.window.size.seconds", Type: Int, Default: "1", Valid: atLeast(1),
		Doc: "The length of a window of controller_mutation_rate.",
	},
	{
		Name: CordonKey, Type: List, Default: "", Update: PerBroker, FeatureLevel: 5,
		Doc: "If set to * or to the data directory, the broker gets no new replicas. Only the dynamic setting has an effect.",
	},
	{
		Name: ReplicationKey, Type: Int, Default: "1", DefaultRule: "3, or 1 with fewer than three brokers",
		Doc: "The replication factor of topics created without one. A single-node broker uses 1.",
	},
	{
		Name: "delete.topic.enable", Type: Bool, Default: "true",
		Doc: "Whether topics can be deleted.",
	},
	{
		Name: "fetch.max.bytes", Type: Int, Default: "57671680", Valid: atLeast(1024),
		Doc: "The maximum size of a Fetch response, whatever the client requests.",
	},
	{
		Name: "inter.broker.listener.name", Type: String, Null: true,
		Doc: "Replication uses the controller listener, whose peers verify certificates if the listener named here has TLS.",
	},
	{
		Name: "listener.security.protocol.map", Type: String, Update: PerBroker, FeatureLevel: 5,
		Default: "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
		Doc:     "The security protocol of each listener, as NAME:PROTOCOL.",
	},
	{
		Name: "listeners", Type: List, Default: "PLAINTEXT://:9092", Update: PerBroker, FeatureLevel: 5,
		DefaultRule: "PLAINTEXT on port 9092 of loopback",
		Doc: "The addresses to listen on, as NAME://host:port; an empty host means all interfaces. The default binds all " +
			"interfaces in the images, or if an advertised address, a seed or the peer listener names another host.",
	},
	{
		Name: "max.connection.creation.rate", Type: Int, Default: "2147483647", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "How many connections are accepted per second; further ones wait. Can also be set per listener.",
	},
	{
		Name: "max.connections", Type: Int, Default: "2147483647", Valid: atLeast(0),
		Update: Anywhere, Doc: "How many connections may be open at once. Can also be set per listener. The open file limit and the " +
			"memory limit also bound them. At the broker's limit, a new connection replaces the idlest.",
	},
	{
		Name: "max.connections.per.ip", Type: Int, Default: "2147483647", Valid: atLeast(0),
		Update: Anywhere, Doc: "How many connections one address may have open at once.",
	},
	{
		Name: "max.connections.per.ip.overrides", Type: String, Default: "", Update: Anywhere,
		Doc: "Exceptions to max.connections.per.ip, as host:count pairs.",
	},
	{
		Name: "max.incremental.fetch.session.cache.slots", Type: Int, Default: "1000",
		Valid: atLeast(0), Doc: "How many incremental fetch sessions (KIP-227) are kept.",
	},
	{
		Name: "max.request.partition.size.limit", Type: Int, Default: "2000", Valid: atLeast(1),
		Doc: "The maximum number of partitions in a DescribeTopicPartitions response.",
	},
	{
		Name: "metadata.log.max.record.bytes.between.snapshots", Type: Long, Default: "20971520",
		Valid: atLeast(1),
		Doc:   "The number of metadata log bytes after which a snapshot is written.",
	},
	{
		Name: "metadata.log.max.snapshot.interval.ms", Type: Long, Default: "3600000",
		Valid: atLeast(0),
		Doc:   "The age of the latest metadata snapshot at which a new one is written; 0 means no limit.",
	},
	{
		Name: "metadata.log.segment.bytes", Type: Int, Default: "1073741824",
		Valid: atLeast(8 << 20), Doc: "The size at which a segment of the metadata log is rolled.",
	},
	{
		Name: "metadata.log.segment.ms", Type: Long, Default: "604800000",
		Doc: "The age at which a segment of the metadata log is rolled.",
	},
	{
		Name: "min.insync.replicas", Type: Int, Default: "1", Valid: atLeast(1), Update: Anywhere,
		Doc: "The number of in-sync replicas that must have a record before acks=all succeeds, capped at the " +
			"replication factor. acks=all always waits for a majority of the replicas too.",
	},
	{
		Name: "node.id", Type: Int, Null: true, Valid: atLeast(0),
		Aliases: []Alias{{Name: "broker.id"}},
		Doc:     "The id of this broker. Defaults to the id stored in the data directory, or 1.",
	},
	{
		Name: "num.partitions", Type: Int, Default: "1", Valid: atLeast(1),
		Doc: "The partition count of topics created without one.",
	},
	{
		Name: "process.roles", Type: List, Null: true, Valid: eachOf("broker", "controller"),
		Doc: "The KRaft roles; unset means both. A node with only 'controller' votes on the metadata and hosts no partitions.",
	},
	{
		Name: "queued.max.request.bytes", Type: Long, Default: "-1",
		Doc: "The maximum total size of the requests held in memory. -1 derives it from the memory limit: see " +
			"`sluice docs reference/limits`.",
	},
	{
		Name: "quota.window.num", Type: Int, Default: "11", Valid: atLeast(1),
		Doc: "How many windows of unused quota a client can save for a burst.",
	},
	{
		Name: "quota.window.size.seconds", Type: Int, Default: "1", Valid: atLeast(1),
		Doc: "The length of a quota window.",
	},
	{
		Name: "replica.selector.class", Type: String, Null: true, Valid: Valid{check: knownSelector},
		Doc: "The replica that a consumer fetches from. Unset: the leader. '" + rackSelector + "': an in-sync replica " +
			"in the consumer's rack (client.rack), if there is one.",
	},
	{
		Name: "request.timeout.ms", Type: Int, Default: "30000", Inert: true,
		Doc: "Requests between brokers have fixed timeouts: accepted, without effect.",
	},
	{
		Name: "security.inter.broker.protocol", Type: String, Default: "PLAINTEXT",
		Valid: oneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"),
		Doc:   "The security protocol for replication: see inter.broker.listener.name.",
	},
	{
		Name: "sluice.balancer.bytes.per.second", Type: Long, Default: "52428800", Ours: true, Update: Anywhere,
		Valid: atLeast(0),
		Doc: "The maximum rate at which a broker sends data to new replicas, unless " +
			"leader.replication.throttled.rate is set; 0 means no limit.",
	},
	{
		Name: "sluice.balancer.enable", Type: Bool, Default: "true", Ours: true, Update: Anywhere,
		Doc: "Whether the controller reassigns partitions automatically: to new brokers, off drained and lost " +
			"brokers, and to balance replicas, bytes, leaders and traffic. Set it cluster-wide.",
	},
	{
		Name: LeaderRacksKey, Type: List, Default: "", Valid: rackList(), Ours: true, Update: Anywhere, FeatureLevel: 10,
		Doc: "The default racks for leaders, also of internal topics. Set it cluster-wide, or alike on all brokers and controllers.",
	},
	{
		Name: "sluice.balancer.lost.after.ms", Type: Long, Default: "1800000", Ours: true, Update: Anywhere,
		Valid: atLeast(0),
		Doc: "How long a broker may stay fenced before its replicas are re-replicated on other brokers. Set it " +
			"cluster-wide.",
	},
	{
		Name: MinFreeKey, Type: Int, Default: "20", Valid: between(0, 90), Ours: true, Update: Anywhere, FeatureLevel: 12,
		Doc: "The percentage of a disk that stays free for producers when the replicas of a lost broker are re-replicated. " +
			"A drain may leave half of it if it can then finish. Set it cluster-wide.",
	},
	{
		Name: "sluice.balancer.traffic.enable", Type: Bool, Default: "true", Ours: true,
		Doc: "Whether the balancer also evens out the bytes per second that brokers serve and write, and delays " +
			"copies to or from saturated disks. Set it alike on all brokers and controllers.",
	},
	{
		Name: "sluice.balancer.traffic.window.ms", Type: Long, Default: "14400000", Ours: true, Valid: atLeast(30000),
		Doc: "Traffic that ends within this time, such as a nightly job, causes no move. A steady rate counts in full after " +
			"1.5 times as long. Lower it for a quicker response, alike on all brokers and controllers.",
	},
	{
		Name: DrainKey, Type: Bool, Default: "false", Ours: true, Update: PerBroker,
		Doc: "If true, the controller moves all replicas and leaders off this broker. It gets a new replica only if " +
			"the replication factor leaves no choice. The broker may be down. 'sluice cluster drain' sets it.",
	},
	{
		Name: "sluice.cluster.id", Type: String, Null: true, Ours: true,
		Doc: "The cluster id for the first start (CLUSTER_ID in the environment). A value that is not 22 characters of URL-safe " +
			"base64 is hashed to such an id. Random if unset. An id that differs from the data directory's is rejected.",
	},
	{
		Name: "sluice.http.listeners", Type: List, Default: "127.0.0.1:8080", Ours: true,
		Doc: "The addresses of the HTTP listener (/api/v1, metrics, health), as host:port or https://host:port. An " +
			"empty list disables it.",
	},
	{
		Name: "sluice.http.max.connections", Type: Int, Default: "1024", Valid: atLeast(1), Ours: true,
		Doc: "How many connections each HTTP address keeps open. At the limit a new connection replaces an idle one, " +
			"or one of the client address that has the most. Unless it is set, all addresses together keep at most 1/8 of the open file limit.",
	},
	{
		Name: "sluice.http.records", Type: String, Default: "local", Valid: oneOf("local", "all", "none"), Ours: true,
		Doc: "Which anonymous callers may read records over HTTP: loopback callers ('local') or 'all'. 'none' disables " +
			"the routes for authenticated callers too.",
	},
	{
		Name: "sluice.metrics.group.offsets", Type: Int, Default: "20000", Valid: atLeast(0), Ours: true,
		Doc: "The maximum number of offsets of a coordinator's groups for which it exports per-partition metrics. Above it, " +
			"a group has its sums for each topic, and the series of the partition with the oldest unread record.",
	},
	{
		Name: "sluice.metrics.partitions", Type: Int, Default: "2000", Valid: atLeast(0), Ours: true,
		Doc: "The maximum number of led partitions for which a broker exports per-partition metrics. Above it, " +
			"only broker and topic totals are exported.",
	},
	{
		Name: "sluice.peer.advertised", Type: String, Null: true, Ours: true,
		Doc: "The peer address advertised to other brokers, as host:port. Defaults to the controller listener in " +
			"advertised.listeners, then this broker's entry in the seeds, then sluice.peer.listener.",
	},
	{
		Name: "sluice.peer.listener", Type: String, Null: true, Ours: true,
		Doc: "The address for connections from other brokers, as host:port or LISTENER://host:port. An SSL " +
			"listener uses mutual TLS with the ssl.* settings. Defaults to the first of " +
			"controller.listener.names, then the first client port plus one. A non-loopback address requires TLS " +
			"or sluice.peer.secret.file.",
	},
	{
		Name: "sluice.peer.previous.file", Type: String, Null: true, Ours: true, Hidden: true,
		Doc: "A properties file with the previous values of the peer security settings that a rolling restart changes. " +
			"While it is set, brokers connect to each other with either. See `sluice docs security/tls`.",
	},
	{
		Name: "sluice.peer.secret.file", Type: String, Null: true, Ours: true,
		Doc: "A file with the shared secret, at least 16 bytes, with which brokers authenticate each other.",
	},
	{
		Name: "sluice.seeds", Type: List, Default: "", Ours: true,
		Doc: "The peer listeners, as host:port, of the brokers with which to bootstrap or join a cluster (serve " +
			"--seeds). All initial brokers need the same list. An empty list selects single-node mode.",
	},
	{
		Name: "socket.listen.backlog.size", Type: Int, Default: "50", Valid: atLeast(1),
		Inert: true,
		Doc:   "The operating system's listen backlog is used: accepted, without effect.",
	},
	{
		Name: "socket.receive.buffer.bytes", Type: Int, Default: "102400",
		Doc: "The socket receive buffer size. -1 and Kafka's default let the operating system tune it.",
	},
	{
		Name: "socket.request.max.bytes", Type: Int, Default: "104857600", Valid: atLeast(1),
		Doc: "The maximum size of a request. A larger request closes the connection. A small memory limit lowers " +
			"the default: see `sluice docs reference/limits`.",
	},
	{
		Name: "socket.send.buffer.bytes", Type: Int, Default: "102400",
		Doc: "The socket send buffer size. -1 and Kafka's default let the operating system tune it.",
	},
}
