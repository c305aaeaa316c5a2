package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// aclScope decides which ACLs of the source are copied, and in what form.
type aclScope struct {
	// names has the mirrored topics, and the source's groups and transactional ids.
	names map[acl.ResourceType][]string
	// wide copies an Allow for a wildcard or a prefix unchanged.
	wide bool
}

// isWideAllow reports whether an ACL can open resources that it does not name.
func isWideAllow(b acl.Binding) bool {
	return b.Permission == acl.Allow && (b.Pattern == acl.Prefixed || b.Name == acl.Wildcard)
}

func covers(b acl.Binding, name string) bool {
	if b.Pattern == acl.Prefixed {
		return strings.HasPrefix(name, b.Name)
	}
	return b.Name == name || b.Name == acl.Wildcard
}

// translate returns the local ACLs for those of the source, by hash, and the number of wide Allows that it narrowed (M10).
func (s aclScope) translate(source []acl.Binding) (local map[string]acl.Binding, narrowed int, err error) {
	local = make(map[string]acl.Binding)
	for _, b := range source {
		covered := func(name string) bool { return covers(b, name) }
		if b.Permission != acl.Block && b.Type != acl.TypeGroup && b.Type != acl.TypeTransactionalID && !slices.ContainsFunc(s.names[b.Type], covered) {
			continue
		}
		if err := b.Validate(); err != nil { // copying the others could drop a Deny
			return nil, 0, err
		}
		if s.wide || !isWideAllow(b) {
			local[hashOf(b)] = b
		} else {
			narrowed++
			for _, name := range s.names[b.Type] {
				one := b
				// A client of the source can call its group "*", or give it a name that no ACL can hold.
				if one.Name, one.Pattern = name, acl.Literal; covered(name) && name != acl.Wildcard && one.Validate() == nil {
					local[hashOf(one)] = one
				}
			}
		}
		if len(local) > maxACLs && narrowed > 0 {
			return nil, 0, fmt.Errorf("they exceed the limit of %d with one for each name that a wildcard or prefix allows; "+
				"%s=true copies those unchanged", maxACLs, config.MirrorWideACLsKey)
		} else if len(local) > maxACLs {
			return nil, 0, fmt.Errorf("the source has more than the limit of %d", maxACLs)
		}
	}
	return local, narrowed, nil
}

// unlistedNames describes the source's groups or transactional ids while it cannot list them all.
type unlistedNames struct {
	reason error
	// allows has the source's wide Allows that may cover such a name.
	allows []acl.Binding
}

// mayNeed reports whether a copied ACL may be a current wide Allow, narrowed to a name that is not listed.
func (u unlistedNames) mayNeed(b acl.Binding) bool {
	if b.Permission != acl.Allow || isWideAllow(b) {
		return false
	}

	return slices.ContainsFunc(u.allows, func(wide acl.Binding) bool {
		principal := wide.Principal == b.Principal || wide.Principal == "User:*"
		host := wide.Host == b.Host || wide.Host == acl.Wildcard
		operation := wide.Operation == b.Operation || wide.Operation == acl.All
		return wide.Type == b.Type && covers(wide, b.Name) && principal && host && operation
	})
}

// localClaims returns the ACLs by which this cluster's administrators gave groups and transactional ids to their own
// clients. A wildcard claims no name, and the ACLs of a mirror's owner exist for the sake of the source's names.
func localClaims(img *meta.Image) (claims []acl.Binding) {
	uses := map[acl.ResourceType]acl.Operation{acl.TypeGroup: acl.Read, acl.TypeTransactionalID: acl.Write}
	for _, b := range img.ACLs().All() {
		op, claimable := uses[b.Type]
		claimed := claimable && b.Permission == acl.Allow && b.Name != acl.Wildcard && (b.Operation == op || b.Operation == acl.All)
		for m := range img.Mirrors() {
			if claimed && m.State != mirrors.Promoted {
				_, copied := slices.BinarySearch(m.Facts.ACLs, hashOf(b))
				claimed = !copied && b.Principal != m.Owner
			}
		}
		if claimed {
			claims = append(claims, b)
		}
	}
	return claims
}

