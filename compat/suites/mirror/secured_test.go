package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

const sourcePassword = "never-show-this"

// securedSite is a broker with ACLs. Its plain listener is for the super user, and another needs mutual TLS and SCRAM.
type securedSite struct {
	*side
	secure     string
	properties string // for User:copy on the secure listener
}

func startSecured(t *testing.T, overrides ...string) securedSite {
	ca, plain := testcert.NewCA(t), cluster.FreeAddress(t)
	s := securedSite{side: siteAt(t, plain), secure: cluster.FreeAddress(t), properties: filepath.Join(t.TempDir(), "client.properties")}
	stores := func(name string) []string {
		return []string{"ssl.keystore.type=PEM", "ssl.keystore.location=" + ca.Issue(t, name).File, "ssl.truststore.type=PEM", "ssl.truststore.location=" + ca.File}
	}
	listeners := "listeners=PLAINTEXT://" + plain + ",SASL_SSL://" + s.secure
	s.Brokers = append(s.Brokers, cluster.Start(t, cluster.Options{Address: plain, ReadyWithin: site.Patience, Overrides: append(append(stores("broker"), overrides...),
		listeners, "advertised."+listeners, "listener.name.sasl_ssl.ssl.client.auth=required", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"sluice.bootstrap.scram=SCRAM-SHA-256=[name=copy,password="+sourcePassword+"]", "offsets.topic.num.partitions=1",
	)}))
	s.Must(os.WriteFile(s.properties, []byte(strings.Join(append(stores("client"), "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256",
		fmt.Sprintf(`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="copy" password=%q;`, sourcePassword),
	), "\n")), 0o600))
	return s
}

func allow(user string, operations ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + user).AllowHosts("*").Operations(operations...).ResourcePatternType(kadm.ACLPatternLiteral)
}

func (s securedSite) grant(b *kadm.ACLBuilder) {
	_, err := s.CreateACLs(s.T.Context(), b)
	s.Must(err)
}

func (s securedSite) revoke(b *kadm.ACLBuilder) {
	_, err := s.DeleteACLs(s.T.Context(), b)
	s.Must(err)
}

func TestSecuredMirror(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSecured(t)
		old.Sluice("topic create orders -p 1")
		old.write(old.kafka, "orders", 0, 10)
		old.grant(allow("copy", kadm.OpRead, kadm.OpDescribeConfigs).Topics("orders"))
		old.grant(allow("copy", kadm.OpDescribe).Clusters())
		old.grant(allow("app", kadm.OpRead).Topics("orders", "unrelated"))
		s.grant(allow("local", kadm.OpRead).Topics("orders"))

		operator, login := siteAt(t, s.secure), " --command-config "+s.properties
		create := "mirror create m --acls --from " + old.secure + " --source-config " + old.properties + login
		operator.Expect(5, "needs Describe", "mirror list"+login)
		s.grant(allow("copy", kadm.OpDescribe).Clusters())
		operator.Expect(5, "needs Alter", create)
		s.grant(allow("copy", kadm.OpAlter).Clusters())
		operator.Expect(0, "owner User:copy needs Create", create)
		s.Must(os.Remove(old.properties))
		s.grant(allow("copy", kadm.OpCreate, kadm.OpWrite).Topics("orders"))
		s.awaitCopy(old.side, "orders")
		s.Await("User:app", "acl list")

		old.Sluice("topic alter orders -c max.message.bytes=77777")
		old.revoke(allow("app", kadm.OpRead).Topics("orders"))
		s.Await("owner User:copy needs AlterConfigs", "mirror status m")
		s.Eventually(func() error {
			if out := s.Expect(0, "User:local", "acl list"); strings.Contains(out, "User:app") {
				return fmt.Errorf("a revoked or unrelated ACL is here:\n%s", out)
			}
			return nil
		})
		old.revoke(allow("copy", kadm.OpRead).Topics("orders"))
		s.Await("stopped: the source denies access", "mirror status m")
		old.write(old.kafka, "orders", 0, 10)
		old.grant(allow("copy", kadm.OpRead).Topics("orders"))
		s.Brokers[0].Restart()
		s.awaitCopy(old.side, "orders")

		shown := s.Expect(0, "User:copy", "mirror status m -o json") + s.Brokers[0].Output()
		logs, err := filepath.Glob(filepath.Join(s.Brokers[0].DataDir(), "__cluster_metadata-0", "*.log"))
		s.Must(err)
		dump, err := site.Command(t, "log", "dump", "--records", "--live", logs[0]).CombinedOutput()
		if shown += string(dump); err != nil || !strings.Contains(shown, "MIRROR_RECORD") {
			t.Fatalf("log dump: %v\n%s", err, dump)
		}
		for _, secret := range []string{sourcePassword, "PRIVATE KEY"} {
			if strings.Contains(shown, secret) {
				t.Errorf("the status, the broker's log or the dump contains %q", secret)
			}
		}
	})
}
