package grants

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
)

// Change adds and removes ACLs or blocks.
type Change struct{ Added, Removed []acl.Binding }

// Effect is what a change does to the clients of a history.
type Effect struct {
	// Denied has the successful requests that the rules allow before the change, but not after it.
	Denied []uses.Row
	// Possible has the requests that it may deny: those whose rows have lost what decides, and those that are still to come.
	Possible []uses.Row
	// Details has the denied requests for details that a command can omit.
	Details []uses.Row
	// Listers has the readers that list all topics, and that no longer see a topic with a new name.
	Listers []uses.Row
}

// Judge returns the effect of a change.
func Judge(rows []uses.Row, before Rules, change Change) Effect {
	after := before.With(change.Added, change.Removed)
	ends := func(row *uses.Row) bool { return !after.decide(row).Allowed && before.decide(row).Allowed }

	var e Effect
	for i := range rows {
		row := &rows[i]
		switch {
		case row.Denied || row.Operation == 0:
		case row.IsDetail():
			if ends(row) {
				e.Details = append(e.Details, *row)
			}
		case ends(row):
			e.Denied = append(e.Denied, *row)
		case hasLostDetails(row) && change.mayDeny(row, after):
			e.Possible = append(e.Possible, *row)
		}
	}

	for _, f := range forecast(rows, before) {
		if ends(&f.Row) {
			e.Possible = append(e.Possible, f.Row)
		}
	}
	for _, row := range listingReaders(rows) {
		row.Access = uses.Access{Operation: acl.Describe, Resource: acl.Topic(""), Unnamed: true}
		if ends(&row) {
			e.Listers = append(e.Listers, row)
		}
	}
	return e
}

func hasLostDetails(row *uses.Row) bool {
	return row.Unnamed || row.Principal.IsZero() || (row.Merged && !row.Host.IsValid())
}

// mayDeny reports whether the change could deny one of the requests that a row without all details stands for.
func (c Change) mayDeny(row *uses.Row, after Rules) bool {
	d := after.decide(row)
	if d.Reason == acl.SuperUser {
		return false
	}

	// A lost name may have ACLs, although a name without any is open to all.
	isOpenByDefault := d.Allowed && d.Reason == acl.NoACL && row.Unnamed
	staysAllowed := d.Allowed && !isOpenByDefault
	takesAway := func(b acl.Binding) bool { return !staysAllowed && b.Permission == acl.Allow && mayMatch(b, row) }
	forbids := func(b acl.Binding) bool {
		closes := isOpenByDefault && mayCover(b, row)
		return closes || (b.Permission != acl.Allow && mayMatch(b, row))
	}
	return slices.ContainsFunc(c.Removed, takesAway) || slices.ContainsFunc(c.Added, forbids)
}

// mayMatch reports whether an ACL or a block could apply to one of the requests of a row. It ignores the host.
func mayMatch(b acl.Binding, row *uses.Row) bool {
	user := row.Principal
	isUser := user.IsZero() || b.Principal == acl.Everyone || user.ListedIn([]string{b.Principal})
	hasOtherNames := b.Permission != acl.Allow && user.Aliases() != ""
	if !isUser && !hasOtherNames {
		return false
	}

	covers := func(op acl.Operation) bool {
		return b.Operation == acl.All || b.Operation == op || b.Operation.Implies(op)
	}
	switch {
	case b.Permission == acl.Block:
		return true
	case b.Type == acl.TypeCluster && row.OrCluster != 0:
		return covers(row.OrCluster)
	}
	return covers(row.Operation) && mayCover(b, row)
}

// mayCover reports whether the pattern of an ACL could match one of the resources of a row.
func mayCover(b acl.Binding, row *uses.Row) bool {
	name := row.Resource.Name
	switch {
	case b.Type != row.Resource.Type:
		return false
	case row.Unnamed && strings.HasPrefix(b.Name, name):
		return true
	case b.Pattern == acl.Prefixed:
		return strings.HasPrefix(name, b.Name)
	}
	return b.Name == name || b.Name == acl.Wildcard
}
