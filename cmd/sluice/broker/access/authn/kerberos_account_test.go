package authn

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestAccountNamesFollowTheRules(t *testing.T) {
	s := newService(t, kerberosSettings(t, kerberosRulesKey+"=RULE:[1:$1@$0](.*@B.TEST)s/@.*/-partner/,DEFAULT")...)
	for _, c := range []struct {
		client, account string
		name            string
		aliases         acl.Aliases
	}{
		{client: "Chris@A.TEST", name: "User:Chris", aliases: acl.NewAliases("User:chris")},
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

func logInWithPACs(t *testing.T, s *Service, client string, pacs ...[]byte) Step {
	a := kerberostest.NewAttempt(client, serviceKey, time.Now())
	for _, pac := range pacs {
		a.AddPAC(pac)
	}

	exchange := s.Listener("SASL_PLAINTEXT").Mechanisms[0].Start()
	check(t, exchange(t.Context(), a.Token()).Err)
	return exchange(t.Context(), a.Choice(1))
}

func TestRealmNeedsPACsAfterARestart(t *testing.T) {
	dir, settings := t.TempDir(), kerberosSettings(t, kerberosRulesKey+"=RULE:[1:$1]")
	start := func() (*Service, error) {
		s := newService(t, settings...)
		return s, s.KeepPACRealms(vfs.OS(), dir, slog.New(slog.DiscardHandler))
	}

	withLoginName := kerberostest.PAC("bystander", "b@example.test", serviceKey.Value())
	for _, client := range []string{"bystander@A.TEST", "bystander@B.TEST"} {
		s, err := start()
		check(t, err)
		check(t, logInWithPACs(t, s, client).Err)
		check(t, logInWithPACs(t, s, client, withLoginName).Err)
	}

	s, err := start()
	check(t, err)
	for _, client := range []string{"chris@A.TEST", "chris@B.TEST"} {
		if step := logInWithPACs(t, s, client); !errors.Is(step.Err, errNoPAC) {
			t.Errorf("%s without a PAC: got %+v", client, step)
		}
	}

	check(t, os.WriteFile(filepath.Join(dir, pacFileName), []byte("[{"), 0o600))
	if _, err := start(); err == nil {
		t.Error("a corrupt file is ignored")
	}
}

func TestRealmWithLoginNamesNeedsPACs(t *testing.T) {
	s := newService(t, kerberosSettings(t, kerberosRulesKey+"=RULE:[1:$1]")...)
	logIn := func(client string, pacs ...[]byte) Step { return logInWithPACs(t, s, client, pacs...) }
	withoutLogon := kerberostest.PAC("", "", serviceKey.Value())
	withOneName := kerberostest.PAC("christine", "", serviceKey.Value())

	check(t, logIn("christine@A.TEST", withOneName).Err)
	check(t, logIn("chris@A.TEST", withoutLogon).Err)
	early, foreign := logIn("chris@A.TEST"), logIn("chris@B.TEST")
	check(t, errors.Join(early.Err, foreign.Err))

	check(t, logIn("bystander@A.TEST", kerberostest.PAC("bystander", "b@example.test", serviceKey.Value())).Err)
	if !early.Identity.LacksRequiredPAC() || foreign.Identity.LacksRequiredPAC() {
		t.Errorf("the realm's session ends: %v; another realm's: %v", early.Identity.LacksRequiredPAC(), foreign.Identity.LacksRequiredPAC())
	}

	check(t, s.Reload(map[string]string{kerberosRulesKey: "RULE:[1:$1]/L"}))
	for i, step := range []Step{logIn("chris@A.TEST"), logIn("chris@a.test"), logIn("chris@A.TEST", withoutLogon)} {
		if !errors.Is(step.Err, errNoPAC) || step.Identity != nil {
			t.Errorf("login %d: got %+v", i, step)
		}
	}
	check(t, logIn("christine@A.TEST", withOneName).Err)
	check(t, logIn("chris@B.TEST").Err)
}
