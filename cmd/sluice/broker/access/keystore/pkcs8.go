package keystore

import (
	"crypto"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

// maxIterations limits the work of deriving a key from a password, because a request can supply the encrypted key.
const maxIterations = 2_000_000

var (
	oidPBKDF2      = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
	oidPBES2       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBMAC1      = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 14}
	oidHMACSHA256  = asn1.ObjectIdentifier{1, 2, 840, 113549, 2, 9}
	oidData        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidShroudedKey = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}

	errEncryption = errors.New("the encryption of the private key is invalid or not supported; " +
		"encrypt it with: openssl pkcs8 -topk8 -v2 aes-256-cbc")
)

// decryptPKCS8 decrypts an EncryptedPrivateKeyInfo (RFC 5958).
func decryptPKCS8(der []byte, password string) (crypto.PrivateKey, error) {
	if password == "" {
		return nil, errKeyPassword
	}
	var info, scheme struct{ First pkix.AlgorithmIdentifier }
	if _, err := asn1.Unmarshal(der, &info); err != nil {
		return nil, errEncryption
	}
	derivation, decrypt := info.First, decryptPKCS12Scheme
	if derivation.Algorithm.Equal(oidPBES2) {
		if _, err := asn1.Unmarshal(derivation.Parameters.FullBytes, &scheme); err != nil || !scheme.First.Algorithm.Equal(oidPBKDF2) {
			return nil, errEncryption
		}
		derivation, decrypt = scheme.First, decryptPBES2
	}
	var cost struct {
		Salt       []byte
		Iterations int
	}
	if _, err := asn1.Unmarshal(derivation.Parameters.FullBytes, &cost); err != nil {
		return nil, errEncryption
	}
	if cost.Iterations > maxIterations {
		return nil, fmt.Errorf("the private key is encrypted with %d iterations; the limit is %d", cost.Iterations, maxIterations)
	}
	return decrypt(der, password)
}

func decryptPBES2(der []byte, password string) (key crypto.PrivateKey, err error) {
	defer func() {
		if recover() != nil { // The library panics if the IV or the ciphertext has the wrong length.
			key, err = nil, errEncryption
		}
	}()
	switch key, err = pkcs8.ParsePKCS8PrivateKey(der, []byte(password)); {
	case err == nil:
		return key, nil
	case strings.Contains(err.Error(), "incorrect password"):
		return nil, errKeyPassword
	}
	return nil, errEncryption
}

// decryptPKCS12Scheme handles `openssl pkcs8 -v1 PBE-SHA1-3DES`, the usual encryption of PEM keys for Java. go-pkcs12
// implements it but reads only whole PKCS12 files, so the key is wrapped in one.
func decryptPKCS12Scheme(der []byte, password string) (crypto.PrivateKey, error) {
	file, err := wrapInPKCS12(der, password)
	if err != nil {
		return nil, err
	}
	blocks, err := pkcs12.ToPEM(file, password) //nolint:staticcheck // The other decoders require a certificate.
	switch {
	case err == nil:
		return parseKey(blocks[0].Bytes)
	case strings.Contains(err.Error(), "not supported"):
		return nil, errEncryption
	}
	return nil, errKeyPassword
}

// wrapInPKCS12 builds a PKCS12 file (RFC 7292) around an encrypted key. The file never leaves memory. Its MAC (RFC 9579)
// protects nothing; the decoder insists on it, and on two lists of bags.
func wrapInPKCS12(key []byte, password string) ([]byte, error) {
	salt := make([]byte, 16)
	macKey, err := pbkdf2.Key(sha256.New, password, salt, 1, sha256.Size)
	if err != nil {
		return nil, err
	}
	content := sequence(dataContent(sequence(typed(oidShroudedKey, key))), dataContent(sequence()))
	mac := hmac.New(sha256.New, macKey)
	mac.Write(content)
	hash := sequence(encode(oidHMACSHA256))
	derivation := sequence(encode(oidPBKDF2), sequence(encode(salt), encode(1), encode(sha256.Size), hash))
	digest := sequence(sequence(encode(oidPBMAC1), sequence(derivation, hash)), encode(mac.Sum(nil)))
	const version = 3
	return sequence(encode(version), dataContent(content), sequence(digest, encode(salt))), nil
}

func dataContent(data []byte) []byte { return typed(oidData, encode(data)) }

func typed(id asn1.ObjectIdentifier, value []byte) []byte {
	return sequence(encode(id), encode(asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: value}))
}

func sequence(items ...[]byte) []byte {
	return encode(asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: slices.Concat(items...)})
}

func encode[T int | []byte | asn1.ObjectIdentifier | asn1.RawValue](value T) []byte {
	der, _ := asn1.Marshal(value) // It fails only for an invalid object identifier.
	return der
}
