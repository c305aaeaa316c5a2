package keystore

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// ClientConfig returns the TLS configuration for the ssl.* properties of a Java or librdkafka client. Without a
// truststore it trusts the system's CAs.
func ClientConfig(properties map[string]string) (*tls.Config, error) {
	t, m, err := loadClient(properties)
	if err != nil {
		return nil, err
	}
	c := baseConfig(t, m)
	c.RootCAs = m.Roots()
	if t.SkipHostname {
		verifyAs(c, "")
	}
	return c, nil
}

func loadClient(properties map[string]string) (config.TLS, *Material, error) {
	t, err := config.ClientTLS(properties)
	if err != nil {
		return t, nil, err
	}
	for name, text := range map[string]*string{"ssl.ca": &t.Trust, "ssl.certificate": &t.Chain, "ssl.key": &t.Key} {
		file := strings.TrimSpace(properties[name+".location"])
		data, err := textOrFile(cmp.Or(*text, properties[name+".pem"]), file)
		if err != nil {
			return t, nil, fmt.Errorf("%s.location %q: %w", name, file, err)
		}
		*text = string(data)
	}
	// Load reads only regular files, but a shell passes the output of <(command) as a pipe.
	if info, err := os.Stat(t.TruststoreFile); err == nil && t.Trust == "" && info.Mode().Type() == os.ModeNamedPipe {
		data, err := os.ReadFile(t.TruststoreFile)
		if err != nil {
			return t, nil, fmt.Errorf("ssl.truststore.location: %w", err)
		}
		t.Trust = string(data)
	}
	m, err := Load(t)
	return t, m, err
}

// ForHost returns a copy of a client configuration for one connection. The copy checks the host name as Java does.
func ForHost(c *tls.Config, host string) *tls.Config {
	c = c.Clone()
	c.ServerName = host
	if c.VerifyConnection == nil {
		verifyAs(c, host)
	}
	return c
}

// verifyAs replaces the verification of crypto/tls with VerifyServer.
func verifyAs(c *tls.Config, host string) {
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(s tls.ConnectionState) error { return VerifyServer(s.PeerCertificates, c.RootCAs, host) }
}

// VerifyServer verifies a server's certificate chain and, unless host is empty, its name.
func VerifyServer(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	if len(chain) == 0 {
		return errors.New("the server sent no certificate")
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: poolOf(chain[1:])})
	if err == nil && host != "" {
		err = VerifyHost(chain[0], host)
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// VerifyHost checks that a certificate names host. Like Java and unlike Go, it uses the common name of a certificate
// that has no DNS names.
func VerifyHost(c *x509.Certificate, host string) error {
	leaf := *c
	if len(leaf.DNSNames) == 0 {
		leaf.DNSNames = []string{leaf.Subject.CommonName}
	}
	return leaf.VerifyHostname(host)
}

func baseConfig(t config.TLS, m *Material) *tls.Config {
	c := &tls.Config{Certificates: m.Pairs, CipherSuites: t.CipherSuites()}
	c.MinVersion, c.MaxVersion = t.Versions()
	return c
}
