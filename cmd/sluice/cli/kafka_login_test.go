package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestKafkaCommandsPreferTheirProperties(t *testing.T) {
	const (
		jaas  = `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="own";`
		login = "USER PASSWORD PASSWORD_FILE TOKEN TOKEN_FILE "
		all   = login + "SASL_MECHANISM TLS_CA"
	)
	for _, c := range []struct{ properties, kept string }{
		{"client.id=job", all},
		{"security.protocol=SASL_SSL,sasl.mechanism=PLAIN", all},
		{"security.protocol=PLAINTEXT," + jaas, all},
		{"security.protocol=SASL_SSL,ssl.truststore.location=ca.pem", login + "SASL_MECHANISM"},
		{"security.protocol=SASL_SSL,ssl.keystore.location=own.p12", all},
		{"security.protocol=SSL,ssl.keystore.location=own.p12", "TLS_CA"},
		{"security.protocol=SASL_SSL," + jaas, "SASL_MECHANISM TLS_CA"},
		{"security.protocol=SASL_PLAINTEXT,sasl.mechanism=SCRAM-SHA-256," + jaas, ""},
		{"security.protocol=SASL_SSL,sasl.mechanism=PLAIN,sasl.username=alice", "TLS_CA"},
		{"security.protocol=SASL_SSL,sasl.mechanism=PLAIN,sasl.username=admin", "PASSWORD PASSWORD_FILE TLS_CA"},
		{"security.protocol=SASL_SSL,sasl.mechanism=OAUTHBEARER,sasl.oauthbearer.token.endpoint.url=file:token", "TLS_CA"},
	} {
		e, props := new(env), properties{values: map[string]string{}}
		for name := range strings.FieldsSeq(all) {
			e.environ = append(e.environ, "SLUICE_"+name+"=admin")
		}
		for pair := range strings.SplitSeq(c.properties, ",") {
			key, value, _ := strings.Cut(pair, "=")
			props.values[key] = value
		}

		if kept := strings.NewReplacer("SLUICE_", "", "=admin", "").Replace(strings.Join(e.environFor(props), " ")); kept != c.kept {
			t.Errorf("%s keeps the variables %q, want %q", c.properties, kept, c.kept)
		}
	}
}

func TestKafkaCommandLogsInAsItsFile(t *testing.T) {
	isolated(t, func(t *testing.T) {
		const open, secured = "127.0.0.1:29492", "127.0.0.1:29494"
		f := start(t, "listeners=PLAINTEXT://"+open+",SASL_PLAINTEXT://"+secured, "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:admin")
		for _, user := range []string{"admin", "alice"} {
			f.ok("", words("kafka-configs --bootstrap-server "+open+" --alter --user "+user+" --add-config SCRAM-SHA-256=[password=of-"+user+"]")...)
		}

		f.env = append(f.env, "SLUICE_USER=admin", "SLUICE_PASSWORD=of-admin")
		const create = "kafka-topics --create --topic orders --bootstrap-server " + secured
		file := filepath.Join(t.TempDir(), "alice.properties")
		alice := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="of-alice";`
		if err := os.WriteFile(file, []byte(alice), 0o600); err != nil {
			t.Fatal(err)
		}

		if r := f.runKafka("", create+" --command-config "+file); r.code != 1 || !strings.Contains(strings.ToLower(r.errOut), "authoriz") {
			t.Errorf("as alice: exit code %d: %s", r.code, r.errOut)
		}
		if r := f.runKafka("", create); r.code != 0 {
			t.Errorf("with the variables alone: exit code %d: %s", r.code, r.errOut)
		}
	})
}
