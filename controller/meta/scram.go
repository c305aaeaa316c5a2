package meta

import (
	"crypto/rand"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// ScramMechanism is a SCRAM hash function, numbered as in Kafka's protocol.
type ScramMechanism int8

// The SCRAM mechanisms.
const (
	ScramSHA256 ScramMechanism = 1
	ScramSHA512 ScramMechanism = 2
)

// The range of SCRAM iterations that Kafka accepts.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

const (
	maxScramUsers    = 100_000
	maxUserNameBytes = 1024
	maxSaltBytes     = 256
)

// ScramCredential is what a server stores of a password (RFC 5802).
type ScramCredential struct {
	User       string         `json:"name"`
	Mechanism  ScramMechanism `json:"mechanism"`
	Iterations int32          `json:"iterations"`
	Salt       []byte         `json:"salt"`
	StoredKey  []byte         `json:"storedKey"`
	ServerKey  []byte         `json:"serverKey"`
	Origin     ScramOrigin    `json:"origin,omitempty" level:"14"`
}

// ScramChange stores a credential, or deletes the one with its user and mechanism.
type ScramChange struct {
	Credential ScramCredential
	Delete     bool
}

// AlterScramCredentials changes one credential per user, or a pair. Its result is ScramCredentialsAltered.
type AlterScramCredentials struct{ Changes []ScramChange }

// BootstrapScramCredentials stores credentials unless the cluster has ever had one. Its result is
// ScramCredentialsAltered, with a row for each credential stored.
type BootstrapScramCredentials struct{ Credentials []ScramCredential }

// ScramCredentialsAltered has one row per user, in request order.
type ScramCredentialsAltered struct{ Users []AlteredUser }

// AlteredUser is the outcome for one user.
type AlteredUser struct {
	Name string
	Err  error
}

func (AlterScramCredentials) command()     {}
func (BootstrapScramCredentials) command() {}
func (ScramCredentialsAltered) result()    {}

// credentials is the authentication state of an image.
type credentials struct {
	seed   []byte                          // nil until the first SCRAM credential is stored
	scram  tree[string, []ScramCredential] // by user, each sorted by mechanism
	tokens tree[string, DelegationToken]   // by id
}

func newCredentials() credentials {
	return credentials{scram: newTree[string, []ScramCredential](), tokens: newTree[string, DelegationToken]()}
}

func (c *credentials) appendSnapshot(records []Record) []Record {
	if c.seed != nil {
		records = append(records, scramSeedRecord{Seed: c.seed})
	}
	for user := range treeAll(c.scram) {
		for _, credential := range user {
			records = append(records, scramRecord{credential})
		}
	}
	for token := range treeAll(c.tokens) {
		records = append(records, tokenRecord{token})
	}
	return records
}

// ScramCredentials returns the credentials of a user. The caller must not change them.
func (i *Image) ScramCredentials(user string) []ScramCredential {
	all, _ := treeGet(i.credentials.scram, user)
	return all
}

// ScramUsers iterates over the credentials of each user, sorted by name.
func (i *Image) ScramUsers() iter.Seq[[]ScramCredential] { return treeAll(i.credentials.scram) }

// SharesCredentials reports whether no SCRAM credential or delegation token has changed since an earlier image. It may
// also report a change where there is none.
func (i *Image) SharesCredentials(earlier *Image) bool {
	return i.credentials.scram.root == earlier.credentials.scram.root && i.credentials.tokens.root == earlier.credentials.tokens.root
}

// ScramSeed returns a random secret that all brokers share, or nil if the cluster never had a SCRAM credential.
// Brokers derive the salts of unknown users from it, so that a login does not reveal whether a user exists.
func (i *Image) ScramSeed() []byte { return i.credentials.seed }

type (
	scramSeedRecord struct {
		Seed []byte `json:"seed"`
	}
	scramRecord struct {
		ScramCredential
	}
	removeScramRecord struct {
		User      string         `json:"name"`
		Mechanism ScramMechanism `json:"mechanism"`
	}
)

func (scramSeedRecord) form() (string, int)   { return "SCRAM_SEED_RECORD", 0 }
func (scramRecord) form() (string, int)       { return "USER_SCRAM_CREDENTIAL_RECORD", 0 }
func (removeScramRecord) form() (string, int) { return "REMOVE_USER_SCRAM_CREDENTIAL_RECORD", 0 }

func (r scramSeedRecord) apply(i *Image) error {
	i.credentials.seed = r.Seed
	return nil
}

func (r scramRecord) apply(i *Image) error {
	if err := r.checkKey(); err != nil {
		return err
	}
	all := append(withoutMechanism(i.ScramCredentials(r.User), r.Mechanism), r.ScramCredential)
	slices.SortFunc(all, func(a, b ScramCredential) int { return int(a.Mechanism - b.Mechanism) })
	i.credentials.scram = treeSet(i.credentials.scram, r.User, all)
	return nil
}

func (r removeScramRecord) apply(i *Image) error {
	before := i.ScramCredentials(r.User)
	switch left := withoutMechanism(before, r.Mechanism); len(left) {
	case len(before):
		return fmt.Errorf("user %.80q has no credential for mechanism %d", r.User, r.Mechanism)
	case 0:
		i.credentials.scram = treeDelete(i.credentials.scram, r.User)
	default:
		i.credentials.scram = treeSet(i.credentials.scram, r.User, left)
	}
	return nil
}

func withoutMechanism(all []ScramCredential, m ScramMechanism) []ScramCredential {
	return slices.DeleteFunc(slices.Clone(all), func(c ScramCredential) bool { return c.Mechanism == m })
}

func (c *ScramCredential) checkKey() error {
	switch {
	case c.User == "":
		return kafkaproto.Faultf(kerr.UnacceptableCredential, "Username must not be empty")
	case c.Mechanism != ScramSHA256 && c.Mechanism != ScramSHA512:
		return kafkaproto.Faultf(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

// Check returns the reason why the credential cannot be stored, or nil.
func (c *ScramCredential) Check() error {
	switch err := c.checkKey(); {
	case err != nil:
		return err
	case c.Iterations < MinScramIterations:
		return kafkaproto.Faultf(kerr.UnacceptableCredential, "Too few iterations")
	case c.Iterations > MaxScramIterations:
		return kafkaproto.Faultf(kerr.UnacceptableCredential, "Too many iterations")
	case len(c.User) > maxUserNameBytes || !utf8.ValidString(c.User) || strings.ContainsFunc(c.User, unicode.IsControl):
		return kafkaproto.Faultf(kerr.UnacceptableCredential,
			"Username must be at most %d bytes of UTF-8 without control characters", maxUserNameBytes)
	case len(c.Salt) == 0 || len(c.Salt) > maxSaltBytes:
		return kafkaproto.Faultf(kerr.UnacceptableCredential, "Salt must be 1 to %d bytes", maxSaltBytes)
	case len(c.StoredKey) == 0:
		return kafkaproto.Faultf(kerr.UnacceptableCredential, "Salted password must be as long as the mechanism's hash")
	}
	return nil
}

func (e *execution) credentialCommand(c Command) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level4, "Storing SCRAM credentials or delegation tokens"); err != nil {
		return nil, err
	}
	switch c := c.(type) {
	case AlterScramCredentials:
		return e.alterScram(c)
	case BootstrapScramCredentials:
		return e.bootstrapScram(c)
	case CreateDelegationToken:
		return e.createToken(c)
	default:
		return e.setTokenExpiry(c.(SetDelegationTokenExpiry))
	}
}

func (e *execution) alterScram(c AlterScramCredentials) (Result, error) {
	byUser := make(map[string][]ScramChange)
	for _, change := range c.Changes {
		byUser[change.Credential.User] = append(byUser[change.Credential.User], change)
	}
	var res ScramCredentialsAltered
	deleted := make(map[string]bool)
	users := treeLen(e.image.credentials.scram)
	for _, change := range c.Changes {
		row := AlteredUser{Name: change.Credential.User}
		changes := byUser[row.Name]
		isNew := e.image.ScramCredentials(row.Name) == nil
		switch {
		case changes == nil: // already reported
			continue
		case len(changes) > 1 && !isPair(changes):
			row.Err = kafkaproto.Faultf(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
		case change.Delete:
			last := isPair(changes) || len(e.image.ScramSurvivors(row.Name, change.Credential.Mechanism)) == 0
			if row.Err = e.changeScram(changes); row.Err == nil && last {
				deleted["User:"+row.Name] = true
			}
		case isNew && users >= maxScramUsers:
			row.Err = kafkaproto.Faultf(kerr.PolicyViolation, "The cluster has the maximum of %d SCRAM users", maxScramUsers)
		default:
			if row.Err = e.changeScram(changes); row.Err == nil && isNew {
				users++
			}
		}
		delete(byUser, row.Name)
		res.Users = append(res.Users, row)
	}
	removeTokensOf(e, deleted)
	return res, e.ensureScramSeed()
}

func (e *execution) bootstrapScram(c BootstrapScramCredentials) (Result, error) {
	var res ScramCredentialsAltered
	if e.image.ScramSeed() != nil {
		return res, nil
	}
	for _, credential := range c.Credentials {
		if err := e.storeScram(credential); err != nil {
			return nil, err
		}
		res.Users = append(res.Users, AlteredUser{Name: credential.User})
	}
	return res, e.ensureScramSeed()
}

func (e *execution) storeScram(c ScramCredential) error {
	if err := c.Check(); err != nil {
		return err
	}
	e.emit(scramRecord{e.withOrigin(c)})
	return nil
}

func (e *execution) deleteScram(c ScramCredential) error {
	if err := c.checkKey(); err != nil {
		return err
	}
	if stored := e.image.ScramCredentials(c.User); len(withoutMechanism(stored, c.Mechanism)) == len(stored) {
		return kafkaproto.Faultf(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	e.emit(removeScramRecord{User: c.User, Mechanism: c.Mechanism})
	return nil
}

// ensureScramSeed adds the seed to the batch that stores the cluster's first credential.
func (e *execution) ensureScramSeed() error {
	if len(e.records) == 0 || e.image.ScramSeed() != nil {
		return nil
	}
	random := e.env.Random
	if random == nil {
		random = rand.Reader
	}
	seed := make([]byte, 32)
	if _, err := io.ReadFull(random, seed); err != nil {
		return fmt.Errorf("generate the SCRAM seed: %w", err)
	}
	e.emit(scramSeedRecord{Seed: seed})
	return nil
}
