package calls

import (
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/passwords"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
)

var (
	anyone    []acl.Operation
	describer = []acl.Operation{acl.Describe}
)

// The calls. A handler still omits the topics and groups that the client may not describe.
var (
	// Self describes the responding node, and is as open as /readyz.
	Self = Call[Empty, SelfReport]{Tag: 0x5399, Name: "description", Needs: anyone, Alone: true, Unguarded: true}
	// Report is a node's part of sluice cluster report. The query is the node's id.
	Report = Call[int32, NodeReport]{
		Tag: 0x51FE, Name: "report", Needs: []acl.Operation{acl.Alter, acl.DescribeConfigs}, Alone: true,
		MaxQuery: 16, IgnoreInvalid: true,
	}
	// Traffic has the rates by which the active controller balances. A single node has none.
	Traffic = Call[Empty, TrafficReport]{Tag: 0x53B0, Name: "traffic report", Needs: describer, Alone: true}
	// Uses has the broker's client history. A client that only tries whether it may see the history leaves no denial in it.
	Uses = Call[uses.Query, uses.Report]{
		Tag: 0x53C0, Name: "client history", Needs: describer, Denial: RejectUnaudited, Alone: true, MaxQuery: 4 << 10,
		Instead: uses.Query.OwnerPermission,
	}

	// RegistryURL is the URL of the broker's schema registry, if it serves one.
	RegistryURL = Call[Empty, Text]{Tag: 0x51E8, Name: "schema registry", Needs: anyone}
	// Controllers lists the dedicated controllers. The query is nil.
	Controllers = Call[[]Controller, []Controller]{Tag: 0x51F2, Name: "list of controllers", Needs: describer, Denial: Omit}
	// ReplicaCounts includes the topics that Metadata hides. The same permission shows their replicas in DescribeLogDirs.
	ReplicaCounts = Call[Empty, Counts]{Tag: 0x51F3, Name: "count of replicas", Needs: describer, Denial: Omit}
	// Retired lists the brokers that are drained, have no replicas and are down. It is as open as safe-to-restart.
	Retired = Call[Empty, []int32]{Tag: 0x51D6, Name: "list of retired brokers", Needs: anyone}
	// Problems lists the problems of the broker and of the dedicated controllers.
	Problems = Call[Empty, ProblemList]{Tag: 0x51FA, Name: "list of problems", Needs: anyone}
	// Obstacles lists the reasons against a rolling restart, and is as open as /readyz.
	Obstacles = Call[Empty, []string]{Tag: 0x5264, Name: "list of obstacles", Needs: anyone}
	// Latency has the broker's recent produce latency.
	Latency = Call[Empty, LatencyReport]{
		Tag: 0x5347, Name: "latency report", Needs: describer,
		Denial: Omit, DeniedField: func(r *LatencyReport) *bool { return &r.Denied },
	}
	// Decisions lists the broker's recent decisions about clients.
	Decisions = Call[Empty, DecisionList]{
		Tag: 0x5210, Name: "list of decisions", Needs: describer,
		Denial: Omit, DeniedField: func(l *DecisionList) *bool { return &l.Denied },
	}
	// Abandoned lists the groups with abandoned offsets that the broker coordinates.
	Abandoned = Call[Empty, []AbandonedGroup]{Tag: 0x53D0, Name: "list of abandoned groups", Needs: anyone, Alone: true}
	// Limits has the limits by prefix, with their use and the topics that break them. The query has room for a file of apply.
	Limits = Call[prefixes.Query, prefixes.Report]{Tag: 0x53E0, Name: "list of limits", Needs: anyone, Alone: true, MaxQuery: 4 << 20}
	// StoredByPrefix has the bytes of the broker's replicas under each limited prefix.
	StoredByPrefix = Call[Empty, map[string]prefixes.Stored]{Tag: 0x53E1, Name: "count of bytes by prefix", Needs: anyone, Alone: true}
	// Passwords compares passwords with the users' credentials. Its permission is the one that replaces them.
	Passwords = Call[[]passwords.Query, map[string][]passwords.Credential]{
		Tag: 0x53E2, Name: "comparison of passwords", Needs: []acl.Operation{acl.Alter}, Alone: true, MaxQuery: 1 << 20,
	}
	// Progress has the samples of all brokers for one group. The query has room for a few thousand topics.
	Progress = Call[ProgressQuery, activity.Report]{
		Tag: 0x51FB, Name: "progress report", Needs: describer, On: func(q ProgressQuery) acl.Resource { return acl.Group(q.Group) },
		Denial: Omit, MaxQuery: 256 << 10, IgnoreInvalid: true,
	}
)
