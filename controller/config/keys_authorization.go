package config

// authorizerClasses are the names of Kafka's built-in authorizer, the current one first.
var authorizerClasses = []string{
	StandardAuthorizer,
	"kafka.security.authorizer.AclAuthorizer",
	"kafka.security.auth.SimpleAclAuthorizer",
}

// authorizationKeys are the settings of ACLs and the audit log. Kafka's authorizer reads two of them itself; they are
// marked Ours because they are absent from Kafka's broker key table.
var authorizationKeys = []Key{
	{
		Name: "authorizer.class.name", Type: String, Default: "",
		Doc: "Set to " + authorizerClasses[0] + " to enforce ACLs. If empty, every client may do everything. " +
			"It must be set, if only to an empty value, while ACLs are stored.",
	},
	{
		Name: "super.users", Type: String, Default: "", Hidden: true,
		Doc: "The principals that bypass all ACLs, separated by semicolons, such as User:admin;User:CN=ops;Group:sre.",
	},
	{
		Name: "allow.everyone.if.no.acl.found", Type: Bool, Default: "false", Hidden: true,
		Doc: "If true, every principal may use a resource that has no ACL. If false, only super users may.",
	},
	{
		Name: "sluice.security.max.staleness.ms", Type: Int, Default: "0", Valid: atLeast(0), Ours: true,
		Doc: "How long a broker that cannot reach the controller trusts its users and ACLs. After that it serves only " +
			"super users. 0 means no limit; other values must be at least 1000.",
	},
	{
		Name: CheckAuthorsKey, Type: Bool, Default: "true", Ours: true, Hidden: true,
		Doc: "If true, views, acked retention, dead letters and mirrors stop when their author loses a permission or is deleted. " +
			"If false, only the permissions for record copies and mirrors are checked.",
	},
	{
		Name: "sluice.authorizer.check.nodes", Type: Bool, Default: "true", Ours: true, Hidden: true,
		Doc: "If true, this node serves an administrative request only if the authorizer settings of every registered node " +
			"allow it. If false, only its own count.",
	},
	{
		Name: MirrorWideACLsKey, Type: Bool, Default: "false", Ours: true, Hidden: true,
		Doc: "If true, mirrors copy an Allow for '*' or a prefix unchanged, so it also opens local resources. If false, they " +
			"copy it for each mirrored topic, and for each group and transactional id of the source.",
	},
	{
		Name: ClientHistoryKey, Type: Bool, Default: "true", Ours: true, Hidden: true,
		Doc: "Record for 35 days which client uses which resource. If false, the broker deletes its record.",
	},
	{
		Name: "sluice.audit.log.file", Type: String, Default: "", Ours: true, Hidden: true,
		Doc: "The file that receives audit events as JSON lines. If empty, they go to the broker's log.",
	},
	{
		Name: "sluice.audit.log.max.bytes", Type: Long, Default: "104857600", Valid: atLeast(65536), Ours: true, Hidden: true,
		Doc: "The size at which the audit log file is rotated. Four rotated files are kept.",
	},
}
