package grants

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/acl"
)

// Options narrow or widen a suggestion.
type Options struct {
	// Principals, if set, selects users.
	Principals []string
	// FromScratch counts no existing Allow as granted.
	FromScratch bool
}

// Suggestion has the least ACLs that cover a history: without any one of them, a row or its forecast is denied.
type Suggestion struct {
	// Grants are sorted by principal and resource.
	Grants []Grant
	// Omitted has the rows that get no ACL, although they lack one.
	Omitted map[Omission][]uses.Row
}

// Grant is an Allow for every host.
type Grant struct {
	acl.Binding
	// Review has a sentence for each reason why an operator should check it. Names in it are quoted.
	Review []string
}

// Omission is the reason why a row gets no ACL. It completes "not granted, because".
type Omission string

// The omissions.
const (
	Anonymous Omission = "the client has no login"
	Attempted Omission = "the attempt was denied"
	Detail    Omission = "a command asked for a detail that it can omit, such as a time lag"
	Forbidden Omission = "a Deny or a block forbids it"
	Forgotten Omission = "the history has lost the name of the user or the resource"
	Unfit     Omission = "an ACL cannot have this name, or would read it as a wildcard"
)

// Bindings returns the ACLs to create.
func (s Suggestion) Bindings() (all []acl.Binding) {
	for _, g := range s.Grants {
		all = append(all, g.Binding)
	}
	return all
}

// OpensToAll reports whether an ACL is of the kind that keeps a cluster open until its users have their own.
func OpensToAll(b acl.Binding) bool {
	everything := b.Type == acl.TypeCluster || (b.Pattern == acl.Literal && b.Name == acl.Wildcard)
	return b.Permission == acl.Allow && b.Principal == acl.Everyone && everything
}

type suggester struct {
	names
	current Rules
	// lasting is current without what only keeps the cluster open, and with the grants so far.
	lasting Rules
	// needs has the rows that depend on each grant.
	needs       map[acl.Binding][]*uses.Row
	allows      []acl.Binding        // of current
	hostLimited map[string]bool      // by principal
	denials     map[acl.Binding]bool // true if the prefix has a denied name of another kind
	members     members
	listers     map[string]bool      // by principal
	forecasts   map[*uses.Row]string // the reason for each row that the history lacks
}

func newSuggester(rows []uses.Row, current Rules, o Options) *suggester {
	s := &suggester{
		names: indexNames(rows), current: current, lasting: Rules{Policy: acl.Policy{SuperUsers: current.Policy.SuperUsers}, ACLs: current.ACLs},
		needs: make(map[acl.Binding][]*uses.Row), hostLimited: make(map[string]bool), denials: make(map[acl.Binding]bool),
		members: membersOf(rows), listers: make(map[string]bool), forecasts: make(map[*uses.Row]string),
	}
	for _, row := range listingReaders(rows) {
		s.listers[row.Principal.String()] = true
	}
	for _, n := range forecast(rows, current) {
		s.forecasts[&n.Row] = n.reason
	}

	for _, b := range current.ACLs.All() {
		if b.Permission != acl.Allow {
			continue
		}
		s.allows = append(s.allows, b)
		if OpensToAll(b) || o.FromScratch {
			s.lasting.ACLs = s.lasting.ACLs.Without(b)
		}
		if b.Host != acl.Wildcard {
			s.hostLimited[b.Principal] = true
		}
	}
	return s
}

// Suggest returns the ACLs that the rows need once allow.everyone.if.no.acl.found and the ACLs of OpensToAll are gone.
func Suggest(rows []uses.Row, current Rules, o Options) Suggestion {
	s := newSuggester(rows, current, o)
	all := slices.Collect(maps.Keys(s.forecasts))
	for i := range rows {
		all = append(all, &rows[i])
	}

	var direct, idempotent []*uses.Row
	omitted := make(map[Omission][]*uses.Row)
	for _, row := range all {
		selected := len(o.Principals) == 0 || row.Principal.IsZero() || slices.Contains(o.Principals, row.Principal.String())
		if row.Operation == 0 || !selected {
			continue
		}
		switch why := s.omission(row); {
		case why != "" && s.forecasts[row] != "": // Its client has not asked for this.
		case why != "":
			omitted[why] = append(omitted[why], row)
		case row.Operation == acl.IdempotentWrite:
			idempotent = append(idempotent, row)
		default:
			direct = append(direct, row)
		}
	}
	s.grant(direct)
	s.prune()
	s.grant(idempotent) // Write on any topic makes these unnecessary.

	result := Suggestion{Omitted: make(map[Omission][]uses.Row)}
	for _, b := range s.sorted() {
		result.Grants = append(result.Grants, Grant{Binding: b, Review: s.review(b)})
	}
	for why, rows := range omitted {
		for _, row := range rows {
			if why == Anonymous || !s.lasting.decide(row).Allowed {
				result.Omitted[why] = append(result.Omitted[why], *row)
			}
		}
	}
	return result
}

