package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSourceCredentialsNeedTLSOrAChoice(t *testing.T) {
	isolated(t, func(t *testing.T) {
		source := start(t, "sluice.cluster.id=sourcesourcesourcesouA", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="secret";`)
		file := filepath.Join(source.dir, "source.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=ada\nsasl.password=secret\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		create := "mirror create old --from " + source.addr + " --source-config " + file
		start(t).expectExit(0, "mirror old", "", create)
		if virtualNet == nil {
			t.Skip("a broker at another address needs the network in memory")
		}

		remote := start(t, "advertised.listeners=PLAINTEXT://192.0.2.7:9092")
		remote.expectExit(exitUsage, "-X security.protocol=PLAINTEXT", "", create)
		remote.expectExit(0, "mirror old", "", create+" -X security.protocol=PLAINTEXT")

		const login = " -X user=admin -X pass=secret -X sasl.mechanism=SCRAM-SHA-512"
		secured := startWithSASL(t, t.TempDir(), "advertised.listeners=SASL_PLAINTEXT://192.0.2.8:9092")
		secured.expectExit(exitUsage, "-X security.protocol=SASL_PLAINTEXT", "", create+login)

		secured.expectExit(0, "saved context", "", "context set far -b "+secured.addr+login)
		secured.expectExit(exitUsage, "-X security.protocol=SASL_PLAINTEXT", "", create+" --context far")
		secured.expectExit(0, "mirror old", "", create+login+" -X security.protocol=SASL_PLAINTEXT")
	})
}
