package security

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// scramCluster has only SCRAM logins. Its first users come from a file: the super users admin and spare, and app.
type scramCluster struct {
	*site.Site
	file, appPassword string
}

func startScramCluster(t *testing.T, brokers int) scramCluster {
	c := scramCluster{appPassword: tlsFile(t, "\ufefffirst\r\n")}
	admins := tlsFile(t, loginPassword)
	c.file = tlsFile(t, fmt.Sprintf("users:\n- {name: admin, password_file: %[1]s}\n- {name: spare, password_file: %[1]s}\n"+
		"- {name: app, password_file: %s}", admins, c.appPassword))

	s := site.New(t, brokers, cluster.Options{Overrides: []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:spare",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
		"sluice.peer.secret.file=" + tlsFile(t, "the secret of the peers"), "sluice.apply.file=" + c.file,
	}})
	s.Start()
	c.Site = s.With("--user", "admin", "--password-file", admins)
	return c
}

func (c scramCluster) client(user, password string) *kgo.Client {
	return c.Connect(kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()), kgo.RequestRetries(0))
}

func (c scramCluster) output() (all string) {
	for _, b := range c.Brokers {
		all += b.Output()
	}
	return all
}

func TestDeclaredUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startScramCluster(t, 3)
		session := c.client("app", "first")
		c.Must(session.Ping(t.Context()))
		c.Expect(0, "no changes", "apply -f "+c.file)

		c.Must(os.WriteFile(c.appPassword, []byte("second\n"), 0o600))
		c.Stop()
		c.Start()
		c.Must(session.Ping(t.Context()))

		out := c.Expect(0, `update +user +app +password`, "apply -f "+c.file) + c.Sluice("export")
		c.Expect(0, "no changes", "apply -f "+c.file)
		c.Must(session.Ping(t.Context())) // It cannot log in again.
		c.Eventually(func() error { return c.client("app", "second").Ping(t.Context()) })
		if strings.Contains(out+c.output(), "second\"") || strings.Contains(out, "second") {
			t.Errorf("the password is shown:\n%s", out)
		}
		c.Expect(0, `(?m)^\[\]`, "cluster clients login -o json")

		asApp := c.With("--user", "app", "--password-file", c.appPassword)
		asApp.Expect(5, "the Alter permission on the cluster is missing", "apply --dry-run -f "+c.file)
		c.Expect(2, "line 1: a password does not belong in this file", "apply -f "+tlsFile(t, "users: [{name: a, password: secret}]"))
		c.Expect(2, "unset or empty", "apply -f "+tlsFile(t, "users: [{name: a, password_env: NO_SUCH_VARIABLE}]"))

		c.Sluice("user delete app --yes")
		c.Stop()
		c.Start()
		c.Expect(0, `^admin\nspare\n$`, "user list -o name")
		c.Expect(0, `create +user +app`, "apply -f "+c.file)
	})
}

// TestOperatorsOfUsers sends the requests of Strimzi's User Operator, which knows only SCRAM-SHA-512, and of Terraform's provider.
func TestOperatorsOfUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startScramCluster(t, 1)
		admin := kadm.NewClient(c.client("admin", loginPassword))
		set := func(user string, mechanism kadm.ScramMechanism) {
			t.Helper()
			result, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: "new"}})
			c.Must(err)
			c.Must(result.Error())
		}

		set("app", kadm.ScramSha512)
		if c.client("app", "first").Ping(t.Context()) == nil {
			t.Error("the replaced password works through the other mechanism")
		}

		set("app", kadm.ScramSha256)
		set("app", kadm.ScramSha512)
		c.Must(c.client("app", "new").Ping(t.Context()))
		c.Sluice("user create made", "password")

		var all []kadm.DeleteSCRAM
		for _, user := range []string{"app", "made", "spare", "admin"} {
			all = append(all, kadm.DeleteSCRAM{User: user, Mechanism: kadm.ScramSha512})
		}
		result, err := admin.AlterUserSCRAMs(t.Context(), all, nil)
		if c.Must(err); result["admin"].Err != kerr.PolicyViolation || result["spare"].Err != nil { //nolint:errorlint // kadm returns the code itself.
			t.Errorf("got %+v", result)
		}
		c.Expect(0, `^admin\napp\n$`, "user list -o name")
		c.Expect(5, "last super user", "user delete admin --yes")
		c.Sluice("user password admin", loginPassword)
	})
}

func TestDeclaredUsersWaitForASuperUser(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		password := tlsFile(t, loginPassword)
		o := cluster.Options{Dir: t.TempDir(), Overrides: []string{
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"sluice.apply.file=" + tlsFile(t, "users: [{name: app, password_file: "+password+"}]"),
		}}
		first := cluster.Start(t, o)
		site.AwaitOutput(t, first, "none of the first users is a super user")
		site.Must(t, first.Stop())

		o.Args = []string{"--add-scram", "SCRAM-SHA-256=[name=admin,password=" + loginPassword + "]"}
		admin := site.Of(t, cluster.Start(t, o)).With("--user", "admin", "--password-file", password)
		admin.Expect(0, `^admin\napp\n$`, "user list -o name")
	})
}
