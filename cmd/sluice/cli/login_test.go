package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func secretFile(t *testing.T, lines ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func startWithSASL(t *testing.T, data string, overrides ...string) *fixture {
	t.Helper()
	return startIn(t, data, append([]string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
		"sluice.bootstrap.scram=SCRAM-SHA-512=[name=admin,password=secret]", "connection.failed.authentication.delay.ms=0",
		"sluice.sasl.jaas.file=" + secretFile(t, "KafkaServer {", authn.PlainModule, `required user_pat="plain"; };`),
	}, overrides...)...)
}

// expectExit runs a command line that may start with VARIABLE=value words.
func (f *fixture) expectExit(code int, output, stdin, line string) {
	f.t.Helper()
	with, args := *f, strings.Fields(line)
	for ; strings.Contains(args[0], "="); args = args[1:] {
		with.env = append(slices.Clip(with.env), args[0])
	}
	if r := with.run(stdin, args...); r.code != code || !strings.Contains(r.out+r.errOut, output) {
		f.t.Errorf("%s: got %+v, want exit %d and %q", line, r, code, output)
	}
}

func TestLoginSources(t *testing.T) {
	isolated(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		f := startWithSASL(t, t.TempDir(), "listeners=SASL_SSL://127.0.0.1:0", "ssl.keystore.location="+ca.Issue(t, "broker").File)
		entry := authn.ScramModule + ` required username="admin" password="secret";`
		java := "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\nssl.truststore.location=" + ca.File
		librdkafka := secretFile(t, "security.protocol=sasl_ssl", "sasl.mechanisms=PLAIN", "ssl.ca.location="+ca.File,
			"sasl.username=pat", "sasl.password=plain")
		for _, line := range []string{
			"user list --tls-ca " + ca.File + " --user admin --password-file " + secretFile(t, "secret\r", " "),
			"SLUICE_USER=pat SLUICE_PASSWORD=plain SLUICE_TLS_CA=" + ca.File + " user list",
			"user list --command-config " + secretFile(t, java, "sasl.jaas.config="+entry),
			"KAFKA_OPTS=-Djava.security.auth.login.config=" + secretFile(t, "KafkaClient {", entry, "};") +
				" user list --command-config " + secretFile(t, java),
			"user list --command-config " + librdkafka,
		} {
			f.expectExit(0, "admin", "", line)
		}
		f.env = append(f.env, "SLUICE_COMMAND_CONFIG="+librdkafka)
		f.expectExit(0, "", "", "topic create orders")
		f.expectExit(0, "", "k:hello\n", "produce orders -K:")
		f.expectExit(0, "hello", "", "get orders k")
		f.expectExit(0, "", "", "cluster status")
		f.expectExit(exitDenied, "PLAIN rejected the credentials", "", "SLUICE_PASSWORD=wrong consume orders")
		f.expectExit(exitDenied, "OAUTHBEARER is not enabled", "", "SLUICE_TOKEN=abc topic list")
		f.expectExit(exitUsage, `no password for user "other"`, "", "topic list --user other")
		f.expectExit(exitUsage, "only the secret", "", "topic list --password-file "+librdkafka)
		f.expectExit(exitUsage, "NTLM is not supported", "", "topic list --sasl-mechanism NTLM")
		start(t).expectExit(exitUsage, "does not use SASL", "", "SLUICE_PASSWORD=x topic list --user admin")
	})
}

