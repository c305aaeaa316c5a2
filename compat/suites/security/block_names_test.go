package security

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestBlockSaysWhatTheNameMatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startMemberCluster(t, "super.users=User:root;User:admin;Group:sre")
		c.topic("t.a")
		c.changeACLs("create --principal Group:staff --principal carol --operation read --topic t.a")
		dialWithToken(t, c.brokers[2].Address(), c.issuer.Token("connected"))
		c.openSession(c.issuer.Token("browsing", "staff"))

		for name, want := range map[string]string{
			"carol": "matches .*1 ACL", "root": "1 super user", "admin": "1 PLAIN user", "connected": "1 connection", "browsing": "1 console session",
		} {
			if out := c.sre.Expect(0, want, "user block --dry-run "+name); strings.Contains(out, "warning") {
				t.Errorf("%s: %s", name, out)
			}
			c.sre.Expect(0, `warning: no credential.*did you mean "`+name+`"`, "user block --dry-run "+strings.ToUpper(name))
		}
		c.sre.Expect(0, `(?s)warning: no credential[^;]*blocked user \$LEAVER`, "user block $LEAVER")
		c.sre.Expect(0, "warning: no credential", "user block $LEAVER")
	})
}

func TestBlockOfADisplayNameWarns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t, oidcPrefix+"user.claim=preferred_username")
		s.signOn("5f1c", map[string]any{"preferred_username": "carol"})
		s.Sluice("acl create --principal carol --operation read --topic orders")
		s.Expect(0, `warning: "carol" is the display name of another user.*did you mean "5f1c"`, "user block carol")
	})
}

// TestStandbyIsUnhealthyWithoutABlock blocks the owner of the mirror on the source. Later it blocks a super user, while the owner is none.
func TestStandbyIsUnhealthyWithoutABlock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := site.Start(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
		source.Sluice("topic create orders -p 1")
		standby := startSignOn(t, "super.users=User:admin;User:carol;User:root")
		standby.As(standby.issuer, "carol").Sluice("mirror create m --acls --from " + source.Servers())

		source.Sluice("user block carol")
		cleared := standby.Problem("block_not_copied")
		standby.Expect(1, "acl take-over --mirror m", "cluster health")
		standby.Sluice("acl take-over --mirror m")
		cleared()
		standby.Await("^carol\n$", "user list --blocked -o name")

		standby.Sluice("acl create --principal dan --operation all --topic * --group * --cluster")
		standby.As(standby.issuer, "dan").Sluice("acl take-over --mirror m")
		source.Sluice("user block root")
		cleared = standby.Problem("block_not_copied")
		standby.Expect(1, "is a super user", "cluster health")
		standby.Sluice("acl take-over --mirror m")
		cleared()
		standby.Await("^carol\nroot\n$", "user list --blocked -o name")
	})
}
