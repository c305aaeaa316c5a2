package operations

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// startSeparate starts brokers with the ids from 1, and dedicated controllers with the following ids.
func startSeparate(t *testing.T, controllerCount, brokerCount int, overrides ...string) (*site.Site, []*cluster.Broker) {
	t.Helper()
	controllers, brokers := cluster.NewSeparate(t, controllerCount, brokerCount,
		cluster.Options{Overrides: overrides, ReadyWithin: site.Patience})
	cluster.StartAll(t, slices.Concat(controllers, brokers))
	return site.Of(t, brokers...), controllers
}

// seedOf connects to one node only.
func seedOf(t *testing.T, address string, opts ...kgo.Opt) *kgo.Broker {
	t.Helper()
	c, err := process.NewClient(append(opts, kgo.SeedBrokers(address))...)
	site.Must(t, err)
	t.Cleanup(c.Close)
	return c.SeedBrokers()[0]
}

func describeControllers(t *testing.T, node *kgo.Broker) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = 2
	resp, err := req.RequestWith(t.Context(), node)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	return resp, err
}

// describeVoters returns the voters of the metadata quorum and its leader.
func describeVoters(s *site.Site, via *kgo.Broker) (voters []int32, leader int32, err error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := req.RequestWith(s.T.Context(), via)
	if err != nil || resp.ErrorCode != 0 {
		return nil, -1, fmt.Errorf("describe the quorum: %+v, %w", resp, err)
	}
	for _, v := range resp.Topics[0].Partitions[0].CurrentVoters {
		voters = append(voters, v.ReplicaID)
	}
	return voters, resp.Topics[0].Partitions[0].LeaderID, nil
}

// awaitVoters waits until the metadata quorum consists of these nodes, and returns its leader.
func awaitVoters(s *site.Site, via *kgo.Broker, want ...int32) (leader int32) {
	s.T.Helper()
	s.Eventually(func() (err error) {
		var voters []int32
		if voters, leader, err = describeVoters(s, via); err == nil && !slices.Equal(voters, want) {
			return fmt.Errorf("the voters are %v, want %v", voters, want)
		}
		return err
	})
	return leader
}

func TestDedicatedControllersOnBinary(t *testing.T) {
	t.Parallel()
	s, controllers := startSeparate(t, 3, 3, "offsets.topic.num.partitions=2")
	s.Healthy()
	s.Sluice("topic create orders --replicas 3 --partitions 1")
	s.Produce("orders", 0, 10)
	client, controller := s.Connect(), seedOf(t, controllers[0].Address())
	leader := awaitVoters(s, controller, 4, 5, 6)

	t.Run("clients see only brokers", func(t *testing.T) {
		s := s.For(t)
		s.Eventually(func() error {
			m, err := site.Metadata(t.Context(), client)
			if err == nil && (len(m.Brokers) != 3 || m.Brokers[2].NodeID != 3 || m.ControllerID < 1 || m.ControllerID > 3) {
				err = fmt.Errorf("brokers %+v, controller %d", m.Brokers, m.ControllerID)
			}
			return err
		})
		admin := kadm.NewClient(client)
		if _, err := admin.CreateTopic(t.Context(), 1, 4, nil, "wide"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("four replicas on three brokers: %v", err)
		}
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("orders", 0, []int32{1, 2, 4})
		moved, err := admin.AlterPartitionAssignments(t.Context(), move)
		if s.Must(err); !errors.Is(moved.Error(), kerr.InvalidReplicaAssignment) {
			t.Errorf("reassignment to a controller: %v", moved.Error())
		}
		s.Await(`(?s)CONTROLLER +ADDRESS.*\n +4 .*\n +5 .*\n +6 `, "cluster status")
		s.Expect(0, `6 \(controller\)`, "cluster upgrade --dry-run")
		s.Responds(s.Brokers[0].HTTP(), "/api/v1/cluster", http.StatusOK, controllers[2].Address())
		s.Responds(s.Brokers[0].HTTP(), "/brokers", http.StatusOK, "Controller 6")
	})
	t.Run("the controller listener serves only administration", func(t *testing.T) {
		s := s.For(t)
		resp, err := describeControllers(t, controller)
		if s.Must(err); resp.EndpointType != 2 || len(resp.Brokers) != 3 ||
			net.JoinHostPort(resp.Brokers[1].Host, fmt.Sprint(resp.Brokers[1].Port)) != controllers[1].Address() {
			t.Errorf("controllers: %+v", resp)
		}
		// A client would not send these, because ApiVersions does not list them.
		for _, req := range []kmsg.Request{
			&kmsg.ProduceRequest{Version: 9, Acks: 1}, &kmsg.FetchRequest{Version: 12}, &kmsg.MetadataRequest{Version: 9},
			&kmsg.JoinGroupRequest{Version: 5}, &kmsg.FindCoordinatorRequest{Version: 2},
		} {
			conn, err := net.Dial("tcp", controllers[0].Address())
			s.Must(err)
			_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
			s.Must(err)
			if n, _ := conn.Read(make([]byte, 1)); n > 0 {
				t.Errorf("the controller responded to %s", kmsg.NameForKey(req.Key()))
			}
			s.Must(conn.Close())
		}
		s.Responds(controllers[0].HTTP(), "/readyz", http.StatusOK, "")
		s.Responds(controllers[0].HTTP(), "/api/v1/topics", http.StatusNotFound, "dedicated controller")
	})

	active, standby := controllers[leader-4], controllers[(leader-3)%3]
	s.Responds(standby.HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "")
	active.Kill()
	s.Eventually(func() error { return s.Try("topic create after --if-not-exists").Err() })
	s.Produce("orders", 10, 20)
	s.Responds(standby.HTTP(), "/api/v1/safe-to-restart", http.StatusConflict, "")
	s.Responds(s.Brokers[0].HTTP(), "/api/v1/safe-to-restart", http.StatusConflict, fmt.Sprintf("node %d is down", leader))
	s.Eventually(func() error {
		if out := s.Try("cluster health").Stdout; !strings.Contains(out, fmt.Sprintf("controller %d is down", leader)) {
			return fmt.Errorf("health: %s", out)
		}
		return nil
	})
	defer s.Problem("controller_down")()
	s.Must(os.RemoveAll(active.DataDir()))
	active.Restart()
	s.Healthy()
	awaitVoters(s, seedOf(t, standby.Address()), 4, 5, 6)
	s.Holds("orders", 0, 20)
}

