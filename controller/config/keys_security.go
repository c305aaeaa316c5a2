package config

// securityKeys are the settings of TLS.
var securityKeys = []Key{
	{
		Name: "ssl.cipher.suites", Type: List, Default: "",
		Doc: "The cipher suites of TLS 1.2, by their IANA names; empty means Go's defaults.",
	},
	{
		Name: "ssl.client.auth", Type: String, Default: "none",
		Valid: oneOf("required", "requested", "none"),
		Doc:   "Whether clients must authenticate with a certificate: 'required', 'requested' or 'none'.",
	},
	{
		Name: "ssl.enabled.protocols", Type: List, Default: "TLSv1.2,TLSv1.3",
		Doc: "The enabled TLS versions: TLSv1.2, TLSv1.3.",
	},
	{
		Name: "ssl.key.password", Type: Password, Null: true,
		Doc: "The password of the private key. Encrypted PEM keys are not supported.",
	},
	{
		Name: "ssl.keystore.certificate.chain", Type: Password, Null: true,
		Doc: "The broker's certificate chain, as PEM text.",
	},
	{
		Name: "ssl.keystore.key", Type: Password, Null: true,
		Doc: "The broker's private key, as PEM text.",
	},
	{
		Name: "ssl.keystore.location", Type: String, Null: true,
		Doc: "The PEM file with the broker's private key and certificate chain. It is reloaded when it changes.",
	},
	{
		Name: "ssl.keystore.type", Type: String, Default: "PEM",
		Doc: "The keystore format. PEM is supported; JKS and PKCS12 are rejected.",
	},
	{
		Name: "ssl.truststore.certificates", Type: Password, Null: true,
		Doc: "The CA certificates that verify client certificates, as PEM text.",
	},
	{
		Name: "ssl.truststore.location", Type: String, Null: true,
		Doc: "The PEM file with the CA certificates that verify client certificates.",
	},
	{
		Name: "ssl.truststore.type", Type: String, Default: "PEM",
		Doc: "The truststore format. Only PEM is supported.",
	},
}
