package config

// consoleKeys are the settings of the web console.
var consoleKeys = []Key{
	{
		Name: "sluice.console.enable", Type: Bool, Default: "true", Ours: true,
		Doc: "Whether sluice.http.listeners serve the web console. See docs/console.md.",
	},
	{
		Name: "sluice.console.allow.remote", Type: Bool, Default: "false", Ours: true,
		Doc: "Whether a broker that requires no login opens the console to other machines and published ports. Everyone who " +
			"reaches it can then read records and make changes as User:ANONYMOUS.",
	},
	{
		Name: "sluice.http.read.only", Type: Bool, Default: "false", Ours: true,
		Doc: "Whether the web console, /api/v1 and the schema registry reject every change, regardless of the user's permissions.",
	},
	{
		Name: "sluice.console.schema.dir", Type: String, Default: "", Ours: true,
		Doc: "A directory of schemas named by ID, such as 7.avsc or 8-payment.proto, that the console uses to decode records.",
	},
	{
		Name: "sluice.console.schema.registry.url", Type: String, Default: "", Ours: true,
		Doc: "The URL of the Schema Registry that the console uses to decode records.",
	},
	{
		Name: "sluice.console.schema.registry.user.info", Type: Password, Null: true, Ours: true,
		Doc: "The credentials for sluice.console.schema.registry.url, as user:password.",
	},
}
