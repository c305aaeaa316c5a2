package keystore

import (
	"bytes"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) }

// jksPassword encodes a password as Latin-1, because the library turns each byte into one Java character.
func jksPassword(password string) ([]byte, error) {
	var encoded []byte
	for _, r := range password {
		if r > unicode.MaxLatin1 {
			return nil, errors.New("JKS passwords with characters outside Latin-1 are not supported")
		}
		encoded = append(encoded, byte(r))
	}
	return encoded, nil
}

// jksDigestSalt follows the password in the digest that ends a file.
const jksDigestSalt = "Mighty Aphrodite"

// openJKS skips the integrity check if there is no password, as Java does.
func openJKS(data []byte, password, setting string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	encoded, err := jksPassword(password)
	if err != nil {
		return store, err
	}

	file := bytes.NewReader(data)
	switch err := store.Load(file, encoded); {
	case err == nil:
		return store, nil
	case !strings.Contains(err.Error(), "invalid digest"): // The library has no error value for a mismatch.
		return store, fmt.Errorf("invalid JKS file: %w", err)
	case password != "":
		return store, fmt.Errorf("%s is wrong, or the file is corrupt", setting)
	}

	// The library cannot skip the check, so it gets the entries with their digest under the empty password.
	entries := data[:len(data)-file.Len()-sha1.Size]
	digest := sha1.Sum(slices.Concat([]byte(jksDigestSalt), entries))
	return store, store.Load(bytes.NewReader(slices.Concat(entries, digest[:])), nil)
}

func jksPairs(data []byte, storePassword, keyPassword string) ([]tls.Certificate, error) {
	store, err := openJKS(data, storePassword, "ssl.keystore.password")
	if err != nil {
		return nil, err
	}
	password, err := jksPassword(keyPassword)
	if err != nil {
		return nil, err
	}
	var pairs []tls.Certificate
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		entry, err := store.GetPrivateKeyEntry(alias, password)
		if err != nil {
			return nil, errKeyPassword
		}
		pair, err := jksPair(entry)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, pair)
	}
	if len(pairs) == 0 {
		return nil, errNoKey
	}
	return pairs, nil
}

func jksPair(entry jks.PrivateKeyEntry) (tls.Certificate, error) {
	key, err := parseKey(entry.PrivateKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	certs := make([]*x509.Certificate, len(entry.CertificateChain))
	for i, c := range entry.CertificateChain {
		if certs[i], err = x509.ParseCertificate(c.Content); err != nil {
			return tls.Certificate{}, err
		}
	}
	pair, _, err := pairOf(key, certs)
	return pair, err
}

// jksTrusted returns what Java trusts: the certificate entries and the first certificate of each key entry.
func jksTrusted(data []byte, password string) ([]*x509.Certificate, error) {
	store, err := openJKS(data, password, "ssl.truststore.password")
	if err != nil {
		return nil, err
	}
	var encoded [][]byte
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			encoded = append(encoded, entry.Certificate.Content)
		} else if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			encoded = append(encoded, chain[0].Content)
		}
	}
	return parseTrusted(encoded)
}