// TestAllControllersLost recovers the metadata from a broker, although most nodes are intact. Before that, the empty
// controller bootstraps a cluster with the same id, which the brokers must not follow.
func TestAllControllersLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, controllers := startSeparate(t, 1, 2, "sluice.cluster.id=4L6g3nShT-eMCtK--X86sw")
		s.Healthy()
		s.Sluice("topic create orders --replicas 2 --partitions 1")
		s.Produce("orders", 0, 10)
		s.Healthy()
		controllers[0].Kill()
		s.Must(os.RemoveAll(controllers[0].DataDir()))
		for _, b := range s.Brokers {
			b.Kill()
		}
		controllers[0].Restart()
		s.Must(s.Brokers[0].Launch())
		site.AwaitOutput(t, s.Brokers[0], "INCONSISTENT_CLUSTER_ID")
		s.Brokers[0].Kill()
		controllers[0].Kill()
		s.Must(os.RemoveAll(controllers[0].DataDir()))
		s.Must(s.Exec("", "recover", "--lost", "3", "--yes", s.Brokers[0].DataDir(), s.Brokers[1].DataDir()).Err())
		s.Start()
		controllers[0].Restart()
		awaitVoters(s, seedOf(t, controllers[0].Address()), 3)
		s.Healthy()
		s.Holds("orders", 0, 10)
	})
}

// TestFirstBroker has a broker that joins before the others.
func TestFirstBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := startSeparate(t, 1, 1, "default.replication.factor=3")
		client := s.Connect()
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, -1, nil, "early"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("a topic with the default of three replicas on one broker: %v", err)
		}
	})
}

// TestControllerListenerSecurity checks that a controller listener is no way around the brokers' logins and ACLs.
func TestControllerListenerSecurity(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte("a secret that all nodes share"), 0o600))
	const users = `plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="a" user_guest="g";`
	common := []string{
		"sluice.peer.secret.file=" + secret, "sasl.enabled.mechanisms=PLAIN", "listener.name.plaintext." + users,
	}
	t.Run("anonymous", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			s, controllers := startSeparate(t, 1, 1,
				append(slices.Clip(common), "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT")...)
			controller := seedOf(t, controllers[0].Address())
			s.Poll("the controller to reject anonymous clients", func() bool {
				_, err := describeControllers(t, controller)
				return errors.Is(err, kerr.ClusterAuthorizationFailed)
			})
			if resp, err := kmsg.NewPtrAlterUserSCRAMCredentialsRequest().RequestWith(t.Context(), controller); err == nil {
				t.Errorf("an anonymous client may change users: %+v", resp)
			}
		})
	})
	t.Run("SASL", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			_, controllers := startSeparate(t, 1, 0, append(slices.Clip(common), "listener.name.controller."+users,
				"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "super.users=User:admin",
				"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")...)
			for credentials, want := range map[[2]string]error{
				{"admin", "a"}: nil, {"admin", "g"}: kerr.SaslAuthenticationFailed, {"guest", "g"}: kerr.ClusterAuthorizationFailed,
			} {
				login := plain.Auth{User: credentials[0], Pass: credentials[1]}
				if _, err := describeControllers(t, seedOf(t, controllers[0].Address(), kgo.SASL(login.AsMechanism()))); !errors.Is(err, want) {
					t.Errorf("%s with password %s: %v, want %v", login.User, login.Pass, err, want)
				}
			}
		})
	})
}

