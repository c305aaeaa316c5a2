package access

import (
	"cmp"
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/acl"
)

// aclsPerRequest is the most that Sluice and Kafka create or delete at once.
const aclsPerRequest = 10_000

// inSafeOrder splits ACLs into requests: the caller's own Allows, then all Denies, then the rest. So a creation that is
// interrupted neither locks the caller out nor opens anything. A deletion takes the requests backwards.
func inSafeOrder(ctx context.Context, c *ops.Client, bindings []acl.Binding) [][]acl.Binding {
	if len(bindings) <= aclsPerRequest {
		return [][]acl.Binding{bindings}
	}

	return slices.Collect(slices.Chunk(sortedForCreation(bindings, callerNames(ctx, c)), aclsPerRequest))
}

// SortedForDeletion orders ACLs for a caller that deletes them in parts of its own.
func SortedForDeletion(ctx context.Context, c *ops.Client, bindings []acl.Binding) []acl.Binding {
	sorted := sortedForCreation(bindings, callerNames(ctx, c))
	slices.Reverse(sorted)
	return sorted
}

// callerNames returns the client's principal, and those of its groups.
func callerNames(ctx context.Context, c *ops.Client) []string {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	caller, _ := Explain(ctx, c, "", "", acl.Alter, acl.Cluster()) // Kafka does not name the caller, so the Denies come first.
	own := []string{caller.Principal}
	for _, name := range caller.Groups.Names() {
		own = append(own, acl.GroupPrefix+name)
	}
	return own
}

func sortedForCreation(bindings []acl.Binding, own []string) []acl.Binding {
	rank := func(b acl.Binding) int {
		switch {
		case b.Permission != acl.Allow:
			return 1
		case slices.Contains(own, b.Principal):
			return 0
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(bindings), func(a, b acl.Binding) int { return cmp.Compare(rank(a), rank(b)) })
}
