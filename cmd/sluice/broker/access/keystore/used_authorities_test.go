package keystore

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// hierarchy issues certificates that are named SUBJECT or SUBJECT/VARIANT. Those of one subject share its key.
type hierarchy struct {
	keys  map[string]ed25519.PrivateKey
	certs map[string]*x509.Certificate
}

func (h hierarchy) issue(t *testing.T, name, issuer string, days int) {
	subject, _, _ := strings.Cut(name, "/")
	if h.keys[subject] == nil {
		_, h.keys[subject], _ = ed25519.GenerateKey(nil)
	}

	c := &x509.Certificate{
		Subject:   pkix.Name{CommonName: subject},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, days),
		IsCA: subject != "app", BasicConstraintsValid: true,
	}
	h.certs[name] = c
	parent := h.certs[issuer]
	der, err := x509.CreateCertificate(rand.Reader, c, parent, h.keys[subject].Public(), h.keys[parent.Subject.CommonName])
	wantError(t, err, "")

	h.certs[name], err = x509.ParseCertificate(der)
	wantError(t, err, "")
}

func (h hierarchy) truststore(t *testing.T, names string) string {
	var text []byte
	for _, name := range strings.Fields(names) {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.certs[name].Raw})...)
	}

	file := filepath.Join(t.TempDir(), "trust.pem")
	wantError(t, os.WriteFile(file, text, 0o600), "")
	return file
}

func TestUsedAuthorities(t *testing.T) {
	h := hierarchy{keys: map[string]ed25519.PrivateKey{}, certs: map[string]*x509.Certificate{}}
	h.issue(t, "root", "root", 1000)
	h.issue(t, "root/expiring", "root/expiring", 2)
	h.issue(t, "issuing", "root", 5)
	h.issue(t, "issuing/renewed", "root", 500)
	h.issue(t, "unused", "unused", 1)
	h.issue(t, "app", "issuing", 3)
	h.issue(t, "app/self-signed", "app/self-signed", 3)
	brokers := testcert.NewCA(t)
	keystore := brokers.Issue(t, "broker").File

	for _, c := range []struct{ trusted, sent, want string }{
		{trusted: "root issuing unused", sent: "app", want: "issuing"},
		{trusted: "root issuing unused", sent: "app issuing", want: "issuing"},
		{trusted: "root issuing", sent: "app issuing root", want: "issuing"},
		{trusted: "root issuing", sent: "app issuing/renewed", want: "root"},
		{trusted: "root issuing issuing/renewed", sent: "app issuing", want: "issuing/renewed"},
		{trusted: "root/expiring issuing", sent: "app issuing", want: "issuing"},
		{trusted: "root/expiring", sent: "app issuing", want: "root/expiring"},
		{trusted: "root/expiring root", sent: "app issuing", want: "root"},
		{trusted: "root", sent: "app issuing", want: "root"},
		{trusted: "root app/self-signed", sent: "app/self-signed", want: "app/self-signed"},
	} {
		source, err := NewSource(config.TLS{
			KeystoreFile: keystore, TruststoreFile: h.truststore(t, c.trusted), ClientAuth: "required",
		})
		wantError(t, err, "")

		identity := &tls.Certificate{PrivateKey: h.keys["app"]}
		for _, name := range strings.Fields(c.sent) {
			identity.Certificate = append(identity.Certificate, h.certs[name].Raw)
		}
		client := brokers.Client()
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return identity, nil }
		wantError(t, handshake(t, source.ServerConfig(), client), "")

		var got []string
		for name, cert := range h.certs {
			if slices.ContainsFunc(source.UsedAuthorities(), cert.Equal) {
				got = append(got, name)
			}
		}
		if !slices.Equal(got, []string{c.want}) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
