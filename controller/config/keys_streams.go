package config

// streamsKeys are the broker settings of streams groups (KIP-1071).
var streamsKeys = []Key{
	{
		Name: "group.streams.acceptable.recovery.lag", Type: Long, Default: "10000", Valid: atLeast(0),
		Hidden: true,
		Doc:    "Sent to the members of a streams group. The assignor does not use it.",
	},
	{
		Name: "group.streams.assignment.interval.ms", Type: Int, Default: "1000", Valid: atLeast(0),
		Update: Anywhere,
		Doc:    "The minimum time between two assignments of a streams group.",
	},
	{
		Name: "group.streams.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "The heartbeat interval that the members of a streams group receive.",
	},
	{
		Name: "group.streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", Valid: atLeast(0),
		Doc: "How long an empty streams group waits for more members before its first assignment.",
	},
	{
		Name: "group.streams.max.assignment.interval.ms", Type: Int, Default: "15000", Valid: atLeast(0),
		Doc: "The highest streams.assignment.interval.ms that a group may set.",
	},
	{
		Name: "group.streams.max.heartbeat.interval.ms", Type: Int, Default: "15000", Valid: atLeast(1),
		Doc: "The highest streams.heartbeat.interval.ms that a group may set.",
	},
	{
		Name: "group.streams.max.session.timeout.ms", Type: Int, Default: "60000", Valid: atLeast(1),
		Doc: "The highest streams.session.timeout.ms that a group may set.",
	},
	{
		Name: "group.streams.max.size", Type: Int, Default: "2147483647", Valid: atLeast(1),
		Doc: "The maximum number of members in a streams group.",
	},
	{
		Name: "group.streams.max.standby.replicas", Type: Int, Default: "2", Valid: atLeast(0),
		Doc: "The highest streams.num.standby.replicas that a group may set.",
	},
	{
		Name: "group.streams.max.warmup.replicas", Type: Int, Default: "20", Valid: atLeast(0), Hidden: true,
		Doc: "The highest streams.num.warmup.replicas that a group may set. That setting has no effect.",
	},
	{
		Name: "group.streams.min.assignment.interval.ms", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "The lowest streams.assignment.interval.ms that a group may set.",
	},
	{
		Name: "group.streams.min.heartbeat.interval.ms", Type: Int, Default: "5000", Valid: atLeast(1),
		Doc: "The lowest streams.heartbeat.interval.ms that a group may set.",
	},
	{
		Name: "group.streams.min.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Doc: "The lowest streams.session.timeout.ms that a group may set.",
	},
	{
		Name: "group.streams.min.task.offset.interval.ms", Type: Int, Default: "15000", Valid: atLeast(1),
		Hidden: true,
		Doc:    "The lowest streams.task.offset.interval.ms that a group may set.",
	},
	{
		Name: "group.streams.num.standby.replicas", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "The number of standby replicas of each stateful task.",
	},
	{
		Name: "group.streams.num.warmup.replicas", Type: Int, Default: "2", Valid: atLeast(0), Hidden: true,
		Inert: true, Doc: "The assignor creates no warm-up tasks: accepted, without effect.",
	},
	{
		Name: "group.streams.rack.aware.assignment.tags", Type: List, Default: "",
		Doc: "The client tags over which standby tasks are spread.",
	},
	{
		Name: "group.streams.session.timeout.ms", Type: Int, Default: "45000", Valid: atLeast(1),
		Doc: "How long a member stays in a streams group without a heartbeat.",
	},
	{
		Name: "group.streams.task.offset.interval.ms", Type: Int, Default: "60000", Valid: atLeast(1),
		Hidden: true,
		Doc:    "How often members report the changelog offsets of their tasks.",
	},
}
