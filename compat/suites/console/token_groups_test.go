package console

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestSessionKeepsGroupsOfPastedTokenInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer, address := site.NewIssuer(t), cluster.FreeAddress(t)
		admin := site.Start(t, 1, append(issuer.Settings(), "sluice.http.listeners="+address,
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER", "sluice.oauthbearer.groups.claim=groups",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=Group:sre")...).As(issuer, "sam", "sre")
		admin.Sluice("topic create payroll -p 1")
		admin.Sluice("acl create --principal Group:hr --topic payroll --operation all")
		admin.Sluice("acl create --principal Group:temps --topic payroll --operation all --deny")
		logIn := func(groups ...string) *visitor {
			s := newVisitor(t, "http://"+address)
			s.await("/topics", "OAuth token").follow("OAuth token").submit("token="+issuer.Token("hana", groups...)).want(200, "User:hana")
			return s
		}
		member, temp := logIn("hr"), logIn("hr", "temps") // two sessions of one user
		member.get("/topics/payroll").want(200, "payroll")
		temp.get("/topics/payroll").want(403)
	})
}
