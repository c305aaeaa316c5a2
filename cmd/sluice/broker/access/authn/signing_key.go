package authn

import (
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
)

// minRSABits is the smallest key that RFC 7518, section 3.3, allows.
const minRSABits = 2048

// signingKey is a public key of a provider.
type signingKey struct {
	jose.JSONWebKey
	operations []string // key_ops; nil allows all
}

// parseSigningKey skips the keys that it does not understand, as RFC 7517 asks.
func parseSigningKey(raw []byte) (key signingKey, ok bool) {
	var more struct {
		Operations []string `json:"key_ops"`
	}
	ok = key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc"
	if key.operations = []string{}; json.Unmarshal(raw, &more) == nil {
		key.operations = more.Operations
	}
	return key, ok
}

// fits returns an error unless Kafka would select the key for a token with this header. Kafka compares the alg only if
// the kid is ambiguous.
func (k *signingKey) fits(header jose.Header, ambiguous bool) error {
	public, isRSA := k.Key.(*rsa.PublicKey)
	switch {
	case isRSA && public.N.BitLen() < minRSABits:
		return fmt.Errorf("the signing key has %d bits, fewer than %d", public.N.BitLen(), minRSABits)
	case k.Use != "" && k.Use != "sig", k.operations != nil && !slices.Contains(k.operations, "verify"):
		return errors.New("the use or key_ops of the signing key does not allow verification")
	case ambiguous && k.Algorithm != "" && k.Algorithm != header.Algorithm:
		return errors.New("the token's alg differs from that of its signing key")
	case header.KeyID != "" && header.KeyID != k.KeyID:
		return errors.New("the token's kid differs from that of its signing key")
	}
	return nil
}

type signingKeys []signingKey

// signed is a payload with a valid signature. If no key that verifies it fits, unfit has the reason.
type signed struct {
	payload []byte
	unfit   error
}

func (keys signingKeys) verify(token *jose.JSONWebSignature) (signed, error) {
	result, err := signed{}, errors.New("no key of the provider verifies the token's signature")
	header, candidates := token.Signatures[0].Header, 0
	for i := range keys {
		if header.KeyID == "" || header.KeyID == keys[i].KeyID {
			candidates++
		}
	}
	for i := range keys {
		if payload, mismatch := token.Verify(keys[i].Key); mismatch == nil {
			if result, err = (signed{payload, keys[i].fits(header, candidates > 1)}), nil; result.unfit == nil {
				break
			}
		}
	}
	return result, err
}