func TestUserCommands(t *testing.T) {
	isolated(t, func(t *testing.T) {
		data := t.TempDir()
		f := startWithSASL(t, data)
		f.expectExit(exitUnreachable, "a login (--user)", "", "user list")
		f.expectExit(exitUnreachable, "a login (--user)", "", "cluster status")
		f.env = append(f.env, "SLUICE_USER=admin", "SLUICE_PASSWORD=secret")
		// PLAIN without TLS is never chosen automatically.
		f.expectExit(exitDenied, "authentication failed", "", "SLUICE_PASSWORD=plain user list --user pat")
		f.expectExit(0, "admin", "", "SLUICE_PASSWORD=plain user list --user pat --sasl-mechanism plain")

		f.expectExit(exitUsage, "one line", "", "user create alice")
		f.expectExit(exitUsage, "4096 to 16384", "one", "user create alice --iterations 1")
		f.expectExit(exitNotFound, "does not exist", "one", "user password alice")
		f.expectExit(0, "created user alice (SCRAM-SHA-256,SCRAM-SHA-512)", "one\n", "user create alice --iterations 5000")
		f.expectExit(exitConflict, "already exists", "two", "user create alice")
		f.expectExit(0, "alice", "", "SLUICE_PASSWORD=one user list --user alice")
		f.expectExit(0, "changed", "", "user password alice --new-password-file "+secretFile(t, "two"))
		f.expectExit(exitDenied, "authentication failed", "", "SLUICE_PASSWORD=one user list --user alice")
		f.expectExit(exitNotFound, `"bob" does not exist`, "", "user delete alice bob --dry-run")
		f.expectExit(0, `"iterations": 5000`, "", "SLUICE_PASSWORD=two user list --user alice -o json")
		f.expectExit(0, "deleted user alice", "", "user delete alice --yes")
		f.expectExit(exitDenied, "authentication failed", "", "SLUICE_PASSWORD=two user list --user alice")

		dump := f.ok("", "log", "dump", "--live", "--records", filepath.Join(data, "__cluster_metadata-0"))
		for _, field := range []string{"seed", "salt", "storedKey", "serverKey"} {
			if all := strings.Count(dump, field+`\":`); all == 0 || strings.Count(dump, field+`\":\"[hidden]`) != all {
				t.Errorf("the dump does not hide %s:\n%s", field, dump)
			}
		}
	})
}

func TestLintChecksAuthentication(t *testing.T) {
	file := secretFile(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0")
	offline(t).expectExit(exitFailed, "add a Krb5LoginModule", "", "config lint "+file)
	offline(t).expectExit(0, "PLAIN without TLS", "", "config lint "+file+" --override sasl.enabled.mechanisms=PLAIN")
}

func TestLintReportsPeerCertificateWithoutRights(t *testing.T) {
	ca := testcert.NewCA(t)
	file := secretFile(t, `listeners=CLIENT://127.0.0.1:0,CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL
sluice.seeds=127.0.0.1:9093,127.0.0.1:9193
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
ssl.keystore.location=`+ca.Issue(t, "broker").File+"\nssl.truststore.location="+ca.File)
	offline(t).expectExit(0, "cannot bootstrap a cluster", "", "config lint "+file+" --override super.users=User:admin")
	offline(t).expectExit(0, "0 warnings", "", "config lint "+file+" --override super.users=User:CN=broker")
}

func TestSecuritySummary(t *testing.T) {
	sasl, open := config.Listener{Name: "A", Protocol: "SASL_SSL"}, config.Listener{Name: "B", Protocol: "PLAINTEXT"}
	for want, listeners := range map[string][]config.Listener{
		"SASL_SSL; ACLs control access":                                                {sasl},
		"SASL_SSL; every authenticated client has full access":                         {sasl},
		"PLAINTEXT, no authentication: every client has full access":                   {open},
		"PLAINTEXT and SASL_SSL, no authentication on B: every client has full access": {sasl, open},
	} {
		if got := securityOf(&config.Broker{Listeners: listeners}, strings.Contains(want, "ACLs")); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSearchForAMechanismIsNoFailedLogin(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithSASL(t, t.TempDir(), "sasl.enabled.mechanisms=SCRAM-SHA-512")
		f.env = append(f.env, "SLUICE_USER=admin", "SLUICE_PASSWORD=secret")
		if r := f.run("", "cluster", "clients"); r.code != 0 || strings.Contains(r.out, "SCRAM-SHA-256") {
			t.Errorf("after a successful login: %+v", r)
		}

		f.expectExit(exitDenied, "PLAIN is not enabled", "", "topic list --sasl-mechanism PLAIN")
		f.expectExit(0, `"PLAIN" is not enabled`, "", "cluster clients")
		f.expectExit(exitDenied, "SCRAM-SHA-256 is not enabled", "", "topic list --sasl-mechanism SCRAM-SHA-256")
		f.expectExit(0, `"SCRAM-SHA-256" is not enabled`, "", "cluster clients")
		if r := f.run("", "cluster", "usage"); r.code != 0 || strings.Contains(r.out, "searching") {
			t.Errorf("the search is a client of its own: %+v", r)
		}
	})
}
