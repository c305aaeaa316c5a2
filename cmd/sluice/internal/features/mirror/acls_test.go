package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
)

func TestCopiedAllowsNameOneResource(t *testing.T) {
	binding := func(t acl.ResourceType, name string, pattern acl.Pattern, permission acl.Permission) acl.Binding {
		return acl.Binding{Type: t, Name: name, Pattern: pattern, Principal: "User:a", Host: "*", Operation: acl.Read, Permission: permission}
	}
	names := map[acl.ResourceType][]string{acl.TypeTopic: {"orders", "stock"}, acl.TypeGroup: {"*", "", "app"}}
	for _, c := range []struct {
		source acl.Binding
		wide   bool
		want   string
	}{
		{binding(acl.TypeTopic, "*", acl.Literal, acl.Allow), false, "Literal orders, Literal stock"},
		{binding(acl.TypeTopic, "o", acl.Prefixed, acl.Allow), false, "Literal orders"},
		{binding(acl.TypeTopic, "o", acl.Prefixed, acl.Allow), true, "Prefixed o"},
		{binding(acl.TypeTopic, "o", acl.Prefixed, acl.Deny), false, "Prefixed o"},
		{binding(acl.TypeTopic, "*", acl.Prefixed, acl.Allow), false, ""},
		{binding(acl.TypeTopic, "local", acl.Literal, acl.Allow), true, ""},
		{binding(acl.TypeGroup, "*", acl.Literal, acl.Allow), false, "Literal app"},
		{binding(acl.TypeGroup, "idle", acl.Literal, acl.Allow), false, "Literal idle"},
		{binding(acl.TypeTransactionalID, "tx-", acl.Prefixed, acl.Allow), false, ""},
		{binding(acl.TypeCluster, "kafka-cluster", acl.Literal, acl.Allow), true, ""},
	} {
		local, _, err := aclScope{names, c.wide}.translate([]acl.Binding{c.source})
		var got []string
		for _, b := range local {
			got = append(got, fmt.Sprint(b.Pattern, " ", b.Name))
		}
		if slices.Sort(got); err != nil || strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, %v, want %q", c.source, got, err, c.want)
		}
	}

	for n := range maxACLs {
		names[acl.TypeTopic] = append(names[acl.TypeTopic], fmt.Sprint(n))
	}
	_, _, err := aclScope{names: names}.translate([]acl.Binding{binding(acl.TypeTopic, "*", acl.Literal, acl.Allow)})
	if err == nil || !strings.Contains(err.Error(), config.MirrorWideACLsKey) {
		t.Errorf("above the limit: %v", err)
	}
}
