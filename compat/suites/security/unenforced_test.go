package security

import (
	"net/http"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	withAuthorizer  = config.AuthorizerKey + "=" + config.StandardAuthorizer
	emptyAuthorizer = config.AuthorizerKey + "="
	protectPayroll  = "acl create --principal alice --operation read --topic payroll"
)

func TestStoredACLsNeedAChoice(t *testing.T) {
	for name, line := range map[string]string{"ACL": protectPayroll, "block": "user block mallory --yes"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := site.Start(t, 1, withAuthorizer, "super.users=User:ANONYMOUS")
				s.Sluice("topic create payroll")
				s.Produce("payroll", 0, 10)
				s.Sluice(line)

				broker := s.Brokers[0]
				broker.OverrideIf(false, withAuthorizer)
				if err := broker.TryRestart(); err == nil {
					t.Fatal("the broker has started without the setting")
				}
				site.AwaitOutput(t, broker, withAuthorizer)

				broker.Override(emptyAuthorizer)
				s.Start()
				s.Holds("payroll", 0, 10)
			})
		})
	}
}

func TestLintSeesStoredACLs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, withAuthorizer, "super.users=User:ANONYMOUS", secretFile(t, "only"))
		lint := "config lint --data " + s.Brokers[0].DataDir()
		s.Sluice(protectPayroll)
		s.Sluice(lint) // The other nodes have an authorizer, so this one would start.

		for _, b := range s.Brokers {
			b.Override(emptyAuthorizer)
		}
		s.Start()
		s.Healthy()
		s.Expect(1, config.StandardAuthorizer, lint)
		s.Sluice(lint + " --override " + emptyAuthorizer)
	})
}

func TestHealthNoticesThatTheSettingWasRemoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 1, cluster.Options{})
		b := s.Brokers[0]
		file := "listeners=PLAINTEXT://" + b.Address() + "\nlog.dirs=" + b.DataDir() + "\nsuper.users=User:ANONYMOUS\n"
		b.UseFile(file + withAuthorizer)
		s.Start()
		s.Sluice(protectPayroll)

		b.UseFile(file)
		cleared := s.Problem("restart_would_fail")
		b.UseFile(file + emptyAuthorizer)
		cleared()
	})
}

func TestRestoreOfACLsNeedsAChoice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bucket := site.NewStore(t).Settings()
		old := site.Start(t, 1, append([]string{withAuthorizer, "super.users=User:ANONYMOUS"}, bucket...)...)
		old.Sluice("topic create payroll")
		old.Sluice(protectPayroll)
		old.Await("1 ACL", "cluster restore --dry-run")
		old.Stop()

		s := site.Start(t, 1, bucket...)
		s.Expect(5, config.StandardAuthorizer, "cluster restore --yes")
		s.Brokers[0].Override(emptyAuthorizer)
		s.Start()
		s.Sluice("cluster restore --yes")
	})
}

// TestBrokerWithoutTheSettingServesNoRecords stops a rolling restart that turns the authorizer on before its last broker.
func TestBrokerWithoutTheSettingServesNoRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, secretFile(t, "only"))
		s.Sluice("topic create payroll")
		s.Produce("payroll", 0, 10)

		turnOn := func(b *cluster.Broker) {
			b.Override(withAuthorizer)
			b.Override("super.users=User:admin")
			b.Override("allow.everyone.if.no.acl.found=true")
			b.Restart()
		}
		turnOn(s.Brokers[0])
		turnOn(s.Brokers[1])
		last := s.Brokers[2]
		responds := func() bool {
			_, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), site.Of(t, last).Connect().SeedBrokers()[0])
			return err == nil
		}
		if !responds() {
			t.Fatal("the last broker rejects clients although there is no ACL")
		}

		s.Eventually(func() error { return site.Of(t, s.Brokers[0]).Try(protectPayroll).Err() })
		closed := func() {
			t.Helper()
			s.Responds(last.HTTP(), "/api/v1/topics/payroll/partitions/0/records/0", http.StatusServiceUnavailable, config.AuthorizerKey)
			if responds() {
				t.Fatal("the last broker serves anonymous clients")
			}
			s.Responds(last.HTTP(), "/readyz", http.StatusServiceUnavailable, "[-] authorizer")
		}
		closed()

		last.Kill()
		last.Restart()
		closed()

		last.Kill()
		s.Must(os.RemoveAll(last.DataDir()))
		last.Restart()
		closed()

		turnOn(last)
		s.Poll("the last broker to serve clients", responds)
	})
}

// TestControllerWithoutTheSettingKeepsTheClusterUp has an authorizer only on the brokers.
func TestControllerWithoutTheSettingKeepsTheClusterUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{ReadyWithin: site.Patience, Overrides: []string{secretFile(t, "only")}})
		brokers[0].Override(withAuthorizer)
		brokers[0].Override("super.users=User:admin")
		brokers[0].Override("allow.everyone.if.no.acl.found=true")
		cluster.StartAll(t, append(controllers, brokers...))

		s := site.Of(t, brokers...)
		s.Sluice(protectPayroll)
		s.Must(controllers[0].Stop())
		s.Must(controllers[0].Launch())

		s.Sluice("topic create orders")
		s.Produce("orders", 0, 10)
		s.Holds("orders", 0, 10)
		s.Responds(controllers[0].HTTP(), "/readyz", http.StatusOK, "")
	})
}
