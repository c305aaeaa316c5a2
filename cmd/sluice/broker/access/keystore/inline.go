package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

// Inline is the TLS material of a client as PEM text, so that another process can use it without the files.
type Inline struct {
	CA, Chain, Key string
	SkipHostname   bool
}

// InlineClient reads the stores that the ssl.* properties of a client name. The key in the result is not encrypted.
func InlineClient(properties map[string]string) (Inline, error) {
	t, m, err := loadClient(properties)
	if err != nil {
		return Inline{}, err
	}
	in := Inline{CA: certificatesPEM(m.Trusted), SkipHostname: t.SkipHostname}
	if len(m.Pairs) > 1 {
		return Inline{}, fmt.Errorf("the keystore has %d keys and must have one", len(m.Pairs))
	}
	for _, pair := range m.Pairs {
		key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
		if err != nil {
			return Inline{}, err
		}
		in.Chain, in.Key = certificatesPEM(Chain(pair)), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	}
	return in, nil
}

func certificatesPEM(certificates []*x509.Certificate) string {
	var text []byte
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return string(text)
}

// ClientConfig returns the TLS configuration for ForHost. It treats no value as a path.
func (in Inline) ClientConfig() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if in.CA != "" {
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM([]byte(in.CA)) {
			return nil, errors.New("the CA is not a PEM certificate")
		}
	}
	if in.Chain != "" || in.Key != "" {
		pair, err := tls.X509KeyPair([]byte(in.Chain), []byte(in.Key))
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	if in.SkipHostname {
		verifyAs(c, "")
	}
	return c, nil
}
