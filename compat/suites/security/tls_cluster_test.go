package security

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const tlsAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"

// tlsNode is a broker that is configured by a properties file. Its listeners are called CLIENT and CONTROLLER.
type tlsNode struct {
	*cluster.Broker
	https, monitoring string
}

// tlsNodes creates one stopped broker per file. The first voters of them bootstrap the cluster.
func tlsNodes(t *testing.T, voters int, files ...string) []tlsNode {
	t.Helper()
	named := func() string { return strings.Replace(cluster.FreeAddress(t), "127.0.0.1", "localhost", 1) }
	var peers, quorum []string
	for i := range files {
		peers = append(peers, named())
		quorum = append(quorum, fmt.Sprint(i+1, "@", peers[i]))
	}
	nodes := make([]tlsNode, len(files))
	for i, file := range files {
		address := named()
		n := tlsNode{https: "https://" + named(), monitoring: "http://" + named()}
		n.Broker = cluster.New(t, cluster.Options{
			Address: address, ReadyWithin: time.Minute, Args: []string{tlsFile(t, file)},
			Overrides: []string{
				fmt.Sprint("node.id=", i+1), "controller.quorum.voters=" + strings.Join(quorum[:voters], ","),
				"listeners=CLIENT://" + address + ",CONTROLLER://" + peers[i], "controller.listener.names=CONTROLLER",
				"advertised.listeners=CLIENT://" + address, "inter.broker.listener.name=CLIENT",
				"sluice.http.listeners=" + n.https, "sluice.http.monitoring.listeners=" + n.monitoring,
			},
		})
		nodes[i] = n
	}
	return nodes
}

func tlsStart(t *testing.T, nodes []tlsNode) {
	t.Helper()
	var brokers []*cluster.Broker
	for _, n := range nodes {
		brokers = append(brokers, n.Broker)
	}
	cluster.StartAll(t, brokers)
}

func tlsFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	noError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n tlsNode) awaitLog(t *testing.T, text string) {
	t.Helper()
	site.Poll(t, text, func() bool { return strings.Contains(n.Output(), text) })
}

func (n tlsNode) client(t *testing.T, config *tls.Config, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	if config != nil {
		opts = append(opts, process.KafkaTLS(config))
	}
	client, err := process.NewClient(append(opts, kgo.SeedBrokers(n.Address()), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	noError(t, err)
	t.Cleanup(client.Close)
	return client
}

// createOrders creates the topic "orders" on three brokers and writes a record.
func createOrders(t *testing.T, client *kgo.Client) {
	t.Helper()
	site.Poll(t, "three brokers", func() bool {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "orders")
		return err == nil
	})
	produceOrder(t, client)
}

func produceOrder(t *testing.T, client *kgo.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte("an order")}).FirstErr())
}

// grantLiteral creates literal ACLs and returns a function that deletes them.
func grantLiteral(t *testing.T, admin *kgo.Client, acls *kadm.ACLBuilder) (revoke func()) {
	t.Helper()
	created, err := kadm.NewClient(admin).CreateACLs(t.Context(), acls.AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral))
	noError(t, err)
	noError(t, created[0].Err)
	return func() {
		deleted, err := kadm.NewClient(admin).DeleteACLs(t.Context(), acls)
		noError(t, err)
		noError(t, deleted[0].Err)
	}
}
