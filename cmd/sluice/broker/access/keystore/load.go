package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
)

// maxFileBytes limits the size of a keystore or truststore.
const maxFileBytes = 4 << 20

// Material is the content of a keystore and a truststore. Either may be empty.
type Material struct {
	Pairs   []tls.Certificate
	Trusted []*x509.Certificate
}

// Load reads the stores that t names.
func Load(t config.TLS) (*Material, error) {
	pairs, err := loadPairs(t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin("ssl.keystore.key", t.Key, "ssl.keystore.location", t.KeystoreFile), err)
	}
	trusted, err := loadTrusted(t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w",
			origin("ssl.truststore.certificates", t.Trust, "ssl.truststore.location", t.TruststoreFile), err)
	}
	return &Material{Pairs: pairs, Trusted: trusted}, nil
}

// origin names the setting that a store came from.
func origin(textKey, text, fileKey, file string) string {
	if text != "" || file == "" {
		return textKey
	}
	return fmt.Sprintf("%s %q", fileKey, file)
}

// Roots returns the trusted certificates, or nil if there is no truststore. To crypto/x509, nil means the system's CAs.
func (m *Material) Roots() *x509.CertPool {
	if len(m.Trusted) == 0 {
		return nil
	}
	return poolOf(m.Trusted)
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

func loadPairs(t config.TLS) ([]tls.Certificate, error) {
	if t.Key == "" && t.Chain == "" && t.KeystoreFile == "" {
		return nil, nil
	}
	keyFile, chainFile := keystoreFiles(t.KeystoreFile)
	key, err := textOrFile(t.Key, keyFile)
	if err != nil {
		return nil, err
	}
	keyPassword := cmp.Or(t.KeyPassword, t.KeystorePassword)
	switch {
	case isJKS(key):
		return jksPairs(key, t.KeystorePassword, keyPassword)
	case isDER(key):
		return pkcs12Pairs(key, cmp.Or(t.KeystorePassword, t.KeyPassword))
	}
	chain, err := textOrFile(t.Chain, chainFile)
	if err != nil {
		return nil, err
	}
	return pemPairs(key, chain, keyPassword)
}

// keystoreFiles returns the files with the key and the chain. They differ for a mounted TLS Secret of Kubernetes.
func keystoreFiles(location string) (key, chain string) {
	key = filepath.Join(location, "tls.key")
	if _, err := os.Lstat(key); location == "" || err != nil {
		return location, location
	}
	return key, filepath.Join(location, "tls.crt")
}

func loadTrusted(t config.TLS) ([]*x509.Certificate, error) {
	if t.Trust == "" && t.TruststoreFile == "" {
		return nil, nil
	}
	data, err := textOrFile(t.Trust, t.TruststoreFile)
	if err != nil {
		return nil, err
	}
	var certs []*x509.Certificate
	switch {
	case isJKS(data):
		certs, err = jksTrusted(data, t.TruststorePassword)
	case isDER(data):
		if certs, err = x509.ParseCertificates(data); err != nil {
			certs, err = pkcs12Trusted(data, t.TruststorePassword)
		}
	default:
		certs, err = pemTrusted(data)
	}
	if err == nil && len(certs) == 0 {
		err = errors.New("no certificate found")
	}
	return certs, err
}

// isDER reports whether data starts with an ASN.1 sequence of at least 128 bytes. No text starts that way.
func isDER(data []byte) bool {
	return len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80 && data[1] <= 0x84
}

// textOrFile reads only regular files, because a request can name the file, and a pipe or device could block forever.
func textOrFile(text, file string) ([]byte, error) {
	if text != "" || file == "" {
		return []byte(text), nil
	}
	switch info, err := os.Stat(file); {
	case err != nil:
		return nil, errors.Unwrap(err)
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case info.Size() == 0:
		return nil, errors.New("the file is empty")
	case info.Size() > maxFileBytes:
		return nil, fmt.Errorf("the file is larger than %d bytes", maxFileBytes)
	}
	return os.ReadFile(file)
}

// pairOf finds the certificate of key among certs, which may be in any order, and follows its issuers. It also returns
// the certificates that are not part of that chain.
func pairOf(key crypto.PrivateKey, certs []*x509.Certificate) (tls.Certificate, []*x509.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, nil, errors.New("the private key is not an RSA, ECDSA or Ed25519 key")
	}
	next := slices.IndexFunc(certs, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	if next < 0 {
		return tls.Certificate{}, nil, errors.New("no certificate matches the private key")
	}
	pair, rest := tls.Certificate{PrivateKey: key, Leaf: certs[next]}, slices.Clone(certs)
	for next >= 0 {
		last := rest[next]
		pair.Certificate, rest = append(pair.Certificate, last.Raw), slices.Delete(rest, next, next+1)
		if bytes.Equal(last.RawIssuer, last.RawSubject) {
			break
		}
		next = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) })
	}
	return pair, rest, nil
}

// Chain returns the certificates of a pair that Load returned, leaf first.
func Chain(pair tls.Certificate) []*x509.Certificate {
	certs, _ := x509.ParseCertificates(slices.Concat(pair.Certificate...)) // Load has parsed them.
	return certs
}

// parseTrusted skips certificates that Go cannot parse, as x509.CertPool does: CA bundles contain a few.
func parseTrusted(encoded [][]byte) ([]*x509.Certificate, error) {
	var certs []*x509.Certificate
	var failure error
	for _, der := range encoded {
		if c, err := x509.ParseCertificate(der); err != nil {
			failure = err
		} else {
			certs = append(certs, c)
		}
	}
	if len(certs) == 0 {
		return nil, failure
	}
	return certs, nil
}
