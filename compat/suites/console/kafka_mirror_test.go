package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/kafka"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// startSecuredKafka returns the address of a SASL_SSL listener for the user mirror, and a client of another listener.
func startSecuredKafka(t *testing.T, ca *testcert.CA) (string, *kgo.Client) {
	open, secured, controller := cluster.FreeAddress(t), cluster.FreeAddress(t), cluster.FreeAddress(t)
	broker := kafka.New(t, kafka.Options{ID: 1, Address: open, Voters: []string{controller}, Settings: []string{
		"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://" + open + ",SASL_SSL://" + secured + ",CONTROLLER://" + controller,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + ca.Issue(t, "kafka").File, "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	}})
	site.Must(t, broker.Launch())

	client, err := kgo.NewClient(kgo.SeedBrokers(open), kgo.DefaultProduceTopic("orders"))
	site.Must(t, err)
	t.Cleanup(client.Close)
	user := kadm.UpsertSCRAM{User: "mirror", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}
	site.Eventually(t, func() error {
		created, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
		if err != nil {
			return err
		}
		return created.Error()
	})
	return secured, client
}

// TestMirrorFromApacheKafka needs a JVM, so only make console-kafka runs it.
func TestMirrorFromApacheKafka(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	address, source := startSecuredKafka(t, ca)
	_, err := kadm.NewClient(source).CreateTopic(t.Context(), 1, 1, nil, "orders")
	site.Must(t, err)
	site.Must(t, source.ProduceSync(t.Context(), kgo.StringRecord("before the mirror")).FirstErr())

	_, s := startSingle(t)
	b := newBrowser(t, s.base)
	b.open("/mirrors")
	b.press("Create mirror")
	b.fill("name=old", "from="+address, "mechanism=SCRAM-SHA-512", "user=mirror")
	for _, mistake := range []struct{ fields, message string }{
		{"security=&password=secret", "TLS"},
		{"security=tls&password=secret", "unknown authority"},
		{"ca=" + string(ca.PEM) + "&password=mistyped", "The source denies access"},
	} {
		b.fill(strings.Split(mistake.fields, "&")...)
		b.press("Test and preview")
		eventually(t, func() string { return b.eval(`document.querySelector("[role=alert]").innerText`) }, mistake.message)
	}

	b.fill("password=secret")
	b.press("Test and preview")
	b.sees("Connected to", "orders")
	b.fill("password=secret")
	b.press("Create mirror")
	b.sees("Created mirror old")
	site.Must(t, source.ProduceSync(t.Context(), kgo.StringRecord("while it runs")).FirstErr())
	s.await("/topics/orders", "before the mirror", "while it runs")

	b.press("Promote")
	b.press("Preview")
	b.press("Promote mirror")
	b.sees("Promoted mirror old")
	s.post("/topics/orders/produce", "value=after the promotion").want(200).await("/topics/orders", "3 records")
}
