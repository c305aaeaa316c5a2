package registry

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestLimitOfUser(t *testing.T) {
	acls := new(acl.Set).With(acl.Binding{
		Type: acl.TypeTopic, Name: "*", Pattern: acl.Literal, Principal: "User:*", Host: "*", Operation: acl.Write, Permission: acl.Allow,
	})
	limited := func(o *Options) {
		o.UserLimit = 3000
		o.Authorizer = authz.New(config.Authorization{Enabled: true, SuperUsers: []string{"User:admin"}}, func() *acl.Set { return acls }, nil)
	}
	register := func(subject, want string) step {
		return step{"POST /subjects/" + subject + "-value/versions", schema(record(strings.Repeat(subject, 900), strings.Repeat("f", 900))), want}
	}
	b := newController(t, feature.Level7).broker(t, limited)
	b.as("alice").run(register("a", "200"), register("b", failure(42209, "user.max.bytes")), step{"DELETE /sluice/hidden?minId=1", "", "403"})
	b.as("bob").run(register("b", "200"))
	b.run(
		register("c", "200"), register("d", "200"),
		step{"GET /sluice/usage", "", `200 [{"user":"User:alice","bytes":…,"subjects":["a-value"]},{"user":"User:bob"`},
		step{"DELETE /subjects/a-value", "", "200"}, step{"DELETE /subjects/a-value?permanent=true", "", "200"},
		step{"DELETE /sluice/hidden", "", "400"}, step{"DELETE /sluice/hidden?user=User:alice", "", `200 {"bytesAfter":`},
		step{"GET /sluice/usage", "", `200 [{"user":"User:bob"`},
	)

	b = newController(t, feature.Level6).broker(t, limited)
	b.as("alice").run(register("a", "200"), register("b", "200"))
	b.run(step{"DELETE /sluice/hidden?minId=1", "", failure(42205)})
}