func literal(row *uses.Row) acl.Binding {
	return acl.Binding{
		Type: row.Resource.Type, Name: row.Resource.Name, Pattern: acl.Literal,
		Principal: row.Principal.String(), Host: acl.Wildcard, Operation: row.Operation, Permission: acl.Allow,
	}
}

func (s *suggester) omission(row *uses.Row) Omission {
	b := literal(row)
	readsAsWildcard := b.Name == acl.Wildcard || (b.Type == acl.TypeTopic && strings.ContainsAny(b.Name, "*,"))
	wildcard := b.Principal == acl.Everyone || (readsAsWildcard && s.forecasts[row] != mirrorReason)
	hasLostName := row.Unnamed && s.bindingFor(row).Pattern != acl.Prefixed
	switch {
	case row.Anonymous:
		return Anonymous
	case row.Denied:
		return Attempted
	case row.IsDetail():
		return Detail
	case hasLostName || row.Principal.IsZero():
		return Forgotten
	case wildcard || b.Validate() != nil || !strings.HasPrefix(b.Principal, "User:") || !slices.Contains(b.Type.Operations(), b.Operation):
		return Unfit
	}
	if d := s.lasting.decide(row); !d.Allowed && d.Binding != nil {
		return Forbidden
	}
	return ""
}

// grant adds an ACL for each row that lacks one.
func (s *suggester) grant(rows []*uses.Row) {
	for _, row := range rows {
		if !s.lasting.decide(row).Allowed {
			b := s.bindingFor(row)
			s.needs[b] = append(s.needs[b], row)
		}
	}
	s.lasting = s.lasting.With(s.sorted(), nil)
}

func (s *suggester) bindingFor(row *uses.Row) acl.Binding {
	b := literal(row)
	b.Pattern = acl.Prefixed
	if b.Name = s.stem(row); b.Name == "" {
		return literal(row)
	}

	if _, known := s.denials[b]; !known {
		s.denials[b] = s.denialUnder(b, func(other *uses.Row) bool { return s.stem(other) != b.Name }) != nil
	}
	if s.denials[b] {
		return literal(row)
	}
	return b
}

// prune removes each grant whose rows the others cover, such as Describe beside Read. Those inherit its rows.
func (s *suggester) prune() {
	for _, b := range slices.Backward(s.sorted()) { // A name goes before its prefix.
		without := s.lasting.With(nil, []acl.Binding{b})
		if slices.ContainsFunc(s.needs[b], func(row *uses.Row) bool { return !without.decide(row).Allowed }) {
			continue
		}

		for _, row := range s.needs[b] {
			if heir := without.decide(row).Binding; heir != nil && s.needs[*heir] != nil {
				s.needs[*heir] = append(s.needs[*heir], row)
			}
		}
		delete(s.needs, b)
		s.lasting = without
	}
}

func (s *suggester) sorted() []acl.Binding {
	return slices.SortedFunc(maps.Keys(s.needs), func(a, b acl.Binding) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name),
			cmp.Compare(b.Pattern, a.Pattern), cmp.Compare(a.Operation, b.Operation))
	})
}

