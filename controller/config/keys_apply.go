package config

// applyKeys declare the resources that a broker creates at start.
var applyKeys = []Key{
	{
		Name: "sluice.apply.file", Type: String, Default: "", Ours: true,
		Doc: "A YAML file of topics, queues, views, ACLs and quotas, or a directory of them, applied at each start as by sluice apply.",
	},
	{
		Name: "sluice.create.topics", Type: String, Default: "", Ours: true,
		Doc: "Topics to create at start if they are missing, as NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY],... KAFKA_CREATE_TOPICS sets it.",
	},
	{
		Name: "sluice.create.topics.separator", Type: String, Default: ",", Ours: true,
		Doc: "The characters that separate the topics in sluice.create.topics, besides white space. KAFKA_CREATE_TOPICS_SEPARATOR sets it.",
	},
}
