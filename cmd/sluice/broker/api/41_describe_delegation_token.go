package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// describeDelegationToken handles key 41, versions 0 to 3. It lists unexpired tokens with their HMACs. A client
// that is not the owner, the requester or a renewer needs Describe on the token or DescribeTokens on its owner.
func (b *Broker) describeDelegationToken(r *Request) {
	req := r.Body.(*kmsg.DescribeDelegationTokenRequest)
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	if resp.ErrorCode = kafkaproto.Code(b.checkTokenRequest(r)); resp.ErrorCode != 0 {
		r.Respond(resp)
		return
	}
	owners := make(map[string]bool)
	for _, owner := range req.Owners {
		owners[owner.PrincipalType+":"+owner.PrincipalName] = true
	}
	now := b.nowMs()
	for token := range b.Controller.Image().DelegationTokens() {
		parties := append([]string{token.Owner, token.Requester}, token.Renewers...)
		if token.ExpiryMs < now || req.Owners != nil && !slices.ContainsFunc(parties, func(p string) bool { return owners[p] }) {
			continue
		}
		if slices.Contains(parties, r.Principal()) && !r.isFormerRequester(token) || r.permits(acl.Describe, acl.DelegationToken(token.ID)) ||
			r.permits(acl.DescribeTokens, acl.User(token.Owner)) {
			resp.TokenDetails = append(resp.TokenDetails, b.tokenDetail(token))
		}
	}
	r.Respond(resp)
}

func (b *Broker) tokenDetail(token meta.DelegationToken) kmsg.DescribeDelegationTokenResponseTokenDetail {
	detail := kmsg.DescribeDelegationTokenResponseTokenDetail{
		TokenID: token.ID, HMAC: b.Authn.Tokens().HMAC(token.ID),
		IssueTimestamp: token.IssuedMs, ExpiryTimestamp: token.ExpiryMs, MaxTimestamp: token.MaxMs,
		Renewers: make([]kmsg.DescribeDelegationTokenResponseTokenDetailRenewer, len(token.Renewers)),
	}
	detail.PrincipalType, detail.PrincipalName = splitPrincipal(token.Owner)
	detail.TokenRequesterPrincipalType, detail.TokenRequesterPrincipalName = splitPrincipal(token.Requester)
	for i, renewer := range token.Renewers {
		detail.Renewers[i].PrincipalType, detail.Renewers[i].PrincipalName = splitPrincipal(renewer)
	}
	return detail
}
