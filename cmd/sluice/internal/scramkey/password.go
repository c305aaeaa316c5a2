package scramkey

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"math/big"

	"github.com/xdg-go/scram"

	"github.com/sluicelog/sluice/controller/meta"
)

// The names of the mechanisms.
const (
	SHA256 = "SCRAM-SHA-256"
	SHA512 = "SCRAM-SHA-512"
)

const (
	// saltBits is the size of the number that Kafka's tools write in base 36 as a salt.
	saltBits  = 130
	saltBytes = (saltBits + 7) / 8
)

// Variants holds the name and the hash function of each mechanism.
var Variants = map[meta.ScramMechanism]struct {
	Name string
	Hash scram.HashGeneratorFcn
}{
	meta.ScramSHA256: {SHA256, scram.SHA256},
	meta.ScramSHA512: {SHA512, scram.SHA512},
}

// Mechanism returns the number of a SCRAM mechanism.
func Mechanism(name string) (meta.ScramMechanism, bool) {
	for mechanism, variant := range Variants {
		if variant.Name == name {
			return mechanism, true
		}
	}
	return 0, false
}

// SaltPassword hashes a password with the mechanism, salt and iterations of c. Like Kafka it does not apply SASLprep.
func SaltPassword(c meta.ScramCredential, password string) ([]byte, error) {
	newHash := Variants[c.Mechanism].Hash
	return pbkdf2.Key(newHash, password, c.Salt, int(c.Iterations), newHash().Size())
}

// WithPassword returns c with the keys of a password.
func WithPassword(c meta.ScramCredential, password string) (meta.ScramCredential, error) {
	client, err := Variants[c.Mechanism].Hash.NewClientUnprepped(c.User, password, "")
	if err != nil {
		return c, err
	}

	keys, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(c.Salt), Iters: int(c.Iterations)})
	c.StoredKey, c.ServerKey = keys.StoredKey, keys.ServerKey
	return c, err
}

// NewSalt returns a random salt that looks like the salt of an unknown user.
func NewSalt() []byte {
	random := make([]byte, saltBytes)
	_, _ = rand.Read(random) // It never fails.
	return SaltOf(random)
}

// SaltOf returns the salt that Kafka's tools would make of at least 17 random bytes.
func SaltOf(random []byte) []byte {
	n := new(big.Int).SetBytes(random[:saltBytes])
	return n.Rsh(n, saltBytes*8-saltBits).Append(nil, 36)
}
