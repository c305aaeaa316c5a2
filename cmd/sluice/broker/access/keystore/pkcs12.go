package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"software.sslmate.com/src/go-pkcs12"
)

func pkcs12Pair(data []byte, password string) (tls.Certificate, []*x509.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	return pairOf(key, append([]*x509.Certificate{first}, others...))
}

func pkcs12Pairs(data []byte, password string) ([]tls.Certificate, error) {
	pair, _, err := pkcs12Pair(data, password)
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, errors.New("ssl.keystore.password is wrong or missing")
	}
	if err != nil {
		return nil, fmt.Errorf("expected a PKCS12 file with one RSA, ECDSA or Ed25519 private key: %w", err)
	}
	return []tls.Certificate{pair}, nil
}

// pkcs12Trusted also accepts a keystore. As in Java, the issuers in its key's chain are trusted only if they were
// imported as entries of their own, in which case the file contains them twice.
func pkcs12Trusted(data []byte, password string) ([]*x509.Certificate, error) {
	certs, err := pkcs12.DecodeTrustStore(data, password)
	if err == nil {
		return certs, nil
	}
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, errors.New("ssl.truststore.password is wrong or missing")
	}
	if pair, rest, err := pkcs12Pair(data, password); err == nil {
		return append(rest, pair.Leaf), nil
	}
	// The JDK's cacerts file has no password, and Java accepts any password for such a file.
	if certs, err := pkcs12.DecodeTrustStore(data, ""); err == nil {
		return certs, nil
	}
	return nil, fmt.Errorf("%w; create the truststore with keytool -importcert, or use a PEM file", err)
}
