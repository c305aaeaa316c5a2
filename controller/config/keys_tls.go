package config

// tlsKeys are the settings of TLS, HTTP access, config providers and file modes.
var tlsKeys = []Key{
	{
		Name: "config.providers", Type: List, Default: "", Update: Anywhere,
		Doc: "The providers that resolve ${provider:[path:]key} in the static configuration: Kafka's environment, file and " +
			"directory providers. Dynamic settings are never resolved, and a change of this one at run time has no effect.",
	},
	{
		Name: "sluice.data.world.readable", Type: Bool, Default: "false", Ours: true,
		Doc: "Whether a new data directory and its files are readable by all local users (0755 and 0644 instead of 0750 " +
			"and 0640). A directory that is already world-readable stays so.",
	},
	{
		Name: "sluice.http.allow.anonymous", Type: Bool, Default: "false", Ours: true,
		Doc: "Whether HTTP callers without credentials may use records, transactions and profiles although a Kafka " +
			"listener requires authentication. They act as User:ANONYMOUS.",
	},
	{
		Name: "sluice.http.allow.missing.certificate", Type: Bool, Default: "false", Ours: true,
		Doc: "Whether HTTP accepts a password or token without a client certificate although its SASL listener requires one.",
	},
	{
		Name: "sluice.http.max.failed.logins", Type: Int, Default: "30", Valid: atLeast(0), Ours: true,
		Doc: "How many HTTP logins with one user name from one IP address may fail at once, and then per minute. " +
			"Four times as many may fail over all names. 0 means no limit.",
	},
	{
		Name: "sluice.http.metrics", Type: String, Null: true, Valid: oneOf("all", "authorized", "none"), Ours: true,
		Doc: "Who may use /metrics and /api/v1/safe-to-restart on sluice.http.listeners: 'all', callers with Describe on the " +
			"cluster ('authorized'), or 'none'. If unset, a broker with logins or ACLs authorizes callers from other machines. " +
			"The monitoring listeners stay open.",
	},
	{
		Name: "sluice.http.write.timeout.ms", Type: Int, Default: "30000", Valid: atLeast(0), Ours: true,
		Doc: "How long an HTTP response waits for a client that has stopped reading. 0 means no limit.",
	},
	{
		Name: "sluice.http.allowed.hosts", Type: List, Default: "", Ours: true,
		Doc: "The names accepted in the HTTP Host header, besides IP addresses and the broker's own names: host, *.domain " +
			"or *. If empty, HTTPS, health and metrics accept any name.",
	},
	{
		Name: "sluice.http.base.path", Type: String, Default: "", Ours: true, Valid: Valid{Text: "a path", check: checkBasePath},
		Doc: "The path, such as /sluice, under which a reverse proxy serves the console and /api/v1. The proxy may keep or remove it.",
	},
	{
		Name: "sluice.http.monitoring.listeners", Type: List, Default: "", Ours: true,
		Doc: "Additional HTTP addresses that serve only health and metrics, as host:port or https://host:port.",
	},
	{
		Name: "sluice.http.transactions", Type: String, Default: "local", Valid: oneOf("local", "all", "none"), Ours: true,
		Doc: "Which anonymous callers may use transactions over HTTP: loopback callers ('local') or 'all'. 'none' disables " +
			"the routes for authenticated callers too.",
	},
	{
		Name: "ssl.allow.dn.changes", Type: Bool, Default: "false",
		Doc: "Whether a dynamic keystore update may change the certificate's distinguished name.",
	},
	{
		Name: "ssl.allow.san.changes", Type: Bool, Default: "false",
		Doc: "Whether a dynamic keystore update may remove subject alternative names.",
	},
	{
		Name: "ssl.cipher.suites", Type: List, Default: "", Update: PerBroker, FeatureLevel: 4,
		Doc: "The cipher suites of TLS 1.2, by their IANA names; empty means Go's defaults. TLS 1.3 suites cannot be " +
			"restricted.",
	},
	{
		Name: "ssl.client.auth", Type: String, Default: "none", Valid: oneOf("required", "requested", "none"), Update: PerBroker, FeatureLevel: 5,
		Doc: "Whether clients must present a certificate: 'required', 'requested' or 'none'. A SASL_SSL listener uses only " +
			"the form with its listener prefix.",
	},
	{
		Name: "ssl.enabled.protocols", Type: List, Default: "TLSv1.2,TLSv1.3", Update: PerBroker, FeatureLevel: 4,
		Doc: "The enabled TLS versions: TLSv1.2, TLSv1.3. Brokers always use TLS 1.3 with each other.",
	},
	{
		Name: "ssl.endpoint.identification.algorithm", Type: String, Default: "https", Update: PerBroker, FeatureLevel: 5,
		Doc: "If empty, a broker does not compare the host name of another broker with its certificate.",
	},
	{
		Name: "ssl.engine.factory.class", Type: Class, Null: true,
		Doc: "Java classes cannot be loaded: a TLS listener rejects any class but Kafka's default.",
	},
	{
		Name: "ssl.key.password", Type: Password, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The password of the private key in a JKS or PEM keystore. Defaults to ssl.keystore.password.",
	},
	{
		Name: "ssl.keystore.certificate.chain", Type: Password, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The broker's certificate chain, as PEM text.",
	},
	{
		Name: "ssl.keystore.key", Type: Password, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The broker's private key, as PEM text.",
	},
	{
		Name: "ssl.keystore.location", Type: String, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The JKS, PKCS12 or PEM file with the broker's private key and certificate chain. It is reloaded when it " +
			"changes.",
	},
	{
		Name: "ssl.keystore.password", Type: Password, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The password of a JKS or PKCS12 keystore.",
	},
	{
		Name: "ssl.keystore.type", Type: String, Default: "PEM", Update: PerBroker, FeatureLevel: 4,
		Doc: "JKS, PKCS12 or PEM. All three are detected from the content; other types are rejected.",
	},
	{
		Name: "ssl.truststore.certificates", Type: Password, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The CA certificates that verify clients and other brokers, as PEM text.",
	},
	{
		Name: "ssl.truststore.location", Type: String, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The JKS, PKCS12 or PEM file with the CA certificates that verify clients and other brokers. It is reloaded " +
			"when it changes.",
	},
	{
		Name: "ssl.truststore.password", Type: Password, Null: true, Update: PerBroker, FeatureLevel: 4,
		Doc: "The password of the truststore. It is optional for JKS.",
	},
	{
		Name: "ssl.truststore.type", Type: String, Default: "PEM", Update: PerBroker, FeatureLevel: 4,
		Doc: "JKS, PKCS12 or PEM. All three are detected from the content; other types are rejected.",
	},
}
