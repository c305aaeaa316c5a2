package config

// consumerKeys are the broker settings of consumer groups (KIP-848).
var consumerKeys = []Key{
	{
		Name: "group.consumer.assignment.interval.ms", Type: Int, Default: "1000", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "The minimum time between two assignments of a consumer group.",
	},
	{
		Name: "group.consumer.assignors", Type: List, Default: "uniform,range",
		Doc: "The server-side assignors that consumers may choose: 'uniform' and 'range'. The first is the " +
			"default.",
	},
	{
		Name: "group.consumer.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "The heartbeat interval that the members of a consumer group receive.",
	},
	{
		Name: "group.consumer.max.assignment.interval.ms", Type: Int, Default: "15000", Valid: atLeast(0),
		Doc: "The highest consumer.assignment.interval.ms that a group may set.",
	},
	{
		Name: "group.consumer.max.heartbeat.interval.ms", Type: Int, Default: "15000", Valid: atLeast(1),
		Doc: "The highest consumer.heartbeat.interval.ms that a group may set.",
	},
	{
		Name: "group.consumer.max.session.timeout.ms", Type: Int, Default: "60000", Valid: atLeast(1),
		Doc: "The highest consumer.session.timeout.ms that a group may set.",
	},
	{
		Name: "group.consumer.max.size", Type: Int, Default: "2147483647", Valid: atLeast(1),
		Doc: "The maximum number of members in a consumer group.",
	},
	{
		Name: "group.consumer.migration.policy", Type: String, Default: "bidirectional",
		Valid: oneOfFold("DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"),
		Doc:   "The directions in which a group with members may convert between the classic and consumer protocols.",
	},
	{
		Name: "group.consumer.min.assignment.interval.ms", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "The lowest consumer.assignment.interval.ms that a group may set.",
	},
	{
		Name: "group.consumer.min.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "The lowest consumer.heartbeat.interval.ms that a group may set.",
	},
	{
		Name: "group.consumer.min.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Doc: "The lowest consumer.session.timeout.ms that a group may set.",
	},
	{
		Name: "group.consumer.regex.refresh.interval.ms", Type: Int, Default: "600000", Valid: atLeast(10000),
		Hidden: true,
		Inert:  true, Doc: "Regular expressions follow every metadata change: accepted, without effect.",
	},
	{
		Name: "group.consumer.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Doc: "How long a member stays in a consumer group without a heartbeat.",
	},
	{
		Name: "group.coordinator.rebalance.protocols", Type: List, Default: "classic,consumer,streams",
		Valid: eachOf("consumer", "classic", "share", "streams"),
		Doc:   "The enabled group protocols. Classic and share groups are always enabled.",
	},
}
