package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/quota"
)

var placeholder = regexp.MustCompile(`\$[{(]|\{\{|^\$[A-Z_]+$`)

// doubtName explains a valid name that is probably not meant literally, or returns "".
func doubtName(what, name string) string {
	switch {
	case placeholder.MatchString(name):
		return fmt.Sprintf("%s %.300q is used literally, because variables are not expanded", what, name)
	case name != strings.TrimSpace(name):
		return fmt.Sprintf("%s %.300q includes the white space; did you mean %.300q?", what, name, strings.TrimSpace(name))
	}
	return ""
}

// DoubtACL explains why a valid ACL probably applies to no client, or returns "".
func DoubtACL(b acl.Binding) string {
	_, user, _ := strings.Cut(b.Principal, ":")
	if isGroup := strings.HasPrefix(b.Principal, acl.GroupPrefix); isGroup && strings.HasSuffix(user, acl.Wildcard) {
		return fmt.Sprintf("group %.300q is used literally, because groups have no wildcard", user)
	} else if isGroup {
		return cmp.Or(doubtName("group", user), doubtName("resource", b.Name))
	}
	if user != acl.Wildcard && strings.HasSuffix(user, acl.Wildcard) && !strings.Contains(user, "=") {
		return fmt.Sprintf("user %.300q is used literally, because only '*' alone is a wildcard", user)
	}
	return cmp.Or(doubtName("user", user), doubtName("resource", b.Name))
}

var errClosedByDefault = errors.New("a resource without ACLs is closed already")

// wouldClose describes each resource that is open only by allow.everyone.if.no.acl.found, and that new ACLs close to other
// users. After an error, the list may be incomplete.
func wouldClose(ctx context.Context, c *ops.Client, bindings []acl.Binding) (lines []string, err error) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	seen := make(map[acl.Resource]bool)
	var closing []acl.Binding
	for _, b := range bindings {
		r := sampleOf(b)
		allowsAll := b.Principal == acl.Everyone && b.Host == acl.Wildcard && b.Permission == acl.Allow && b.Operation == acl.All
		if seen[r] || b.Permission == acl.Block || allowsAll {
			continue
		}
		seen[r] = true
		closing = append(closing, b)
	}

	open, err := roundtrip.Map(ctx, closing, func(ctx context.Context, b acl.Binding) (bool, error) { // An error ends the list.
		operations := b.Type.Operations()
		x, err := Explain(ctx, c, acl.Everyone, "", operations[len(operations)-1], sampleOf(b))
		if err != nil {
			return false, err
		}
		if x.Reason == acl.NoACL && !x.Allowed {
			return false, errClosedByDefault
		}
		return x.Reason == acl.NoACL, nil
	})
	for i, b := range closing[:len(open)] {
		if open[i] {
			lines = append(lines, fmt.Sprintf("%s %s %.300q gets its first ACL, so allow.everyone.if.no.acl.found stops applying to it and "+
				"other users need an Allow; to cut off one user, block that user instead", b.Pattern, b.Type, b.Name))
		}
	}
	if errors.Is(err, errClosedByDefault) {
		return lines, nil
	}
	return lines, err
}

// sampleOf returns a resource of an ACL's pattern that no narrower pattern matches.
func sampleOf(b acl.Binding) acl.Resource {
	if b.Pattern == acl.Prefixed && b.Type != acl.TypeCluster {
		return acl.Resource{Type: b.Type, Name: b.Name + "\x00"}
	}
	return acl.Resource{Type: b.Type, Name: b.Name}
}

// DoubtQuota explains why a valid quota probably applies to no client, or returns "".
func DoubtQuota(e quota.Entity) string {
	doubt := func(what, name string) string {
		if name == acl.Wildcard || strings.EqualFold(name, "default") {
			return fmt.Sprintf("the quota applies only to a %s named %q; for every %[1]s, write <default>", what, name)
		}
		return doubtName(what, name)
	}
	return cmp.Or(doubt("user", e.User.Text), doubt("client id", e.ClientID.Text))
}
