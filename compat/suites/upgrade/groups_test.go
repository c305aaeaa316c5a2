//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestGroupsOfUsersNeedLevel7 also restarts after a member has become an author.
func TestGroupsOfUsersNeedLevel7(t *testing.T) {
	t.Parallel()
	issuer, previous, current := site.NewIssuer(t), release(t, 3), cluster.Binary(t)
	s := site.New(t, 1, cluster.Options{Binary: previous, Overrides: append(issuer.Settings(), "sluice.http.listeners=",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER", "sluice.oauthbearer.groups.claim=groups",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;Group:sre",
		"delegation.token.secret.key=members")})
	run := func(binary string) {
		s.Brokers[0].SetBinary(binary)
		s.Start()
	}
	admin, member, sre := s.As(issuer, "admin", "staff"), s.As(issuer, "mia", "staff"), s.As(issuer, "sam", "sre")
	run(previous)
	run(current)
	admin.Sluice("topic create t -p 1")
	admin.Sluice("topic create v -c view.source=t -c view.filter=key='k'")
	admin.Sluice("acl create --principal Group:staff --topic t --operation read")
	run(current)
	cleared := admin.Problem("groups_unused")
	member.Expect(5, "", "consume -e t")
	sre.Expect(5, "", "consume -e t")
	admin.Expect(0, `User:admin +running`, "acl authors")
	if r := admin.Try("acl explain --topic t --member-of staff"); r.Status == 0 {
		t.Errorf("explain uses groups below level 7: %s", r.Stdout)
	}
	session := s.Connect(kgo.SASL(oauth.Auth{Token: issuer.Token("mia", "staff")}.AsMechanism()))
	token, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(t.Context(), session)
	if s.Must(err); token.ErrorCode != kerr.DelegationTokenRequestNotAllowed.Code {
		t.Errorf("a delegation token, which would have no groups after the upgrade: error code %d", token.ErrorCode)
	}
	admin.Sluice("cluster upgrade")
	cleared()
	member.Sluice("consume -e t")
	sre.Sluice("consume -e t")
}
