package keystore

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

var (
	errNoKey       = errors.New("no private key found")
	errKeyPassword = errors.New("cannot decrypt the private key: ssl.key.password is wrong or missing")

	// pemBegin also matches a block that is commented out, so that it can be skipped.
	pemBegin = regexp.MustCompile(`(#[ \t]*)?-----BEGIN ([A-Z0-9 ]{1,40})-----`)
	// pemEncryption matches the headers of a key in OpenSSL's traditional encrypted format.
	pemEncryption = regexp.MustCompile(`^\s*Proc-Type:\s*4,ENCRYPTED\s*DEK-Info:\s*(\S+)`)
)

// pemBlocks decodes PEM regardless of its line breaks. encoding/pem needs them, but the continuation lines of a
// properties file lose them, and environment variables often spell them as \n. Unlike encoding/pem, it reports a
// truncated block, so that a partly written file is not loaded.
func pemBlocks(data []byte) ([]*pem.Block, error) {
	rest := strings.NewReplacer(`\n`, "\n", `\r`, "\n").Replace(textfile.Decode(data))
	var blocks []*pem.Block
	for at := pemBegin.FindStringSubmatchIndex(rest); at != nil; at = pemBegin.FindStringSubmatchIndex(rest) {
		block := &pem.Block{Type: rest[at[4]:at[5]]}
		if rest = rest[at[1]:]; at[2] >= 0 {
			continue
		}
		body, after, ok := strings.Cut(rest, "-----END "+block.Type+"-----")
		if !ok {
			return nil, fmt.Errorf("PEM block %d has no END line", len(blocks)+1)
		}
		if m := pemEncryption.FindStringSubmatch(body); m != nil {
			block.Headers, body = map[string]string{"DEK-Info": m[1]}, body[len(m[0]):]
		}
		var err error
		if block.Bytes, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), "")); err != nil {
			return nil, fmt.Errorf("PEM block %d: %w", len(blocks)+1, err)
		}
		blocks, rest = append(blocks, block), after
	}
	if len(blocks) == 0 && len(data) > 0 {
		return nil, errors.New("unknown format: expected JKS, PKCS12, or PEM in ASCII or UTF-8")
	}
	return blocks, nil
}

func pemCertificates(data []byte) ([][]byte, error) {
	blocks, err := pemBlocks(data)
	var encoded [][]byte
	for _, b := range blocks {
		if b.Type == "CERTIFICATE" {
			encoded = append(encoded, b.Bytes)
		}
	}
	return encoded, err
}

func pemTrusted(data []byte) ([]*x509.Certificate, error) {
	encoded, err := pemCertificates(data)
	if err != nil {
		return nil, err
	}
	return parseTrusted(encoded)
}

func pemPairs(keyText, chainText []byte, password string) ([]tls.Certificate, error) {
	encoded, err := pemCertificates(chainText)
	if err != nil {
		return nil, err
	}
	if len(encoded) == 0 {
		return nil, errors.New("no certificate found: a keystore needs the private key and its certificate chain")
	}
	certs, err := x509.ParseCertificates(slices.Concat(encoded...))
	if err != nil {
		return nil, err
	}
	key, err := pemKey(keyText, password)
	if err != nil {
		return nil, err
	}
	pair, rest, err := pairOf(key, certs)
	if err != nil {
		return nil, err
	}
	for _, c := range rest { // Cross-signed certificates form alternative chains.
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return []tls.Certificate{pair}, nil
}

func pemKey(text []byte, password string) (crypto.PrivateKey, error) {
	blocks, err := pemBlocks(text)
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		switch {
		case !strings.HasSuffix(b.Type, "PRIVATE KEY"):
		case b.Type == "ENCRYPTED PRIVATE KEY":
			return decryptPKCS8(b.Bytes, password)
		case b.Headers != nil:
			//nolint:staticcheck // The format is deprecated, but openssl still writes it.
			if der, err := x509.DecryptPEMBlock(b, []byte(password)); err == nil {
				if key, err := parseKey(der); err == nil {
					return key, nil
				}
			}
			return nil, errKeyPassword
		default:
			return parseKey(b.Bytes)
		}
	}
	return nil, errNoKey
}

func parseKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("expected an RSA, ECDSA or Ed25519 private key: %w", err)
	}
	return key, nil
}
