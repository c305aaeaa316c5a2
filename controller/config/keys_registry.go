package config

// registryKeys are the settings of the schema registry.
var registryKeys = []Key{
	{
		Name: RegistryListenersKey, Type: List, Default: "", Ours: true,
		Doc: "The addresses of the schema registry's REST API, as host:port or https://host:port. An empty list disables the API. " +
			"See `sluice docs develop/schemas`.",
	},
	{
		Name: RegistryFallbackKey, Type: Bool, Default: "false", Ours: true,
		Doc: "Whether the schema registry takes a free port if its own is in use. Otherwise the broker does not start.",
	},
	{
		Name: RegistryURLKey, Type: String, Default: "", Ours: true,
		Doc: "The URL at which the sluice command reaches this broker's schema registry. If it is empty, DescribeConfigs reports " +
			"the URL of the first listener, and to a client with TLS that of an HTTPS listener on the same host.",
	},
	{
		Name: RegistryFollowKey, Type: String, Default: "", Ours: true, Update: Anywhere, FeatureLevel: 6,
		Doc: "The topic of another schema registry, usually _schemas, whose schemas this registry copies with equal ids. The " +
			"registry is read-only while this is set.",
	},
	{
		Name: "sluice.schema.registry.user.max.bytes", Type: Int, Default: "16777216", Valid: atLeast(0), Ours: true,
		Doc: "The most that one user may store in the schema registry, or 0 for no limit. It does not apply to users with " +
			"AlterConfigs on the cluster, or below feature level 7.",
	},
}
