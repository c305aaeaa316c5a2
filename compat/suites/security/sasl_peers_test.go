package security

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// saslPeer configures a broker without an authorizer. Its certificate is only for HTTPS.
func saslPeer(id *testcert.Identity, controller string) string {
	return "ssl.keystore.location=" + id.File + `
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
` + controller
}

const plainJAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required "

func (n tlsNode) saslClient(t *testing.T, user string) *kgo.Client {
	t.Helper()
	client, err := process.NewClient(kgo.SeedBrokers(n.Address()), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.SASL(plain.Auth{User: user, Pass: user + "-pass"}.AsMechanism()))
	noError(t, err)
	t.Cleanup(client.Close)
	return client
}

// TestOnlyBrokersAndSuperUsersBecomePeers runs brokers with the credentials of the inter-broker listener and without an
// authorizer. The fourth has only those of a user that may log in.
//
// Dynamic settings: sasl.mechanism.inter.broker.protocol.
func TestOnlyBrokersAndSuperUsersBecomePeers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		id := testcert.NewCA(t).Issue(t, "https")
		as := func(user string) string {
			return saslPeer(id, "listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n"+
				"authorizer.class.name=\nsuper.users=User:broker;User:third\nlistener.name.client.plain.sasl.jaas.config="+plainJAAS+
				fmt.Sprintf(`username=%s password="%[1]s-pass" user_broker="broker-pass" user_third="third-pass" user_app="app-pass";`, user))
		}
		nodes := tlsNodes(t, 3, as("broker"), as("broker"), as("third"), as("app"))
		noError(t, nodes[3].Launch())
		noError(t, nodes[0].Launch())
		nodes[3].awaitLog(t, "neither the broker's nor a super user") // before a quorum exists
		nodes[0].Kill()
		tlsStart(t, nodes[:3])
		app := nodes[0].saslClient(t, "app")
		createOrders(t, app)
		nodes[1].awaitLog(t, "neither the broker's nor a super user")
		brokers, err := site.Metadata(t.Context(), app)
		noError(t, err)
		if len(brokers.Brokers) > 3 {
			t.Errorf("an ordinary user joined: %v", brokers.Brokers)
		}

		altered, err := kadm.NewClient(app).AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "sasl.mechanism.inter.broker.protocol", Value: new("SCRAM-SHA-512")}}, 1)
		noError(t, err)
		if r := altered[0]; r.Err == nil || !strings.Contains(r.ErrMessage, "authenticate each other") {
			t.Errorf("changing the brokers' mechanism at run time: %v: %s", r.Err, r.ErrMessage)
		}
		for _, n := range nodes {
			if strings.Contains(n.Output(), "-pass") {
				t.Error("a broker logged a password")
			}
		}
	})
}

// TestPeersWithScram bootstraps a cluster although no SCRAM credential is stored.
func TestPeersWithScram(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := saslPeer(testcert.NewCA(t).Issue(t, "https"), `listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
sasl.mechanism.controller.protocol=SCRAM-SHA-512
listener.name.controller.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="quorum" password="quorum-pass";
listener.name.client.plain.sasl.jaas.config=`+plainJAAS+`user_app="app-pass";`)
		nodes := tlsNodes(t, 3, file, file, file, strings.Replace(file, "quorum-pass", "guessed", 1))
		tlsStart(t, nodes[:3])
		createOrders(t, nodes[0].saslClient(t, "app"))
		noError(t, nodes[3].Launch())
		nodes[3].awaitLog(t, "the password differs")
	})
}

// TestEachNodeHasItsOwnLogin runs Kafka's layout with dedicated controllers, in which a broker has no other node's login for
// the controller listener. The last broker is an ordinary user on both listeners.
func TestEachNodeHasItsOwnLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const users = ` user_one="one-pass" user_two="two-pass" user_app="app-pass";`
		login := func(user string) string { return fmt.Sprintf(`%susername=%s password="%[2]s-pass"`, plainJAAS, user) }
		voter := cluster.FreeAddress(t)
		node := func(id int, address string, settings ...string) *cluster.Broker {
			return cluster.New(t, cluster.Options{Address: address, SharedPort: true, ReadyWithin: site.Patience, Overrides: append(settings,
				fmt.Sprint("node.id=", id), "controller.listener.names=CONTROLLER", "controller.quorum.voters=9@"+voter, "sluice.http.listeners=",
				"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
				"sasl.mechanism.controller.protocol=PLAIN", "super.users=User:quorum;User:one;User:two", emptyAuthorizer)})
		}
		nodes := []*cluster.Broker{node(9, voter, "process.roles=controller", "listeners=CONTROLLER://"+voter,
			"listener.name.controller.plain.sasl.jaas.config="+login("quorum")+` user_quorum="quorum-pass"`+users)}
		for i, user := range []string{"one", "two", "app"} {
			nodes = append(nodes, node(i+1, cluster.FreeAddress(t), "process.roles=broker", "inter.broker.listener.name=PLAINTEXT",
				"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.controller.plain.sasl.jaas.config="+login(user)+";",
				"listener.name.plaintext.plain.sasl.jaas.config="+login(user)+users))
		}
		cluster.StartAll(t, nodes[:3])
		noError(t, nodes[3].Launch())
		site.AwaitOutput(t, nodes[3], "neither the broker's nor a super user")

		app := tlsNode{Broker: nodes[1]}.saslClient(t, "app")
		site.Eventually(t, func() error {
			_, err := kadm.NewClient(app).CreateTopic(t.Context(), 2, 2, map[string]*string{"min.insync.replicas": new("2")}, "orders")
			if errors.Is(err, kerr.TopicAlreadyExists) { // by an attempt that timed out
				return nil
			}
			return err
		})
		ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
		defer cancel()
		noError(t, app.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	})
}
