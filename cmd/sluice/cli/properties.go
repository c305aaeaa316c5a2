package cli

import (
	"cmp"
	"crypto/tls"
	"maps"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
)

// properties is a client.properties file (--command-config), with the keys of Kafka's Java client or of librdkafka.
type properties struct {
	name   string
	values map[string]string
	// namesProtocol is true if the user has written security.protocol in a file or an option of this command. Other options
	// imply a protocol too, and a context stores the result.
	namesProtocol bool
}

func (p properties) get(key, otherwise string) string {
	if v := strings.TrimSpace(p.values[key]); v != "" {
		return v
	}
	return otherwise
}

func (p properties) list(key string) []string {
	if v := p.get(key, ""); v != "" {
		return strings.Split(v, ",")
	}
	return nil
}

func (p properties) protocol() string {
	return strings.ToUpper(p.get("security.protocol", "PLAINTEXT"))
}

func (p properties) usesSASL() bool { return strings.HasPrefix(p.protocol(), "SASL_") }

func (p properties) usesTLS() bool { return strings.HasSuffix(p.protocol(), "SSL") }

func (p properties) checkProtocol() error {
	switch p.protocol() {
	case "PLAINTEXT", "SASL_PLAINTEXT", "SSL", "SASL_SSL":
		return nil
	}
	return usagef("%s: unknown security.protocol %s: %s", p.name, p.protocol(),
		cmp.Or(startup.Decoration("security.protocol", p.protocol()), "use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"))
}

// tls returns the TLS configuration, or nil for plain text. A value of --tls-ca enables TLS and replaces the truststore.
func (p properties) tls(ca string) (*tls.Config, error) {
	if err := p.checkProtocol(); err != nil || !p.usesTLS() && ca == "" {
		return nil, err
	}
	values := maps.Collect(maps.All(p.values))
	if ca != "" {
		maps.DeleteFunc(values, isTrustProperty)
		if ca != "system" {
			values["ssl.truststore.location"] = ca
		}
	}
	tlsConfig, err := keystore.ClientConfig(values)
	if err != nil {
		return nil, usagef("%s: %w", cmp.Or(p.name, "--tls-ca"), err)
	}
	return tlsConfig, nil
}
