package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"maps"
	"os"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/keystore"
	"github.com/sluicelog/sluice/controller/config"
)

// properties is a client.properties file (--command-config), with the keys of Kafka's Java client or of librdkafka.
type properties struct {
	name   string
	values map[string]string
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

func (e *env) clientProperties() (properties, error) {
	p := properties{name: e.commandConfig}
	if p.name == "" {
		return p, nil
	}
	f, err := os.Open(p.name)
	if err != nil {
		return p, usagef("--command-config: %w", err)
	}
	p.values, err = config.ParseProperties(f)
	if err = errors.Join(err, f.Close()); err == nil {
		p.values, err = config.ResolveProviders(p.values)
	}
	if err != nil {
		return p, usagef("%s: %w", p.name, err)
	}
	return p, nil
}

func (p properties) protocol() string {
	return strings.ToUpper(p.get("security.protocol", "PLAINTEXT"))
}

func (p properties) usesSASL() bool { return strings.HasPrefix(p.protocol(), "SASL_") }

// tls returns the TLS configuration, or nil for plain text. A value of --tls-ca enables TLS and replaces the truststore.
func (p properties) tls(ca string) (*tls.Config, error) {
	switch p.protocol() {
	case "PLAINTEXT", "SASL_PLAINTEXT":
		if ca == "" {
			return nil, nil
		}
	case "SSL", "SASL_SSL":
	default:
		return nil, usagef("%s: unknown security.protocol %s: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", p.name, p.protocol())
	}
	values := maps.Collect(maps.All(p.values))
	if ca != "" {
		maps.DeleteFunc(values, func(key, _ string) bool {
			return strings.HasPrefix(key, "ssl.truststore.") || strings.HasPrefix(key, "ssl.ca.")
		})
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
