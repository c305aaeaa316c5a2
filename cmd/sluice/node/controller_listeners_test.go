package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
)

// furtherListenersFile is for one node of three. TAKEN has the client listener's port, and NOKEYS has no keystore.
const furtherListenersFile = `
process.roles=broker,controller
node.id=%[1]d
controller.quorum.voters=%[2]s
listeners=PLAINTEXT://127.0.0.1:%[3]d,CONTROLLER://127.0.0.1:%[4]d,TAKEN://127.0.0.1:%[3]d,NOKEYS://127.0.0.1:0,ADMIN://127.0.0.1:%[5]d
advertised.listeners=PLAINTEXT://127.0.0.1:%[3]d,ADMIN://admin%[1]d.example:1234
controller.listener.names=CONTROLLER,TAKEN,NOKEYS,ADMIN
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TAKEN:PLAINTEXT,NOKEYS:SSL,ADMIN:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.admin.plain.sasl.jaas.config=` + authn.PlainModule + ` required user_admin=pw;
`

func TestFurtherControllerListenersServeAdminClients(t *testing.T) {
	isolated(t, func(t *testing.T) {
		ports := freePorts(t, 9)
		voters := fmt.Sprintf("1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d", ports[3], ports[4], ports[5])
		var files []string
		for i := range 3 {
			files = append(files, fmt.Sprintf(furtherListenersFile, i+1, voters, ports[i], ports[3+i], ports[6+i]))
		}
		nodes, logs := fromFiles(t, files)
		replicate(t, nodes)

		for i, n := range nodes {
			checkAdminListener(t, int32(i+1), ports[6+i])

			for _, name := range []string{"TAKEN", "NOKEYS"} {
				if !strings.Contains(logs[i].String(), `WARN msg="listener `+name+" does not serve") {
					t.Errorf("node %d does not report that %s is closed:\n%s", i+1, name, logs[i])
				}
			}
			if len(n.Addrs()) != 1 || n.authn.HasUsers() {
				t.Errorf("node %d has the client listeners %v, and HTTP users: %t", i+1, n.Addrs(), n.authn.HasUsers())
			}
		}
	})
}

func checkAdminListener(t *testing.T, id int32, port int) {
	t.Helper()
	logIn := func(password string) *kgo.Broker {
		login := plain.Auth{User: "admin", Pass: password}.AsMechanism()
		cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(fmt.Sprint("127.0.0.1:", port)), kgo.SASL(login))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl.SeedBrokers()[0]
	}
	describe := kmsg.NewPtrDescribeClusterRequest()
	describe.EndpointType = 2

	if _, err := describe.RequestWith(t.Context(), logIn("wrong")); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("node %d with a wrong password: %v", id, err)
	}

	admin := logIn("pw")
	cluster, err := describe.RequestWith(t.Context(), admin)
	if err != nil || len(cluster.Brokers) != 1 || cluster.ControllerID != id {
		t.Fatalf("node %d describes %+v, %v", id, cluster, err)
	}
	if own := cluster.Brokers[0]; own.NodeID != id || own.Host != fmt.Sprintf("admin%d.example", id) || own.Port != 1234 {
		t.Errorf("node %d advertises %+v", id, own)
	}

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint("through-", id), NumPartitions: 1, ReplicationFactor: 3}}
	if created, err := create.RequestWith(t.Context(), admin); err != nil || created.Topics[0].ErrorCode != 0 {
		t.Errorf("node %d creates %+v, %v", id, created, err)
	}
	if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), admin); err == nil {
		t.Errorf("node %d serves Metadata on a controller listener", id)
	}
}
