package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
)

// environFor returns the environment of one of Kafka's commands. It lacks the variables that would override the client
// properties, because Kafka's tools take those as they are. The other variables supply what the properties lack.
func (e *env) environFor(props properties) []string {
	var overridden []string
	logsIn, hasSecret := e.loginOf(props)
	if logsIn {
		overridden = append(overridden, "SLUICE_USER", "SLUICE_TOKEN", "SLUICE_TOKEN_FILE")
	}
	if hasSecret {
		overridden = append(overridden, "SLUICE_PASSWORD", "SLUICE_PASSWORD_FILE")
	}
	if logsIn && (!props.usesSASL() || props.get("sasl.mechanism", "") != "" || e.namesKerberos(props)) {
		overridden = append(overridden, "SLUICE_SASL_MECHANISM")
	}

	trusts := false
	for key, value := range props.values {
		trusts = trusts || (isTrustProperty(key, value) && key != "ssl.truststore.type" && key != "ssl.truststore.password")
	}
	if (trusts && props.usesTLS()) || (logsIn && !props.usesTLS()) {
		overridden = append(overridden, "SLUICE_TLS_CA")
	}

	return slices.DeleteFunc(slices.Clone(e.environ), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(overridden, name)
	})
}

// namesKerberos reports whether properties select GSSAPI. Only a JAAS entry among them overrides a mechanism or a token
// of the variables.
func (e *env) namesKerberos(props properties) bool {
	jaas, _ := authn.ParseJAASEntry(props.get("sasl.jaas.config", "")) // The login reports the error.
	mechanism := props.get("sasl.mechanism", "")
	if jaas.Module == authn.KerberosModule {
		return mechanism == "" || isKerberos(mechanism)
	}
	return isKerberos(mechanism) && cmp.Or(e.getenv("SLUICE_SASL_MECHANISM"), e.getenv("SLUICE_TOKEN"), e.getenv("SLUICE_TOKEN_FILE")) == ""
}

// loginOf reports whether properties name a login, and whether it must do without the password of the variables.
func (e *env) loginOf(props properties) (logsIn, hasSecret bool) {
	if !props.usesSASL() {
		key := cmp.Or(props.get("ssl.keystore.location", ""), props.get("ssl.keystore.key", ""), props.get("ssl.key.location", ""), props.get("ssl.key.pem", ""))
		certified := props.usesTLS() && key != ""
		return certified, certified
	}

	if e.namesKerberos(props) {
		return true, true
	}

	withoutLogin := env{environ: e.environ}
	jaas, _ := withoutLogin.clientJAAS(props) // The login reports an error that concerns it.
	user := props.get("sasl.username", jaas.Options["username"])
	if user == "" {
		fetchesToken := props.get("sasl.oauthbearer.token.endpoint.url", "") != ""
		return fetchesToken, fetchesToken
	}

	ofOtherUser := cmp.Or(e.getenv("SLUICE_USER"), user) != user
	return true, ofOtherUser || cmp.Or(props.values["sasl.password"], jaas.Options["password"]) != ""
}
