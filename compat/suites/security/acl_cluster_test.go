package security

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// aclCluster is three brokers with an authorizer, as seen by one test.
type aclCluster struct {
	t       *testing.T
	brokers []*cluster.Broker
	ids     topicIDs
}

func startACLCluster(t *testing.T, overrides ...string) aclCluster {
	secret := filepath.Join(t.TempDir(), "secret")
	failOn(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
	overrides = append(overrides, "sluice.peer.secret.file="+secret, "default.replication.factor=3", "sluice.balancer.enable=false")
	users := list("reader eu owner shop billing worker matcher streamer stranger")
	options := cluster.Options{Overrides: append(aclSettings(users...), overrides...), ReadyWithin: time.Minute}
	return aclCluster{t, cluster.StartSeveral(t, 3, options), topicIDs{}}
}

func (c aclCluster) as(user string, broker int32) *aclConn {
	return dialAs(c.t, c.brokers[broker-1].Address(), user)
}

// awaitACLs waits until every running broker has as many ACLs for a user as broker 1.
func (c aclCluster) awaitACLs(user string) {
	req := &kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Principal: new("User:" + user), Operation: 1, PermissionType: 1}
	want := c.as("admin", 1).succeed(req)
	for _, b := range c.brokers[1:] {
		if b.Running() {
			admin := dialAs(c.t, b.Address(), "admin")
			admin.until(req, func(string) bool { return reflect.DeepEqual(admin.call(req), want) })
		}
	}
}

func (c aclCluster) grant(user string, op acl.Operation, resources ...acl.Resource) {
	var bindings []acl.Binding
	for _, r := range resources {
		bindings = append(bindings, allowACL(user, op, r))
	}
	c.as("admin", 1).createACLs(bindings...)
	c.awaitACLs(user)
}

func (c aclCluster) revoke(user string, r acl.Resource) {
	c.as("admin", 1).succeed(c.ids.request(kmsg.DeleteACLs, 3, values{
		"ResourceType": r.Type, "ResourceName": r.Name, "Principal": "User:" + user, "Operation": 1, "PermissionType": 1,
	}))
	acknowledged := time.Now()
	c.awaitACLs(user)
	c.t.Logf("all brokers enforce the revocation after %v", time.Since(acknowledged))
}

// topic creates a topic with key=value settings and returns its leader.
func (c aclCluster) topic(name string, settings ...string) (leader int32) {
	c.ids.create(c.as("admin", 1), name, topicConfigs(settings)...)
	for broker := range int32(3) {
		req := c.ids.request(kmsg.Metadata, 9, values{"topics": list(name)})
		leader = c.as("admin", broker+1).succeed(req).(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader
	}
	c.as("admin", leader).succeed(c.ids.request(kmsg.ListOffsets, 1, values{"topics": list(name)}))
	return leader
}

func topicConfigs(settings []string) (configs []kmsg.CreateTopicsRequestTopicConfig) {
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return configs
}

func (c aclCluster) creation(name string, settings ...string) kmsg.Request {
	return c.ids.request(kmsg.CreateTopics, 4, values{"topics": list(name), "NumPartitions": -1, "ReplicationFactor": -1, "Configs": topicConfigs(settings)})
}

func (c aclCluster) alteration(kind kmsg.ConfigResourceType, name string, settings ...string) kmsg.Request {
	var configs []kmsg.IncrementalAlterConfigsRequestResourceConfig
	for _, setting := range topicConfigs(settings) {
		configs = append(configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: setting.Name, Value: setting.Value})
	}
	return c.ids.request(kmsg.IncrementalAlterConfigs, 1, values{"ResourceType": kind, "topics": list(name), "Configs": configs})
}

func (c aclCluster) production(topic string, keys ...string) kmsg.Request {
	return c.ids.request(kmsg.Produce, 13, values{"topics": list(topic), "Acks": -1, "Records": batchOf(batch.BuilderOptions{}, keys...)})
}

// coordinator returns the broker that coordinates all groups.
func (c aclCluster) coordinator() int32 {
	id := c.as("admin", 1).succeed(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).(*kmsg.FindCoordinatorResponse).NodeID
	c.as("admin", id).succeed(&kmsg.OffsetFetchRequest{Version: 2, Group: "g"})
	return id
}

func holds(resp kmsg.Response, key string) bool {
	return bytes.Contains(resp.AppendTo(nil), []byte("value of "+key))
}