func (s *suggester) review(b acl.Binding) (reasons []string) {
	rows := s.needs[b]
	switch {
	case b.Pattern == acl.Prefixed:
		first := slices.MinFunc(rows, func(a, b *uses.Row) int { return cmp.Compare(a.Resource.Name, b.Resource.Name) })
		example := first.Resource.Name
		if first.Unnamed {
			example += "..."
		}
		reasons = append(reasons, fmt.Sprintf("A prefix for generated names, such as %.200q.", example))
		if others := s.othersUnder(b); len(others) > 0 {
			reasons = append(reasons, "It also covers names that others use: "+wording.SomeOf(others)+".")
		}
		if row := s.denialUnder(b, func(*uses.Row) bool { return true }); row != nil {
			reasons = append(reasons, fmt.Sprintf("The user was denied %.200q, a name of the same kind.", row.Resource.Name))
		}
	case s.stem(rows[0]) != "":
		reasons = append(reasons, "The name looks generated, but its prefix would cover an attempt that was denied.")
	case looksGenerated(acl.Resource{Type: b.Type, Name: b.Name}):
		reasons = append(reasons, "The name looks generated, but has no prefix. The client's next name will be denied.")
	case b.Type == acl.TypeCluster && slices.Contains([]acl.Operation{acl.Alter, acl.AlterConfigs, acl.ClusterAction}, b.Operation):
		reasons = append(reasons, b.Operation.String()+" on the cluster makes the user an administrator.")
	case !slices.ContainsFunc(rows, func(row *uses.Row) bool { return !mayBeForDetails(row) }):
		reasons = append(reasons, "Only Sluice's own tools asked for this. They also ask for details that they can do without.")
	}

	reasons = append(reasons, s.reviewFuture(b)...)
	if slices.ContainsFunc(rows, func(row *uses.Row) bool { return !s.current.decide(row).Allowed }) {
		reasons = append(reasons, "The present ACLs deny this. Was it revoked on purpose?")
	}
	if s.hostLimited[b.Principal] {
		reasons = append(reasons, "This applies to every host, but the user has ACLs for single hosts.")
	}
	return reasons
}

// reviewFuture says where a grant is for work that its user has not done yet, and where it may be too little for such work.
func (s *suggester) reviewFuture(b acl.Binding) (reasons []string) {
	rows := s.needs[b]
	readsTopic := b.Type == acl.TypeTopic && b.Operation == acl.Read
	switch {
	case slices.ContainsFunc(rows, func(row *uses.Row) bool { return s.forecasts[row] == mirrorReason }):
		reasons = append(reasons, mirrorReason)
	case readsTopic && slices.ContainsFunc(rows, func(row *uses.Row) bool { return s.forecasts[row] == peerReason }):
		reasons = append(reasons, peerReason)
	case readsTopic && !slices.ContainsFunc(rows, (*uses.Row).Records):
		reasons = append(reasons, spareReason)
	}

	if readsTopic && s.listers[b.Principal] && b.Name != acl.Wildcard {
		reasons = append(reasons, "The user also lists all topics. If it reads by a pattern, grant Read on a prefix, or it misses new topics without an error.")
	}
	if users := s.members.users[b.Name]; b.Type == acl.TypeGroup && b.Operation == acl.Read && len(users) > 1 {
		var others []string
		for user := range users {
			if user != b.Principal {
				others = append(others, fmt.Sprintf("%.200q", user))
			}
		}
		slices.Sort(others)
		reasons = append(reasons, "The user shares this group with "+wording.SomeOf(others)+". To take over their work, it needs their ACLs.")
	}
	return reasons
}

func isOwnTool(row *uses.Row) bool {
	return row.Software == uses.OwnSoftware || row.ClientID == uses.HTTPClientID || row.OnlyLooks()
}

// mayBeForDetails reports whether the command line, the console or the HTTP API may have asked without the user's naming
// the resource, as for the settings of all topics in a listing. A broker cannot tell such a request from a necessary one.
func mayBeForDetails(row *uses.Row) bool {
	forSchemas := row.ClientID == uses.HTTPClientID && row.Resource.Type == acl.TypeTopic // The registry needs Describe.
	return isOwnTool(row) && (row.Operation == acl.DescribeConfigs || (row.Operation == acl.Describe && !forSchemas))
}

// othersUnder lists the names under a prefix that the history or an Allow connects with another principal.
func (s *suggester) othersUnder(b acl.Binding) []string {
	found := make(map[string]bool)
	add := func(name, principal string) {
		if principal != b.Principal {
			found[fmt.Sprintf("%.200q (%.200q)", name, cmp.Or(principal, "several users"))] = true
		}
	}
	for _, row := range s.under(b.Type, b.Name) {
		if !row.Denied {
			add(row.Resource.Name, row.Principal.String())
		}
	}
	for _, other := range s.allows {
		if other.Type == b.Type && strings.HasPrefix(other.Name, b.Name) {
			add(other.Name, other.Principal)
		}
	}
	return slices.Sorted(maps.Keys(found))
}
