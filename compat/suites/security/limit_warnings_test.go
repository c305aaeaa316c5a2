package security

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A user fills a limit step by step. The warning must come before the rejection, and give names only to those who may see them.
func TestLimitWarningsPrecedeRejections(t *testing.T) {
	for name, c := range map[string]struct{ setting, step, warning string }{
		"partition": {"sluice.partition.max.producers=12", "produce payroll -k %d", "producer ids of a partition"},
		"producers": {"sluice.user.max.bytes=2000", "produce payroll -k %d", "a user's producer ids"},
		"topics":    {"sluice.user.max.bytes=100000", "topic create payroll%d -p 1", "a user's topics"},
		"settings":  {"sluice.user.max.bytes=3000", "config set group g%d share.delivery.count.limit=3", "a user's group settings"},
		"groups":    {"sluice.user.max.bytes=5000", "group seek g%d --topic payroll --to 0", "a user's state"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				issuer := site.NewIssuer(t)
				web := cluster.FreeAddress(t)
				own := []string{c.setting, "sluice.http.monitoring.listeners=" + web, "offsets.topic.num.partitions=1"}
				s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer), own)...)
				admin := s.As(issuer, "admin")
				admin.Sluice("topic create payroll -p 1")
				admin.Sluice("acl create --principal User:alice --topic * --group * --operation all")
				admin.Sluice("acl create --principal User:ops --cluster --operation describe")
				admin.Sluice("acl create --principal User:reader --topic payroll --operation describe")

				for n := 0; !strings.Contains(admin.Expect(0, "", "cluster health"), "of the limit"); n++ {
					s.As(issuer, "alice").Sluice(fmt.Sprintf(c.step, n), "record")
					time.Sleep(11 * time.Second)
				}
				admin.Expect(0, c.warning+".*User:alice", "cluster health")

				hides := func(caller, text string, names ...string) {
					for line := range strings.Lines(text) {
						named := slices.ContainsFunc(names, func(name string) bool { return strings.Contains(line, name) })
						if named && strings.Contains(line, "limit") {
							t.Errorf("%s sees: %s", caller, line)
						}
					}
				}
				hides("ops", s.As(issuer, "ops").Expect(0, "limit", "cluster health"), "payroll")
				hides("reader", s.As(issuer, "reader").Expect(0, "", "cluster health"), "alice")
				for _, path := range []string{"/readyz?verbose", "/metrics"} {
					s.Responds(web, path, http.StatusOK, "limit_near")
					text, err := site.Get(web, path)
					s.Must(err)
					hides(path, text, "alice", "payroll")
				}
			})
		})
	}
}