func TestACLsOnThreeBrokersOnBinary(t *testing.T) {
	t.Parallel()
	brokers := startACLCluster(t).brokers
	for name, test := range map[string]func(aclCluster){
		"fetch revocation": aclCluster.testFetchRevocation,
		"join revocation":  aclCluster.testJoinRevocation,
		"view":             aclCluster.testView,
		"queue settings":   aclCluster.testQueueSettings,
		"queue skips":      aclCluster.testQueueSkips,
		"commands":         aclCluster.testCommands,
		"share revocation": aclCluster.testShareRevocation,
		"shared view":      aclCluster.testSharedView,
		"regex":            aclCluster.testRegexSubscription,
		"streams topics":   aclCluster.testStreamsTopics,
	} {
		t.Run(name, func(t *testing.T) { test(aclCluster{t, brokers, topicIDs{}}) })
	}
}

// testFetchRevocation parks an incremental fetch, which names no topic, on the leader and on both followers.
func (c aclCluster) testFetchRevocation() {
	leader := c.topic("revoked")
	c.grant("reader", acl.All, acl.Topic("revoked"))
	writer := c.as("reader", leader)
	writer.succeed(c.production("revoked", "early"))
	var readers []*aclConn
	var parked kmsg.Request
	for broker := range int32(3) {
		reader := c.as("reader", broker+1)
		first := reader.succeed(c.ids.request(kmsg.Fetch, 16, values{"topics": list("revoked"), "SessionEpoch": 0, "FetchOffset": 1}))
		parked = c.ids.request(kmsg.Fetch, 16, values{
			"Topics": nil, "SessionID": first.(*kmsg.FetchResponse).SessionID, "SessionEpoch": 1, "MinBytes": 1, "MaxWaitMillis": 600_000,
		})
		reader.send(parked)
		readers = append(readers, reader)
	}
	c.revoke("reader", acl.Topic("revoked"))
	writer.expect(c.production("revoked", "denied"), kerr.TopicAuthorizationFailed)
	c.as("admin", leader).succeed(c.production("revoked", "late"))
	for _, reader := range readers {
		resp := reader.receive(parked)
		if wantFirstError(c.t, resp, kerr.TopicAuthorizationFailed); holds(resp, "late") {
			c.t.Error("a parked fetch returned a record after the revocation")
		}
	}
}

func (c aclCluster) testJoinRevocation() {
	c.grant("reader", acl.Read, acl.Group("parked"))
	admin, member := c.as("admin", c.coordinator()), c.as("reader", c.coordinator())
	join := c.ids.request(kmsg.JoinGroup, 3, values{
		"Group": "parked", "SessionTimeoutMillis": 600_000, "RebalanceTimeoutMillis": 600_000, "ProtocolType": "test", "Name": "p",
	})
	first := values{"Group": "parked", "Generation": 1, "MemberID": admin.succeed(join).(*kmsg.JoinGroupResponse).MemberID}
	member.send(join)
	admin.until(c.ids.request(kmsg.Heartbeat, 0, first), func(summary string) bool { return summary != "" })
	c.revoke("reader", acl.Group("parked"))
	admin.succeed(c.ids.request(kmsg.LeaveGroup, 0, first))
	wantFirstError(c.t, member.receive(join), kerr.GroupAuthorizationFailed)
}

// TestACLsSurviveSnapshotAndRestart changes 10,000 ACLs while a broker is down. That broker must enforce them from
// its first request on, and so must every broker after all were killed.
func TestACLsSurviveSnapshotAndRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startACLCluster(t, "metadata.log.max.record.bytes.between.snapshots=4096")
		c.grant("reader", acl.Describe, acl.Topic("old"))
		c.brokers[2].Kill()
		var topics []acl.Resource
		for n := range 10_000 {
			topics = append(topics, acl.Topic(fmt.Sprint("topic-", n)))
		}
		c.grant("shop", acl.Describe, topics...)
		c.revoke("reader", acl.Topic("old"))
		check := func(broker int32) {
			c.as("reader", broker).expect(c.ids.request(kmsg.Metadata, 9, values{"topics": list("old")}), kerr.TopicAuthorizationFailed)
			c.as("shop", broker).expect(c.ids.request(kmsg.Metadata, 9, values{"topics": list("topic-9999")}), kerr.UnknownTopicOrPartition)
		}
		c.brokers[2].Restart()
		check(3)

		c.as("admin", 1).until(kmsg.NewPtrApiVersionsRequest(), func(string) bool {
			files, _ := filepath.Glob(filepath.Join(c.brokers[0].DataDir(), "*", "*.checkpoint"))
			return slices.ContainsFunc(files, func(name string) bool {
				snapshot, _ := os.ReadFile(name)
				return bytes.Contains(snapshot, []byte("topic-9999"))
			})
		})
		for _, b := range c.brokers {
			b.Kill()
		}
		cluster.StartAll(t, c.brokers)
		for broker := range int32(3) {
			check(broker + 1)
		}
		c.awaitACLs("shop")
		c.sluice("admin", 0, "deleted 1000 ACLs", "acl delete --principal shop --yes")
		c.sluice("admin", 3, "no ACL matches", "acl delete --principal reader --yes")
	})
}
