package combination

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// aclSettings enable the authorizer. The operator and the clients are anonymous super users.
func aclSettings(t testing.TB) []string {
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
	return []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"sluice.peer.secret.file=" + secret, "sluice.http.allow.anonymous=true",
	}
}

// admitMember gives brokers that have not started a listener for OAuth tokens. It returns the site of a user whose
// permissions all come from the group "data".
func admitMember(s *site.Site) *site.Site {
	issuer := site.NewIssuer(s.T)
	var addresses []string
	for _, b := range s.Brokers {
		address := cluster.FreeAddress(s.T)
		addresses = append(addresses, address)
		for _, setting := range append(issuer.Settings(), "listeners=PLAINTEXT://"+b.Address()+",TOKEN://"+address,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TOKEN:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=OAUTHBEARER", "sluice.oauthbearer.groups.claim=groups") {
			b.Override(setting)
		}
	}
	member := s.As(issuer, "dana", "data", "staff")
	member.Bootstrap = strings.Join(addresses, ",")
	return member
}

// grantMember allows the group everything, blocks another of its members, and waits until each broker enforces that.
func grantMember(operator, member *site.Site) {
	operator.Sluice("user block mallory")
	operator.Sluice("acl create --principal Group:data --operation all --topic * --group * --transactional-id * --cluster")
	for _, address := range member.Seeds() {
		one := *member
		one.Bootstrap = address
		one.Await("allowed", "acl explain --topic t --group g --transactional-id x --cluster --operation describe")
	}
}

// requireMembersViews checks that every view still runs as the member and the block holds, after mirrors and restores.
func (w *world) requireMembersViews() {
	w.Expect(5, "Block", "acl explain --principal mallory --member-of data --operation read --topic t")
	for _, t := range w.topics {
		if t.view != nil {
			w.Expect(0, `User:dana in groups data, staff +running`, "acl authors --topic "+t.viewName())
		}
	}
}
