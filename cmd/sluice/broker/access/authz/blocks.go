package authz

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// blockOn returns the block that applies to an actor, or nil. The requester and the renewers of a delegation token know
// its secret, so their blocks apply to the token. Blocks also apply while the other ACLs are too old to be trusted.
func (a *Authorizer) blockOn(actor audit.Actor) *acl.Binding {
	if a == nil || a.stored == nil {
		return nil
	}
	set := a.stored().ACLs()
	block := set.BlockOn(actor.Principal)
	if block == nil && !actor.Requester.IsZero() {
		block = set.BlockOn(actor.Requester)
	}
	for rest := actor.Renewers; block == nil && rest != ""; {
		var renewer string
		renewer, rest, _ = strings.Cut(rest, "\x00")
		block = set.Blocked(renewer)
	}
	return block
}

// Admit returns an error for a blocked actor, and audits it. Every login and request passes it, because some need no permission.
func (a *Authorizer) Admit(actor audit.Actor) error {
	block := a.blockOn(actor)
	if block == nil {
		return nil
	}
	a.audit.Blocked(actor, block.Principal)
	if block.Principal != actor.Principal.String() && !actor.Principal.Aliases().Has(block.Principal) {
		return fmt.Errorf("the blocked user %q created this delegation token or may renew it; create another token", block.Principal)
	}
	return fmt.Errorf("%q is blocked; an administrator can run sluice user unblock", block.Principal)
}

// SetPeers names the principals by which the running nodes admit each other. They cannot be blocked. Call it before CheckNew.
func (a *Authorizer) SetPeers(principals func() []string) {
	if a != nil {
		a.peers = principals
	}
}

// CheckNew returns an error or nil for each binding that a principal wants to create. Its rules do not apply to stored ACLs.
func (a *Authorizer) CheckNew(img *meta.Image, by acl.Principal, bindings ...acl.Binding) []error {
	errs := make([]error, len(bindings))
	for i, b := range bindings {
		switch {
		case strings.HasPrefix(b.Host, "["):
			errs[i] = kafkaproto.Faultf(kerr.InvalidRequest, "Host %.80q would match no client; write an IPv6 address without brackets", b.Host)
		case b.Permission == acl.Block:
			errs[i] = a.checkBlock(img, by, b)
		default:
			errs[i] = aclwire.CheckGroup(b.Principal)
		}
	}
	return errs
}

// checkBlock ensures that the block can be removed again: its creator remains, with no lower rank than the blocked user, and
// the nodes stay connected.
func (a *Authorizer) checkBlock(img *meta.Image, by acl.Principal, b acl.Binding) error {
	policy, _ := a.current()
	affected := acl.NewAliases(b.Principal).Has // A block of Admin reaches the account admin of Active Directory.
	superUserOn := func(n *meta.Node) bool {
		return n.Authorizer != nil && slices.ContainsFunc(n.Authorizer.SuperUsers, affected)
	}
	superUser := slices.ContainsFunc(policy.SuperUsers, affected) || slices.ContainsFunc(img.Nodes(), superUserOn)

	switch {
	case img.FeatureLevel() < feature.Level9:
		return img.FeatureLevel().Require(feature.Level9, "Blocking a user")
	case b.Principal == by.String() || by.Aliases().Has(b.Principal):
		return kafkaproto.Faultf(kerr.PolicyViolation, "%q cannot block itself, because it may be the last administrator; "+
			"use another administrator's login", b.Principal)
	case a != nil && a.peers != nil && slices.Contains(a.peers(), b.Principal):
		return kafkaproto.Faultf(kerr.PolicyViolation, "%q is the name of a running broker, which a block could cut off from the cluster; "+
			"stop that broker or give it another certificate first", b.Principal)
	case superUser && !by.ListedIn(policy.SuperUsers):
		return kafkaproto.Faultf(kerr.PolicyViolation, "%q is a super user, so only another super user can block it", b.Principal)
	}
	return b.Validate()
}

// HashOf identifies an ACL in meta.MirrorFacts.ACLs. It is a stored format.
func HashOf(b acl.Binding) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %x %d %x %x %d %d", b.Type, b.Name, b.Pattern, b.Principal, b.Host, b.Operation, b.Permission))
	return base64.RawStdEncoding.EncodeToString(sum[:12])
}

// MirroredBlocks returns, by principal, the mirror that has copied a block and keeps it equal to its source's.
func MirroredBlocks(img *meta.Image) map[string]string {
	owners := make(map[string]string)
	for m := range img.Mirrors() {
		if !m.ACLs || m.State == mirrors.Promoted {
			continue
		}
		for _, b := range img.ACLs().Blocks() {
			if _, copied := slices.BinarySearch(m.Facts.ACLs, HashOf(b)); copied {
				owners[b.Principal] = m.Name
			}
		}
	}
	return owners
}

// Creating returns the command by which a principal creates bindings that have passed CheckNew.
func Creating(by string, bindings []acl.Binding) meta.CreateACLs {
	if !slices.ContainsFunc(bindings, func(b acl.Binding) bool { return b.Permission == acl.Block }) {
		by = "" // Lower feature levels lack the field.
	}
	return meta.CreateACLs{Bindings: bindings, By: by}
}

// TokensKnownTo describes the unexpired delegation tokens that a block of a principal stops.
func TokensKnownTo(img *meta.Image, principal string, nowMs int64) (all []string) {
	for t := range img.DelegationTokens() {
		if t.ExpiryMs >= nowMs && (t.Owner == principal || t.Requester == principal || slices.Contains(t.Renewers, principal) ||
			t.RequesterAliases.Has(principal)) {
			all = append(all, fmt.Sprintf("delegation token %s of %q", t.ID, t.Owner))
		}
	}
	return all
}
