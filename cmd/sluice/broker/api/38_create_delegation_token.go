package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// maxRenewers bounds the memory of a response that lists every token.
const maxRenewers = 64

// createDelegationToken handles key 38, versions 0 to 3. Version 3 can name another owner, which needs CreateTokens
// on that user.
func (b *Broker) createDelegationToken(r *Request) {
	req := r.Body.(*kmsg.CreateDelegationTokenRequest)
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = splitPrincipal(r.Principal())
	resp.PrincipalType, resp.PrincipalName = splitPrincipal(r.Principal())
	if req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" {
		resp.PrincipalType, resp.PrincipalName = "", *req.OwnerPrincipalName
		if req.OwnerPrincipalType != nil {
			resp.PrincipalType = *req.OwnerPrincipalType
		}
	}
	token, err := b.newToken(r, resp.PrincipalType, resp.PrincipalName)
	respond := func(_ meta.Result, err error) {
		resp.ErrorCode = kafkaproto.Code(err)
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = -1, -1, -1
		if err == nil {
			resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = token.IssuedMs, token.ExpiryMs, token.MaxMs
			resp.TokenID, resp.HMAC = token.ID, b.Authn.Tokens().HMAC(token.ID)
		}
		r.Respond(resp)
	}
	if err != nil {
		respond(nil, err)
		return
	}
	b.Controller.SubmitFor(r.memoryOwner(), meta.CreateDelegationToken{Token: token}, respond)
}

func (b *Broker) newToken(r *Request, ownerType, ownerName string) (token meta.DelegationToken, err error) {
	req, owner := r.Body.(*kmsg.CreateDelegationTokenRequest), ownerType+":"+ownerName
	withoutGroups := r.actor()
	withoutGroups.Principal = withoutGroups.Principal.WithGroups(acl.Groups{})
	switch {
	case !r.mayManageTokens():
		return token, kerr.DelegationTokenRequestNotAllowed
	case owner == r.Principal() && !r.Info().principal().Groups().IsZero(): // Also below level 7: a token outlasts the upgrade.
		b.Audit.Denied(r.actor(), acl.CreateTokens.String(), acl.User(owner).String(), "a delegation token would drop the groups of this login")
		return token, kerr.DelegationTokenRequestNotAllowed
	case owner != r.Principal() && !r.allow(acl.CreateTokens, acl.User(owner)):
		return token, kerr.DelegationTokenAuthorizationFailed
	case owner != r.Principal() && !b.Authorizer.Permits(withoutGroups, acl.CreateTokens, acl.User(owner)):
		b.Audit.Denied(r.actor(), acl.CreateTokens.String(), acl.User(owner).String(),
			"a delegation token would outlast the membership in a group; allow CreateTokens to this user by name")
		return token, kerr.DelegationTokenRequestNotAllowed
	case len(req.Renewers) > maxRenewers:
		return token, kerr.InvalidRequest
	case ownerType != "User":
		return token, kerr.InvalidPrincipalType
	case b.Authn.Tokens() == nil:
		return token, kerr.DelegationTokenAuthDisabled
	}
	if _, known := clock.Skew(b.Clock); !known { // Its time would also decide which other tokens are removed as expired.
		return token, kerr.RequestTimedOut
	}
	token = b.Authn.Tokens().New(b.nowMs(), req.MaxLifetimeMillis)
	token.Owner, token.Requester = owner, r.Principal()
	token.RequesterAliases = b.Controller.Image().StoredAliases(r.Info().principal())
	for _, renewer := range req.Renewers {
		if renewer.PrincipalType != "User" {
			return token, kerr.InvalidPrincipalType
		}
		token.Renewers = append(token.Renewers, "User:"+renewer.PrincipalName)
	}
	return token, nil
}

// mayManageTokens reports whether the client has authenticated with something other than a delegation token.
func (r *Request) mayManageTokens() bool {
	identity := r.Info().login.identity.Load()
	return identity != nil && identity.TokenID == ""
}

// isFormerRequester reports whether the client created a token for another user, and could not create it now.
func (r *Request) isFormerRequester(token meta.DelegationToken) bool {
	return token.Requester == r.Principal() && token.Owner != token.Requester && !r.permits(acl.CreateTokens, acl.User(token.Owner))
}

// checkTokenRequest returns the error for a request about existing tokens that cannot be served.
func (b *Broker) checkTokenRequest(r *Request) error {
	switch {
	case !r.mayManageTokens():
		return kerr.DelegationTokenRequestNotAllowed
	case b.Authn.Tokens() == nil:
		return kerr.DelegationTokenAuthDisabled
	}
	return nil
}

func splitPrincipal(principal string) (principalType, name string) {
	principalType, name, _ = strings.Cut(principal, ":")
	return principalType, name
}
