package config

// The rows of this file are known, typed and described, and without effect.

var groupPluginKeys = inert("Assignors and group storage are built in", []Key{
	{Name: "group.share.assignor.offload.enable", Type: Bool, Default: "true", Update: Anywhere, Hidden: true},
	{Name: "group.share.assignors", Type: List, Default: "simple"},
	{
		Name: "group.share.dlq.manager.class.name", Type: String,
		Default: "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", Hidden: true,
	},
	{
		Name: "group.share.persister.class.name", Type: String,
		Default: "org.apache.kafka.server.share.persister.DefaultStatePersister", Hidden: true,
	},
	{Name: "group.streams.assignor.offload.enable", Type: Bool, Default: "true", Update: Anywhere, Hidden: true},
	{Name: "group.streams.assignors", Type: List, Default: "sticky"},
	{Name: "group.streams.topology.description.plugin.class", Type: Class, Null: true},
	{Name: "group.consumer.assignor.offload.enable", Type: Bool, Default: "true", Update: Anywhere, Hidden: true},
})

var shareTuningKeys = inert("The share coordinator needs no such tuning", []Key{
	{
		Name: "group.share.initialize.retry.interval.ms", Type: Int, Default: "30000", Valid: atLeast(1),
		Hidden: true,
	},
	{Name: "share.coordinator.append.linger.ms", Type: Int, Default: "-1", Valid: atLeast(-1)},
	{
		Name: "share.coordinator.cached.buffer.max.bytes", Type: Int, Default: "1048588",
		Valid: atLeast(512 << 10), Update: Anywhere,
	},
	{
		Name: "share.coordinator.cold.partition.snapshot.interval.ms", Type: Int, Default: "300000",
		Valid: atLeast(1), Hidden: true,
	},
	{Name: "share.coordinator.load.buffer.size", Type: Int, Default: "5242880", Valid: atLeast(1)},
	{Name: "share.coordinator.state.topic.compression.codec", Type: Int, Default: "0"},
	{
		Name: "share.coordinator.state.topic.prune.interval.ms", Type: Int, Default: "300000", Valid: atLeast(1),
		Hidden: true,
	},
	{Name: "share.coordinator.threads", Type: Int, Default: "1", Valid: atLeast(1)},
	{Name: "share.fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000"},
})
