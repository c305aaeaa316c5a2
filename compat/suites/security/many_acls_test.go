package security

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestMoreACLsThanOneRequestTakes begins on an open cluster, which the first ACL on it closes to everyone else.
func TestMoreACLsThanOneRequestTakes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		file := "acls:\n- {principal: other, cluster: true, operations: Describe}\n"
		for n := range 2001 {
			file += fmt.Sprintf("- {principal: other, topic: t%d, operations: [Read, Write, Create, Delete, Alter]}\n", n)
		}
		file += "- {principal: ANONYMOUS, cluster: true, operations: All}\n"

		s.Expect(0, "applied 10,?007 changes", "apply -f "+tlsFile(t, file))
		s.Sluice("acl delete --host * --yes") // The caller's own ACL must go last.
		if left := s.Sluice("acl list"); strings.Contains(left, "User:") {
			t.Errorf("ACLs remain: %.300s", left)
		}
	})
}