// TestSoleBootstrapServer starts nodes whose controller.quorum.bootstrap.servers has one entry.
func TestSoleBootstrapServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		node := func(id int, controller, entry string, more ...string) *cluster.Broker {
			address := cluster.FreeAddress(t)
			return cluster.New(t, cluster.Options{Address: address, ReadyWithin: site.Patience, Overrides: append(more,
				fmt.Sprint("node.id=", id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER", "sluice.http.listeners=",
				"listeners=PLAINTEXT://"+address+",CONTROLLER://"+controller, "controller.quorum.bootstrap.servers="+entry)})
		}
		seed := cluster.FreeAddress(t)
		first, second := node(1, seed, seed, "sluice.seeds="+seed), node(2, cluster.FreeAddress(t), seed)
		site.Must(t, second.Launch())
		site.AwaitOutput(t, second, "no cluster yet")
		first.Restart()
		site.Must(t, second.AwaitReady())
		site.Of(t, first, second).Healthy()
		second.Restart()
		site.Of(t, first, second).Healthy()

		host, err := os.Hostname()
		site.Must(t, err)
		own := cluster.FreeAddress(t)
		single := node(1, own, strings.Replace(own, "127.0.0.1", host, 1))
		single.Restart()
		s := site.Of(t, single)
		s.Healthy()
		s.Eventually(func() error {
			resp, err := describeControllers(t, seedOf(t, own))
			if err == nil && (resp.ControllerID != 1 || len(resp.Brokers) != 1) {
				err = fmt.Errorf("controllers of a single node: %+v", resp)
			}
			return err
		})
	})
}

// TestSoleBootstrapServerWithReplicas starts a node that learns only from a probe that it would be alone.
func TestSoleBootstrapServerWithReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		address, own := cluster.FreeAddress(t), cluster.FreeAddress(t)
		_, port, _ := strings.Cut(own, ":")
		b := cluster.New(t, cluster.Options{Address: address, ReadyWithin: site.Patience, Overrides: []string{
			"process.roles=broker,controller", "controller.listener.names=CONTROLLER", "sluice.http.listeners=",
			"listeners=PLAINTEXT://" + address + ",CONTROLLER://:" + port, "controller.quorum.bootstrap.servers=0.0.0.0:" + port,
			"default.replication.factor=3",
		}})

		for range 2 { // The first start must leave nothing that counts as data.
			if err := b.TryRestart(); err == nil || !strings.Contains(b.Output(), "set default.replication.factor=1") {
				t.Fatalf("start: %v\n%s", err, b.Output())
			}
		}

		b.Override("default.replication.factor=1")
		b.Restart()
		b.Override("default.replication.factor=3")
		b.Restart()
	})
}

// TestSharedTLSPorts replicates and serves clients over the same TLS ports.
func TestSharedTLSPorts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		controllers, brokers := cluster.NewSeparate(t, 1, 2, cluster.Options{Overrides: []string{
			"listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:SSL", "ssl.keystore.location=" + ca.Issue(t, "node").File,
			"ssl.truststore.location=" + ca.File,
		}})
		for _, node := range slices.Concat(controllers, brokers) {
			site.Must(t, node.Launch())
		}
		client, err := process.NewClient(kgo.SeedBrokers(brokers[0].Address()), process.KafkaTLS(ca.Client()))
		site.Must(t, err)
		t.Cleanup(client.Close)
		site.Eventually(t, func() error {
			if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 2, nil, "orders"); !errors.Is(err, kerr.TopicAlreadyExists) {
				return err
			}
			return nil
		})
		site.Eventually(t, func() error { return client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr() })
		controller := seedOf(t, controllers[0].Address(), process.KafkaTLS(ca.Client()))
		site.Poll(t, "the controller to reject a client without a certificate", func() bool {
			_, err := describeControllers(t, controller)
			return errors.Is(err, kerr.ClusterAuthorizationFailed)
		})
	})
}