// withholdClaimed removes the Allows that would open a claimed name from the ACLs to create (M10). It reports each
// name, unless the claim already grants the same.
func withholdClaimed(missing map[string]acl.Binding, claims []acl.Binding, found *notes) {
	withheld := make(map[acl.Resource]bool)
	for hash, b := range missing {
		claimed, granted := false, false
		for _, c := range claims {
			if c.Type == b.Type && b.Permission == acl.Allow && covers(c, b.Name) {
				claimed = true
				granted = granted || c.Principal == b.Principal && (c.Host == acl.Wildcard || c.Host == b.Host) &&
					slices.Contains([]acl.Operation{b.Operation, acl.All}, c.Operation)
			}
		}
		if claimed {
			delete(missing, hash)
		}
		if claimed && !granted {
			withheld[acl.Resource{Type: b.Type, Name: b.Name}] = true
		}
	}
	var names []string
	for resource := range withheld {
		names = append(names, fmt.Sprintf("%.200q", resource.String()))
	}
	if slices.Sort(names); len(names) > 0 {
		found.warnf("", "", "the source's Allows for %s are not copied, because local ACLs give such a name to clients of this cluster; "+
			"create them here if the name is shared, or set %s=true", wording.SomeOf(names), config.MirrorWideACLsKey)
	}
}

// withholdBlocks removes the blocks that the mirror's owner may not create from the ACLs to create, and returns a reason.
func (r *runner) withholdBlocks(img *meta.Image, m *meta.Mirror, missing map[string]acl.Binding, found *notes) (reason error) {
	blocks := slices.DeleteFunc(slices.Collect(maps.Values(missing)), func(b acl.Binding) bool { return b.Permission != acl.Block })
	slices.SortFunc(blocks, func(a, b acl.Binding) int { return cmp.Compare(a.Principal, b.Principal) })
	for i, err := range r.o.Authorizer.CheckNew(img, ownerOf(m).Principal, blocks...) {
		if err != nil {
			delete(missing, hashOf(blocks[i]))
			reason = fmt.Errorf("the mirror's owner cannot copy the source's block of %.200q: %s", blocks[i].Principal, textOf(err))
			found.missesBlock(blocks[i], err)
		}
	}
	return reason
}

// acls returns all ACLs and blocks of the source.
func (s source) acls(ctx context.Context) (all []acl.Binding, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	calls.WithBlocks.Ask(&req.UnknownTags)
	resp, err := req.RequestWith(ctx, s)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, explain(err)
	}
	for _, resource := range resp.Resources {
		for _, entry := range resource.ACLs {
			all = append(all, acl.Binding{
				Type: acl.ResourceType(resource.ResourceType), Name: resource.ResourceName, Pattern: acl.Pattern(resource.ResourcePatternType),
				Principal: entry.Principal, Host: entry.Host, Operation: acl.Operation(entry.Operation), Permission: acl.Permission(entry.PermissionType),
			})
		}
	}
	return all, nil
}

// groupIDs returns the groups that the mirror's login sees.
func (s source) groupIDs(ctx context.Context) (ids []string, err error) {
	groups, err := coverage.Groups(ctx, s.Client)
	for _, g := range groups {
		ids = append(ids, g.Group)
	}
	return ids, err
}

// transactionalIDs returns the ids that the mirror's login sees. Kafka before 3.0 cannot list them.
func (s source) transactionalIDs(ctx context.Context) (ids []string, err error) {
	offered, err := s.apis(ctx)
	if _, lists := offered[kmsg.ListTransactions]; !lists {
		return nil, err
	}
	return coverage.TransactionalIDs(ctx, s.Client)
}

