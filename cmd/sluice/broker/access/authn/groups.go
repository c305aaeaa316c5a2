package authn

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	strictjson "github.com/go-jose/go-jose/v4/json"

	"github.com/sluicelog/sluice/controller/acl"
)

// The settings that take groups from a listener's tokens.
const (
	GroupsClaimKey     = "sluice.oauthbearer.groups.claim"
	GroupsFilterKey    = "sluice.oauthbearer.groups.filter"
	confluentGroupsKey = "confluent.oauth.groups.claim.name"
)

// errGroups marks a valid token whose groups are not known completely. Its login must fail, or it could escape a Deny.
var errGroups = errors.New("cannot read the token's groups")

// GroupsClaim says where a token lists the groups of its user. A nil *GroupsClaim finds no groups.
type GroupsClaim struct {
	claim, filterKey string
	path             []string
	filter           *regexp.Regexp
}

// NewGroupsClaim parses the values of two settings, whose names appear in errors. It returns nil if the claim is empty.
func NewGroupsClaim(claimKey, claim, filterKey, filter string) (*GroupsClaim, error) {
	pattern, err := regexp.Compile(filter)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filterKey, err)
	}
	path := []string{claim}
	rest, isPath := strings.CutPrefix(claim, "$.")
	if isPath {
		path = strings.Split(rest, ".")
	}
	switch {
	case claim == "":
		return nil, nil
	case strings.HasPrefix(claim, "$[") || isPath && (slices.Contains(path, "") || strings.ContainsAny(rest, `[]*'"`)):
		return nil, fmt.Errorf("%s: %q is neither a claim's name nor a path of names such as $.realm_access.roles", claimKey, claim)
	}
	return &GroupsClaim{claim: claim, filterKey: filterKey, path: path, filter: pattern}, nil
}

// Read returns the groups in the claims of a verified token. After an error, which names the remedy, the login must fail.
func (g *GroupsClaim) Read(claims map[string]json.RawMessage) (acl.Groups, error) {
	if g == nil {
		return acl.Groups{}, nil
	}
	var elsewhere map[string]json.RawMessage
	if raw := claims["_claim_names"]; raw != nil && json.Unmarshal(raw, &elsewhere) != nil || elsewhere[g.path[0]] != nil ||
		g.path[0] == "groups" && claims["groups"] == nil && string(claims["hasgroups"]) == "true" {
		return acl.Groups{}, fmt.Errorf("%w: the provider left out the claim %s, as it does for a user with many groups; "+
			"configure it to send only the groups that are assigned to this application", errGroups, g.claim)
	}
	names, ok := g.names(claims)
	if !ok {
		return acl.Groups{}, fmt.Errorf("%w: the claim %s is neither a string nor an array of strings; "+
			"name another claim, or change it at the provider", errGroups, g.claim)
	}
	groups, err := acl.NewGroups(slices.DeleteFunc(names, func(name string) bool { return !g.filter.MatchString(name) })...)
	if err != nil {
		return groups, fmt.Errorf("%w: %w; keep only the groups that ACLs name with %s", errGroups, err, g.filterKey)
	}
	return groups, nil
}

// names follows the path. An absent or null value has no names.
func (g *GroupsClaim) names(claims map[string]json.RawMessage) (names []string, ok bool) {
	raw := claims[g.path[0]]
	for _, name := range g.path[1:] {
		var object map[string]json.RawMessage
		if raw != nil && strictjson.Unmarshal(raw, &object) != nil {
			return nil, false
		}
		raw = object[name]
	}
	var one string
	if raw == nil || json.Unmarshal(raw, &one) == nil {
		return []string{one}, true
	}
	var list []*string
	if json.Unmarshal(raw, &list) != nil || slices.Contains(list, nil) {
		return nil, false
	}
	for _, name := range list {
		names = append(names, *name)
	}
	return names, true
}

// groupsClaim returns the claim of a scope. Of the two settings that name it, the one with the longer prefix wins.
func (s scope) groupsClaim() (*GroupsClaim, error) {
	for _, prefix := range []scope{s, {static: s.static, listener: s.listener, read: s.read}, {static: s.static, read: s.read}} {
		for _, key := range []string{GroupsClaimKey, confluentGroupsKey} {
			if claim, ok := prefix.own(key); ok {
				return NewGroupsClaim(prefix.name(key), claim, GroupsFilterKey, s.get(GroupsFilterKey))
			}
		}
	}
	return NewGroupsClaim(GroupsClaimKey, "", GroupsFilterKey, s.get(GroupsFilterKey))
}

// ReadsGroups reports whether any listener takes groups from its tokens, and whether any ignores them.
func (s *Service) ReadsGroups() (reads, ignores bool) {
	if s = s.current(); s != nil {
		for _, v := range s.oauth {
			reads, ignores = reads || v.groups != nil, ignores || v.groups == nil
		}
	}
	return reads, ignores
}
