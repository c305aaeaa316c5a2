package authn

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"math"

	"github.com/sluicelog/sluice/controller/meta"
)

// Tokens issues and recognizes delegation tokens.
type Tokens struct {
	secret        []byte
	renewalMs     int64
	maxLifetimeMs int64
}

// New returns a token without principals. A lifetime of zero or less selects the maximum.
func (t *Tokens) New(nowMs, lifetimeMs int64) meta.DelegationToken {
	var id [16]byte
	rand.Read(id[:])
	id[0] &= 0x7f // a leading '-' would look like a flag on a command line
	lifetimeMs = min(upTo(lifetimeMs, t.maxLifetimeMs), math.MaxInt64-nowMs)
	return meta.DelegationToken{
		ID:       base64.RawURLEncoding.EncodeToString(id[:]),
		IssuedMs: nowMs, ExpiryMs: nowMs + min(lifetimeMs, t.renewalMs), MaxMs: nowMs + lifetimeMs,
	}
}

// RenewalPeriod limits a requested period. Zero or less selects the maximum.
func (t *Tokens) RenewalPeriod(requestedMs int64) int64 { return upTo(requestedMs, t.renewalMs) }

func upTo(requested, limit int64) int64 {
	if requested <= 0 {
		return limit
	}
	return min(requested, limit)
}

// HMAC returns the secret of a token. Its base64 form is the SCRAM password.
func (t *Tokens) HMAC(id string) []byte { return sign(sha512.New, t.secret, id) }

// Find returns the id of the token with an HMAC, or "".
func (t *Tokens) Find(image *meta.Image, mac []byte) string {
	for token := range image.DelegationTokens() {
		if hmac.Equal(t.HMAC(token.ID), mac) {
			return token.ID
		}
	}
	return ""
}
