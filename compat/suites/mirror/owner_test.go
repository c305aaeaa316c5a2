package mirror

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestMirrorActsAsItsOwner copies wildcard ACLs next to a local topic, and then revokes and deletes the owner.
func TestMirrorActsAsItsOwner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSecured(t)
		old.Sluice("topic create orders -p 1")
		old.write(old.kafka, "orders", 0, 10)
		old.Sluice("consume orders -g billing -n 1")
		old.grant(allow("copy", kadm.OpRead, kadm.OpDescribeConfigs).Topics("orders").Groups("*"))
		old.grant(allow("copy", kadm.OpDescribe).Clusters())
		old.grant(allow("app", kadm.OpRead).Topics("*").Groups("*"))
		s.grant(allow("copy", kadm.OpAlter).Clusters())
		s.grant(allow("copy", kadm.OpCreate, kadm.OpWrite).Topics("orders"))
		s.Sluice("topic create salaries")
		old.Sluice("consume orders -g payroll -n 1") // The source takes the name of a local group.
		s.grant(allow("clerk", kadm.OpRead).Groups("payroll"))

		siteAt(t, s.secure).Expect(0, "sluice.mirror.wide.acls", "mirror create m --acls --groups=false --topics orders --from "+old.secure+
			" --source-config "+old.properties+" --command-config "+s.properties)
		s.awaitCopy(old.side, "orders")
		const explain = "acl explain --principal app --operation read "
		s.Expect(0, "allowed", explain+"--topic orders --group billing")
		s.Expect(5, "denied", explain+"--topic salaries")
		s.Expect(5, "denied", explain+"--group local")
		s.Expect(5, "denied", explain+"--group payroll")
		s.Await("Group:payroll.* not copied", "mirror status m")
		old.revoke(allow("app", kadm.OpRead).Topics("*"))
		for _, request := range []string{"CreateAcls", "DeleteAcls"} {
			event := regexp.MustCompile(`User:copy.*mirror m.*` + request + `.*Topic:orders.*User:app`)
			s.Eventually(func() error {
				if !event.MatchString(s.Brokers[0].Output()) {
					return fmt.Errorf("no audit event matches %s", event)
				}
				return nil
			})
		}

		s.Expect(0, "this stops mirror m", "acl delete --principal copy --topic orders --operation write --yes")
		s.Eventually(func() error {
			if out, err := s.Command("cluster health").CombinedOutput(); err == nil || !strings.Contains(string(out), "mirror m is stopped") {
				return fmt.Errorf("cluster health reports:\n%s", out)
			}
			return nil
		})
		old.write(old.kafka, "orders", 0, 10)
		s.Await("owner User:copy needs Write", "mirror status m")
		if got := s.Expect(0, "", `consume orders -e -f offset\n`); strings.Count(got, "offset") != 10 {
			t.Errorf("the stopped mirror has copied: %s", got)
		}
		s.grant(allow("copy", kadm.OpWrite).Topics("orders"))
		s.awaitCopy(old.side, "orders")

		s.Expect(0, "this stops mirror m: .* is a deleted user", "user delete copy --yes")
		old.write(old.kafka, "orders", 0, 10)
		s.Await("owner User:copy is a deleted user", "mirror status m")
		s.Sluice("acl take-over --mirror m")
		s.awaitCopy(old.side, "orders")
	})
}