func (r *runner) copiesWideACLs() bool {
	return r.o.Config.Static().Get(config.MirrorWideACLsKey) == "true"
}

// wantedACLs returns the local ACLs that a mirror of the given topics must have, by hash. If the source cannot list its
// groups or transactional ids, the result lacks the ACLs that are narrowed to those, and unlisted describes them.
func (r *runner) wantedACLs(
	ctx context.Context, topics []string, found *notes,
) (local map[string]acl.Binding, unlisted unlistedNames, err error) {
	all, err := r.source.acls(ctx)
	if err != nil {
		return nil, unlisted, err
	}
	scope := aclScope{map[acl.ResourceType][]string{acl.TypeTopic: topics}, r.copiesWideACLs()}
	for t, list := range map[acl.ResourceType]func(context.Context) ([]string, error){
		acl.TypeGroup: r.source.groupIDs, acl.TypeTransactionalID: r.source.transactionalIDs,
	} {
		allows := slices.DeleteFunc(slices.Clone(all), func(b acl.Binding) bool { return b.Type != t || !isWideAllow(b) })
		if !scope.wide && len(allows) > 0 {
			if scope.names[t], err = list(ctx); err != nil {
				unlisted.reason = explain(err)
				unlisted.allows = append(unlisted.allows, allows...)
			}
		}
	}
	local, narrowed, err := scope.translate(all)
	if err != nil {
		here := r.image.Load().ACLs()
		for _, b := range all {
			if b.Permission == acl.Block && here.Blocked(b.Principal) == nil {
				found.missesBlock(b, err)
			}
		}
	}
	if narrowed > 0 {
		found.warnf("", "", "%d ACL(s) for '*' or a prefix are copied only for the mirrored topics and the source's current groups and "+
			"transactional ids; create them here if later names need them, or set %s=true", narrowed, config.MirrorWideACLsKey)
	}
	return local, unlisted, err
}

// createACLs creates copied ACLs, with an audit event for each.
func (r *runner) createACLs(ctx context.Context, m *meta.Mirror, bindings []acl.Binding) (err error) {
	if len(bindings) == 0 {
		return nil
	}
	result, err := r.submit(ctx, authz.Creating(m.Owner, bindings))
	created, _ := result.(meta.CreateACLsResult)
	for i, b := range bindings {
		failure := err // After a timeout the ACL may exist, and no later round would report it.
		if err == nil {
			failure = created.Errs[i]
		}
		r.auditACL(m, "CreateAcls", b, failure)
	}
	return cmp.Or(err, cmp.Or(created.Errs...))
}

// deleteACLs deletes copied ACLs, with an audit event for each.
func (r *runner) deleteACLs(ctx context.Context, m *meta.Mirror, bindings []acl.Binding) (failures error) {
	for some := range slices.Chunk(bindings, maxACLs) {
		var cmd meta.DeleteACLs
		for _, b := range some {
			cmd.Filters = append(cmd.Filters, acl.Filter{
				Type: b.Type, Name: &b.Name, Pattern: b.Pattern, Principal: &b.Principal, Host: &b.Host, Operation: b.Operation, Permission: b.Permission,
			})
		}
		result, err := r.submit(ctx, cmd)
		for i, b := range some {
			failure := err
			if err == nil {
				failure = result.(meta.DeleteACLsResult).Filters[i].Err
			}
			r.auditACL(m, "DeleteAcls", b, failure)
			failures = cmp.Or(failures, failure)
		}
	}
	return failures
}

func (r *runner) auditACL(m *meta.Mirror, request string, b acl.Binding, failure error) {
	actor := ownerOf(m)
	if actor.Request, actor.ClientID = request, "mirror "+m.Name; failure != nil {
		failure = errors.New(textOf(failure))
	}
	r.o.Audit.Changed(actor, acl.Resource{Type: b.Type, Name: b.Name}.String(), b.String(), failure)
}
