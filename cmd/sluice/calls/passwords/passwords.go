package passwords

import (
	"crypto/hmac"
	"crypto/sha256"

	"github.com/sluicelog/sluice/controller/meta"
)

// Query names a user. It has a proof for each credential that is to be compared.
type Query struct {
	User   string                         `json:"user"`
	Proofs map[meta.ScramMechanism][]byte `json:"proofs,omitempty"`
}

// Credential is one of the user's credentials.
type Credential struct {
	Mechanism  meta.ScramMechanism `json:"mechanism"`
	Iterations int32               `json:"iterations"`
	Salt       []byte              `json:"salt"`
	// Matches is true if the query has the right proof.
	Matches bool `json:"matches,omitempty"`
}

// Proof returns what only the holder of a credential's password, and the broker, can compute.
func Proof(c meta.ScramCredential) []byte {
	mac := hmac.New(sha256.New, c.StoredKey)
	mac.Write([]byte("sluice password comparison"))
	return mac.Sum(nil)
}
