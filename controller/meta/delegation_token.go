package meta

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	maxTokens             = 10_000
	maxTokensPerRequester = 1000
	// maxTokenPrincipalBytes bounds the owner, the requester and the renewers of a token together.
	maxTokenPrincipalBytes = 4096
	// maxTokensPurged bounds the expired tokens that one command removes.
	maxTokensPurged = 1000
)

// DelegationToken describes a token (KIP-48). Its HMAC is not stored: brokers derive it from the id. Principals
// have the form User:name, and times are in Unix milliseconds.
type DelegationToken struct {
	ID        string   `json:"tokenId"`
	Owner     string   `json:"owner"`
	Requester string   `json:"requester"`
	Renewers  []string `json:"renewers,omitempty"`
	IssuedMs  int64    `json:"issueTimestamp"`
	ExpiryMs  int64    `json:"expirationTimestamp"`
	MaxMs     int64    `json:"maxTimestamp"`
	// RequesterAliases are those of the login that created the token.
	RequesterAliases acl.Aliases `json:"requesterAliases,omitempty" level:"13"`
}

// CreateDelegationToken stores a token and removes expired ones. Its result is DelegationTokenChanged.
type CreateDelegationToken struct{ Token DelegationToken }

// SetDelegationTokenExpiry renews or expires a token on behalf of Principal. Its result is DelegationTokenChanged.
type SetDelegationTokenExpiry struct {
	ID        string
	Principal string
	NowMs     int64
	PeriodMs  int64 // from NowMs; a negative period deletes the token
}

// DelegationTokenChanged reports when the token expires.
type DelegationTokenChanged struct{ ExpiryMs int64 }

func (CreateDelegationToken) command()    {}
func (SetDelegationTokenExpiry) command() {}
func (DelegationTokenChanged) result()    {}

// DelegationToken finds a token, which may have expired.
func (i *Image) DelegationToken(id string) (DelegationToken, bool) {
	return treeGet(i.credentials.tokens, id)
}

// DelegationTokens iterates over all tokens, sorted by id. Some may have expired.
func (i *Image) DelegationTokens() iter.Seq[DelegationToken] { return treeAll(i.credentials.tokens) }

type (
	tokenRecord struct {
		DelegationToken
	}
	removeTokenRecord struct {
		ID string `json:"tokenId"`
	}
)

func (tokenRecord) form() (string, int)       { return "DELEGATION_TOKEN_RECORD", 0 }
func (removeTokenRecord) form() (string, int) { return "REMOVE_DELEGATION_TOKEN_RECORD", 0 }

func (r tokenRecord) apply(i *Image) error {
	if r.ID == "" {
		return errors.New("delegation token without an id")
	}
	i.credentials.tokens = treeSet(i.credentials.tokens, r.ID, r.DelegationToken)
	return nil
}

func (r removeTokenRecord) apply(i *Image) error {
	if _, ok := i.DelegationToken(r.ID); !ok {
		return fmt.Errorf("unknown delegation token %.80q", r.ID)
	}
	i.credentials.tokens = treeDelete(i.credentials.tokens, r.ID)
	return nil
}

func (e *execution) createToken(c CreateDelegationToken) (Result, error) {
	size := len(c.Token.Owner) + len(c.Token.Requester) + len(c.Token.RequesterAliases)
	for _, renewer := range c.Token.Renewers {
		size += len(renewer)
	}
	if c.Token.ID == "" || size > maxTokenPrincipalBytes {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest,
			"A delegation token needs an id and at most %d bytes of principals", maxTokenPrincipalBytes)
	}
	total, own := 0, 0
	for token := range e.image.DelegationTokens() {
		if token.ExpiryMs >= c.Token.IssuedMs {
			total++
			if token.Requester == c.Token.Requester {
				own++
			}
		} else if len(e.records) < maxTokensPurged {
			e.emit(removeTokenRecord{ID: token.ID})
		}
	}
	if total >= maxTokens || own >= maxTokensPerRequester {
		return nil, kafkaproto.Faultf(kerr.PolicyViolation,
			"The limit is %d delegation tokens, and %d per requester", maxTokens, maxTokensPerRequester)
	}
	e.emit(tokenRecord{c.Token})
	return DelegationTokenChanged{ExpiryMs: c.Token.ExpiryMs}, nil
}

func (e *execution) setTokenExpiry(c SetDelegationTokenExpiry) (Result, error) {
	token, ok := e.image.DelegationToken(c.ID)
	switch {
	case !ok:
		return nil, kerr.DelegationTokenNotFound
	case token.Owner != c.Principal && !slices.Contains(token.Renewers, c.Principal):
		return nil, kerr.DelegationTokenOwnerMismatch
	case c.PeriodMs < 0:
		e.emit(removeTokenRecord{ID: c.ID})
		return DelegationTokenChanged{ExpiryMs: c.NowMs}, nil
	case token.ExpiryMs < c.NowMs:
		return nil, kerr.DelegationTokenExpired
	}
	token.ExpiryMs = c.NowMs + min(c.PeriodMs, token.MaxMs-c.NowMs)
	e.emit(tokenRecord{token})
	return DelegationTokenChanged{ExpiryMs: token.ExpiryMs}, nil
}

// removeTokensOf removes the tokens that deleted users own or have requested, because they know the HMACs.
func removeTokensOf(e *execution, deleted map[string]bool) {
	if len(deleted) == 0 {
		return
	}
	for token := range e.image.DelegationTokens() {
		if deleted[token.Owner] || deleted[token.Requester] {
			e.emit(removeTokenRecord{ID: token.ID})
		}
	}
}
