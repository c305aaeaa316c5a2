package authn

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/kerberos/kerberostest"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestAccountNamesFollowTheRules(t *testing.T) {
	s := newService(t, kerberosSettings(t, kerberosRulesKey+"=RULE:[1:$1@$0](.*@B.TEST)s/@.*/-partner/,DEFAULT")...)
	for _, c := range []struct {
		client, account string
		name            string
		aliases         acl.Aliases
	}{
		{client: "Chris@A.TEST", name: "User:Chris"},
		{client: "Chris@A.TEST", account: "Christine", name: "User:Chris", aliases: acl.NewAliases("User:chris", "User:christine")},
		{
			client: "Chris@B.TEST", account: "Christine", name: "User:Chris-partner",
			aliases: acl.NewAliases("User:chris-partner", "User:christine-partner"),
		},
	} {
		a := kerberostest.NewAttempt(c.client, serviceKey, time.Now())
		a.AddPAC(kerberostest.PAC(c.account, "", serviceKey.Value()))
		exchange := s.Listener("SASL_PLAINTEXT").Mechanisms[0].Start()
		check(t, exchange(t.Context(), a.Token()).Err)

		want := acl.NewPrincipal(c.name).WithAliases(c.aliases)
		if id := exchange(t.Context(), a.Choice(1)).Identity; id == nil || id.Principal != want {
			t.Errorf("%+v: got %+v", c, id)
		}
	}
}
