package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// CA is a self-signed certificate authority.
type CA struct {
	// File is a truststore that contains PEM.
	File string
	PEM  []byte
	pair tls.Certificate
}

// Identity is a private key with its certificate.
type Identity struct {
	// File is a keystore that contains KeyPEM and CertPEM.
	File            string
	KeyPEM, CertPEM []byte
	TLS             tls.Certificate
}

// NewCA creates a CA with a unique name.
func NewCA(t testing.TB) *CA {
	t.Helper()
	c := template("CA " + rand.Text())
	c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
	id := sign(t, c, nil)
	return &CA{File: write(t, id.CertPEM), PEM: id.CertPEM, pair: id.TLS}
}

// Issue creates a server and client certificate for localhost and 127.0.0.1. The edits run before it is signed.
func (ca *CA) Issue(t testing.TB, commonName string, edits ...func(*x509.Certificate)) *Identity {
	t.Helper()
	c := template(commonName)
	c.DNSNames, c.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1)}
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, edit := range edits {
		edit(c)
	}
	id := sign(t, c, &ca.pair)
	id.File = write(t, slices.Concat(id.KeyPEM, id.CertPEM))
	return id
}

// Pool returns a pool that contains only this CA.
func (ca *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.pair.Leaf)
	return pool
}

// Client returns the configuration of a client that trusts this CA and presents one of the identities.
func (ca *CA) Client(identities ...*Identity) *tls.Config {
	c := &tls.Config{RootCAs: ca.Pool()}
	for _, id := range identities {
		c.Certificates = append(c.Certificates, id.TLS)
	}
	return c
}

// template uses fixed dates so that certificates are also valid under the fake clock of synctest.
func template(commonName string) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: commonName},
		NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:  time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC),
		KeyUsage:  x509.KeyUsageDigitalSignature,
	}
}

func sign(t testing.TB, c *x509.Certificate, issuer *tls.Certificate) *Identity {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	certDER, err := x509.CreateCertificate(rand.Reader, c, issuer.Leaf, key.Public(), issuer.PrivateKey)
	check(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	check(t, err)
	id := &Identity{
		KeyPEM:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
		CertPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
	}
	id.TLS, err = tls.X509KeyPair(id.CertPEM, id.KeyPEM)
	check(t, err)
	return id
}

func write(t testing.TB, data []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "store.pem")
	check(t, os.WriteFile(name, data, 0o600))
	return name
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
