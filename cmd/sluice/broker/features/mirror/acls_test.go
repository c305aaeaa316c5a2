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

func TestUnlistedNamesKeepOnlyWhatAWideAllowCovers(t *testing.T) {
	type binding = acl.Binding
	for name, c := range map[string]struct {
		change func(wide, copied *binding)
		kept   bool
	}{
		"a narrowed copy":   {change: func(_, _ *binding) {}, kept: true},
		"all names":         {change: func(w, _ *binding) { w.Name, w.Pattern = "*", acl.Literal }, kept: true},
		"all users":         {change: func(w, _ *binding) { w.Principal = "User:*" }, kept: true},
		"all hosts":         {change: func(w, _ *binding) { w.Host = "*" }, kept: true},
		"all operations":    {change: func(w, _ *binding) { w.Operation = acl.All }, kept: true},
		"another name":      {change: func(_, b *binding) { b.Name = "billing" }},
		"another type":      {change: func(_, b *binding) { b.Type = acl.TypeTransactionalID }},
		"another user":      {change: func(_, b *binding) { b.Principal = "User:b" }},
		"another host":      {change: func(_, b *binding) { b.Host = "*" }},
		"another operation": {change: func(_, b *binding) { b.Operation = acl.All }},
		"a Deny":            {change: func(_, b *binding) { b.Permission = acl.Deny }},
		"a copied prefix":   {change: func(_, b *binding) { b.Pattern = acl.Prefixed }},
	} {
		wide := binding{
			Type: acl.TypeGroup, Name: "team.", Pattern: acl.Prefixed,
			Principal: "User:a", Host: "10.0.0.1", Operation: acl.Read, Permission: acl.Allow,
		}
		copied := wide
		copied.Name, copied.Pattern = "team.a", acl.Literal
		c.change(&wide, &copied)

		if got := (unlistedNames{allows: []binding{wide}}).mayNeed(copied); got != c.kept {
			t.Errorf("%s: kept is %t, want %t", name, got, c.kept)
		}
	}
}
