package config

// consoleKeys are the settings of the web console.
var consoleKeys = []Key{
	{
		Name: "sluice.console.enable", Type: Bool, Default: "true", Ours: true,
		Doc: "Whether sluice.http.listeners serve the web console. See `sluice docs start/console`.",
	},
	{
		Name: "sluice.console.allow.remote", Type: Bool, Default: "false", Ours: true,
		Doc: "Whether a broker that requires no login opens the console to other machines and published ports, and /api/v1 " +
			"to a proxy on its own machine. Everyone who reaches them can then read records and make changes as User:ANONYMOUS.",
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
	{
		Name: "sluice.console.oidc.issuer", Type: String, Default: "", Ours: true,
		Doc: "The issuer URL of an OpenID Connect provider. It enables single sign-on to the console, and HTTP callers must " +
			"then log in. It must use https, except on loopback. See `sluice docs security/single-sign-on`.",
	},
	{
		Name: "sluice.console.oidc.client.id", Type: String, Default: "", Ours: true,
		Doc: "The console's client ID at the provider.",
	},
	{
		Name: "sluice.console.oidc.client.secret", Type: Password, Null: true, Ours: true,
		Doc: "The console's client secret. A public client has none.",
	},
	{
		Name: "sluice.console.oidc.redirect.url", Type: String, Default: "", Ours: true,
		Doc: "The console's public address, with any sluice.http.base.path, followed by /login/callback, as registered at the provider. Its host is an allowed host.",
	},
	{
		Name: "sluice.console.oidc.scopes", Type: List, Default: "openid,profile,email", Ours: true,
		Doc: "The scopes that a login requests. They must include openid.",
	},
	{
		Name: "sluice.console.oidc.user.claim", Type: String, Null: true, Ours: true,
		Doc: "The claim of the ID token that holds the user name: sub, oid, a verified email, or sasl.oauthbearer.sub.claim.name. " +
			"Any other claim is only displayed. If unset, the listeners' claim applies, or sub if that is editable or names a client.",
	},
	{
		Name: "sluice.console.oidc.groups.claim", Type: String, Null: true, Ours: true,
		Doc: "The claim of the ID token that holds the groups. If unset, sluice.oauthbearer.groups.claim applies.",
	},
	{
		Name: "sluice.console.oidc.groups.filter", Type: String, Null: true, Ours: true,
		Doc: "A regular expression for the groups to keep. If unset, sluice.oauthbearer.groups.filter applies.",
	},
	{
		Name: "sluice.console.oidc.allowed.groups", Type: List, Default: "", Ours: true,
		Doc: "If set, only members of these groups may log in through the provider. It is required unless an authorizer denies by default.",
	},
	{
		Name: "sluice.console.oidc.session.ms", Type: Long, Default: "3600000", Valid: between(1000, 43200000), Ours: true,
		Doc: "How long a login through the provider lasts. The next login renews the user's groups.",
	},
	{
		Name: "sluice.console.oidc.ca.file", Type: String, Default: "", Ours: true,
		Doc: "A PEM file with the CA certificates that verify the provider, in place of the system's.",
	},
}
