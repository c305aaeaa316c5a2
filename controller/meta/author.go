package meta

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Author identifies the client that changed a setting, as ACLs see it.
type Author struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
	// Scram is true if the principal was a SCRAM user at the time. Deleting that user then revokes the author.
	Scram bool `json:"scram,omitempty" level:"6"`
	// Groups are those of the request. They stay as they are when the user joins or leaves a group.
	Groups acl.Groups `json:"groups,omitzero" level:"7"`
	// Aliases are those of the request.
	Aliases acl.Aliases `json:"aliases,omitempty" level:"13"`
}

// NewAuthor returns the author that a client's change records at the current feature level. If the client logged in as a
// SCRAM user, scram is true: its session can outlive that user.
func (i *Image) NewAuthor(principal string, addr netip.Addr, scram bool) *Author {
	a := &Author{Principal: principal}
	if addr.IsValid() {
		a.Host = addr.Unmap().WithZone("").String()
	}
	a.Scram = i.FeatureLevel() >= feature.Level6 && (scram || len(i.ScramCredentials(a.User())) > 0)
	return a
}

// AuthorFor is NewAuthor for a caller's whole identity.
func (i *Image) AuthorFor(p acl.Principal, addr netip.Addr, scram bool) *Author {
	a := i.NewAuthor(p.String(), addr, scram)
	a.Groups = i.Effective(p).Groups()
	a.Aliases = i.StoredAliases(p)
	return a
}

// StoredAliases returns the aliases of a caller that a record can hold at the current feature level.
func (i *Image) StoredAliases(p acl.Principal) acl.Aliases {
	if i.FeatureLevel() < feature.Level13 {
		return ""
	}
	return p.Aliases()
}

// Effective returns a principal as ACLs see it at the current feature level. Below level 7 it has no groups, because
// an older broker would miss a Deny for them. A session keeps its groups, so that they apply from the finalization on.
func (i *Image) Effective(p acl.Principal) acl.Principal {
	if p.Groups().IsZero() || i != nil && i.FeatureLevel() >= feature.Level7 {
		return p
	}
	return p.WithGroups(acl.Groups{})
}

// Identity returns the principal that AuthorFor recorded.
func (a *Author) Identity() acl.Principal {
	return acl.NewPrincipal(a.Principal).WithGroups(a.Groups).WithAliases(a.Aliases)
}

// groupBytes is what limits charge for an author, which may be nil. Every broker keeps a copy of its groups for each job.
func (a *Author) groupBytes() int {
	if a == nil {
		return 0
	}
	return a.Groups.Size()
}

// User returns the user name of the principal.
func (a *Author) User() string { return strings.TrimPrefix(a.Principal, "User:") }

// Author returns the author of a view or of a topic's acked retention, or nil if none was recorded.
func (t *Topic) Author() *Author { return t.author }

// FilterAuthor returns the client that last set a group's share.filter, or nil if none was recorded.
func (i *Image) FilterAuthor(group string) *Author {
	if g, ok := treeGet(i.groups.byID, group); ok {
		return g.filterAuthor
	}
	return nil
}

// filterAuthorAfter returns the author of a group's filter after a change that results in the overrides next.
func (i *Image) filterAuthorAfter(change AlterResource, next map[string]string) *Author {
	switch filter := next[config.ShareFilterKey]; {
	case filter == "":
		return nil
	case change.Author == nil && filter == i.GroupConfig(change.Name)[config.ShareFilterKey]:
		return i.FilterAuthor(change.Name)
	}
	return change.Author
}

// FollowAuthor returns the client that last set the topic which the schema registry follows, or nil if none was recorded.
// The broker's name is that of BrokerConfig.
func (i *Image) FollowAuthor(broker string) *Author {
	if c := i.brokers[broker]; c != nil {
		return c.followAuthor
	}
	return nil
}

func (c *brokerConfig) followAuthorAfter(r brokerConfigRecord) *Author {
	if _, set := r.Set[config.RegistryFollowKey]; set || r.FollowAuthor != nil || slices.Contains(r.Delete, config.RegistryFollowKey) {
		return r.FollowAuthor
	}
	return c.followAuthor
}

// HasAckedRetention reports whether the topic has retention.policy=acked.
func (t *Topic) HasAckedRetention() bool { return isAcked(t.Config) }

// Author returns the mirror's owner.
func (m *Mirror) Author() *Author {
	return &Author{Principal: m.Owner, Host: m.OwnerHost, Scram: m.OwnerScram, Groups: m.OwnerGroups, Aliases: m.OwnerAliases}
}

// SetAuthor changes the mirror's owner.
func (m *Mirror) SetAuthor(a *Author) {
	m.Owner, m.OwnerHost, m.OwnerScram, m.OwnerGroups = a.Principal, a.Host, a.Scram, a.Groups
	m.OwnerAliases = a.Aliases
}

func isAcked(settings map[string]string) bool { return settings[config.RetentionPolicyKey] == "acked" }

// authorFor returns the author if a topic with these settings has one, and otherwise nil.
func authorFor(settings map[string]string, a *Author) *Author {
	if isView(settings) || isAcked(settings) {
		return a
	}
	return nil
}

// newAuthor returns the author that a change of a topic's settings must record, or nil if the author stays.
func newAuthor(t *Topic, next map[string]string, a *Author) *Author {
	if a != nil && t.author != nil && *a == *t.author {
		return nil
	}
	return authorFor(next, a)
}
