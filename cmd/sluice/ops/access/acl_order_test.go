package access

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/acl"
)

func TestOwnAllowsPrecedeDeniesAndThoseTheRest(t *testing.T) {
	want := []acl.Binding{
		{Principal: "User:me", Permission: acl.Allow},
		{Principal: "User:me", Permission: acl.Deny},
		{Principal: "User:other", Permission: acl.Block},
		{Principal: acl.Everyone, Permission: acl.Allow},
	}
	if got := sortedForCreation([]acl.Binding{want[3], want[1], want[2], want[0]}, []string{"User:me"}); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
