package security

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// limitedKind is a kind of thing that users create. Each has its own user, whose things start with the user's name.
type limitedKind struct {
	user   string
	create func(name string) kmsg.Request
	free   func(name string) kmsg.Request // sent by the operator
	stored bool                           // the things outlive a restart
	broker int32
	code   *kerr.Error // POLICY_VIOLATION if nil
}

func (c aclCluster) limitedKinds(leader int32) []limitedKind {
	groups, source := c.coordinator(), list("source")
	find := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "x", CoordinatorType: 1}
	txns := c.as("admin", 1).succeed(find).(*kmsg.FindCoordinatorResponse).NodeID
	c.as("admin", txns).succeed(c.ids.request(kmsg.InitProducerID, 2, values{"TransactionTimeoutMillis": 60_000}))
	deleteGroup := func(name string) kmsg.Request { return &kmsg.DeleteGroupsRequest{Groups: list(name)} }
	deleteTopic := func(name string) kmsg.Request {
		return &kmsg.DeleteTopicsRequest{Version: 1, TopicNames: list(name), TimeoutMillis: 30_000}
	}
	consumer := func(name string, epoch int) kmsg.Request {
		return c.ids.request(kmsg.ConsumerGroupHeartbeat, 1, values{"Group": name, "MemberID": shareMember, "MemberEpoch": epoch,
			"RebalanceTimeoutMillis": 900_000, "topics": source, "Topics": []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
	}
	share := func(name string, epoch int) kmsg.Request {
		return c.ids.request(kmsg.ShareGroupHeartbeat, 1, values{"GroupID": name, "MemberID": shareMember, "MemberEpoch": epoch, "topics": source})
	}
	session := func(name string, epoch int) kmsg.Request {
		return &kmsg.ShareFetchRequest{Version: 1, GroupID: &name, MemberID: new(shareMember), ShareSessionEpoch: int32(epoch)}
	}
	return []limitedKind{
		{user: "offsets", broker: groups, stored: true, free: deleteGroup, create: func(name string) kmsg.Request {
			return c.ids.request(kmsg.OffsetCommit, 7, values{"Group": name, "Generation": -1, "topics": source})
		}},
		{user: "metadata", broker: groups, stored: true, free: deleteGroup, create: func(name string) kmsg.Request {
			return c.ids.request(kmsg.OffsetCommit, 7, values{"Group": name, "Generation": -1, "topics": source, "Metadata": strings.Repeat("m", 4000)})
		}},
		{user: "seeks", broker: groups, free: deleteGroup, create: func(name string) kmsg.Request {
			return c.ids.request(kmsg.AlterShareGroupOffsets, 0, values{"GroupID": name, "topics": source})
		}},
		{user: "classic", broker: groups, create: func(name string) kmsg.Request {
			return c.ids.request(kmsg.JoinGroup, 3, values{
				"Group": name, "SessionTimeoutMillis": 600_000, "RebalanceTimeoutMillis": 600_000, "ProtocolType": "test", "Name": "p",
			})
		}, free: func(name string) kmsg.Request {
			described := c.as("admin", groups).succeed(&kmsg.DescribeGroupsRequest{Groups: list(name)}).(*kmsg.DescribeGroupsResponse)
			return &kmsg.LeaveGroupRequest{Group: name, MemberID: described.Groups[0].Members[0].MemberID}
		}},
		{user: "consumer", broker: groups, create: func(name string) kmsg.Request { return consumer(name, 0) },
			free: func(name string) kmsg.Request { return consumer(name, -1) }},
		{user: "share", broker: groups, create: func(name string) kmsg.Request { return share(name, 0) }, free: func(name string) kmsg.Request {
			c.as("admin", groups).succeed(share(name, -1))
			return deleteGroup(name)
		}},
		{user: "streams", broker: groups, create: func(name string) kmsg.Request {
			return c.ids.request(kmsg.StreamsGroupHeartbeat, 0, streamsJoin(name, topology("source")))
		}, free: func(name string) kmsg.Request {
			return &kmsg.StreamsGroupHeartbeatRequest{Group: name, MemberID: shareMember, MemberEpoch: -1}
		}},
		{user: "sessions", broker: leader, code: kerr.ShareSessionLimitReached, create: func(name string) kmsg.Request { return session(name, 0) },
			free: func(name string) kmsg.Request { return session(name, -1) }},
		{user: "txns", broker: txns, stored: true, create: func(name string) kmsg.Request {
			return c.ids.request(kmsg.InitProducerID, 2, values{"TransactionalID": name, "TransactionTimeoutMillis": 1000})
		}, free: func(string) kmsg.Request {
			return c.alteration(kmsg.ConfigResourceTypeBroker, fmt.Sprint(txns), "sluice.transactional.id.purge.users=User:txns")
		}},
		{user: "topics", broker: 2, stored: true, free: deleteTopic, create: func(name string) kmsg.Request { return c.creation(name) }},
		{user: "settings", broker: 2, stored: true, create: func(name string) kmsg.Request {
			return c.alteration(kmsg.ConfigResourceTypeGroupConfig, name, "share.delay.header="+strings.Repeat("h", 2000))
		}, free: func(name string) kmsg.Request {
			return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}}}
		}},
		{user: "views", broker: 3, stored: true, free: deleteTopic, create: func(name string) kmsg.Request {
			return c.creation(name, "view.source=source", "view.filter=key != '"+strings.Repeat("k", 2000)+"'")
		}},
	}
}

func (k limitedKind) rejected(summary string) bool {
	code := kerr.PolicyViolation
	if k.code != nil {
		code = k.code
	}
	return strings.Contains(summary, fmt.Sprint("ErrorCode=", code.Code))
}

// fill creates things until the limit rejects one.
func (k limitedKind) fill(c aclCluster) {
	conn, full := c.as(k.user, k.broker), false
	for n := 0; !full; n++ {
		conn.until(k.create(fmt.Sprint(k.user, n)), func(summary string) bool {
			full = k.rejected(summary)
			return full || !strings.Contains(summary, "ErrorCode")
		})
		if full && n == 0 || n > 300 {
			c.t.Fatalf("%s: created %d, full: %t", k.user, n, full)
		}
	}
}

func startLimitedCluster(t *testing.T) (c aclCluster, leader int32) {
	users := list("other offsets metadata seeks classic consumer share streams sessions txns topics settings views")
	var jaas string
	for _, setting := range aclSettings(users...) {
		if strings.Contains(setting, "jaas") {
			jaas = setting
		}
	}
	c = startACLCluster(t, jaas, "sluice.user.max.bytes=30000", "group.share.max.share.sessions=8", "sluice.partition.max.producers=20")
	var bindings []acl.Binding
	for _, user := range users {
		for _, r := range []acl.Resource{acl.Topic("*"), acl.Group("*"), acl.TransactionalID("*")} {
			bindings = append(bindings, allowACL(user, acl.All, r))
		}
	}
	c.as("admin", 1).createACLs(bindings...)
	c.awaitACLs("views")
	return c, c.topic("source")
}

// TestUserLimits fills each kind of thing as one user. Another user and the operator still create theirs, and the
// operator frees the first user's.
//
// Dynamic settings: sluice.user.max.bytes, sluice.transactional.id.purge.users.
func TestUserLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, leader := startLimitedCluster(t)
		kinds := c.limitedKinds(leader)
		for _, k := range kinds {
			k.fill(c)
			c.as("other", k.broker).succeed(k.create("other-" + k.user))
			c.as("admin", k.broker).succeed(k.create("admin-" + k.user))
			if k.broker == kinds[0].broker && !strings.Contains(c.brokers[k.broker-1].Output(), "sluice.user.max.bytes (30000") {
				t.Errorf("%s: the log does not name the setting", k.user)
			}
			if !k.stored {
				c.as("admin", k.broker).succeed(k.free(k.user + "0"))
			}
		}
		c.as("offsets", kinds[0].broker).succeed(kinds[0].create("offsets0")) // work continues at the limit
		for _, k := range kinds {
			if !k.stored {
				c.as(k.user, k.broker).succeed(k.create(k.user + "a"))
			}
		}
		c.testFetchSessionLimit(leader)
		c.testProducerLimit(leader)
		grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "source", Count: 3}}}
		c.as("other", 1).expect(grow, kerr.PolicyViolation)
		auto := &kmsg.MetadataRequest{Version: 4, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
		c.as("topics", 1).expect(auto, kerr.PolicyViolation)

		for _, b := range c.brokers {
			b.Kill()
		}
		for _, b := range c.brokers {
			failOn(t, b.Launch())
		}
		for _, b := range c.brokers {
			failOn(t, b.AwaitReady())
		}
		for _, k := range c.limitedKinds(leader) {
			if !k.stored {
				continue
			}
			conn, next := c.as(k.user, k.broker), k.create(k.user+"-next")
			conn.until(next, func(summary string) bool {
				if !strings.Contains(summary, "ErrorCode") {
					t.Fatalf("%s: a restart has reset the limit", k.user)
				}
				return k.rejected(summary)
			})
			c.as("admin", k.broker).succeed(k.free(k.user + "0"))
			conn.succeed(next)
		}
		c.as("admin", 1).succeed(c.alteration(kmsg.ConfigResourceTypeBroker, "", "sluice.user.max.bytes=0"))
		conn := c.as("offsets", c.coordinator())
		for n := range 100 {
			conn.succeed(kinds[0].create(fmt.Sprint("unlimited", n)))
		}
	})
}

// testFetchSessionLimit checks that a user at the limit fetches without a session.
func (c aclCluster) testFetchSessionLimit(leader int32) {
	open := func(conn *aclConn) bool {
		return conn.succeed(c.ids.request(kmsg.Fetch, 16, values{"topics": list("source"), "SessionEpoch": 0})).(*kmsg.FetchResponse).SessionID != 0
	}
	conn, n := c.as("sessions", leader), 0
	for n < 100 && open(conn) {
		n++
	}
	if n == 0 || n == 100 || !open(c.as("other", leader)) {
		c.t.Errorf("the first user got %d fetch sessions, or the second none", n)
	}
}

// testProducerLimit checks that a user gets three quarters of a partition's producer ids.
func (c aclCluster) testProducerLimit(leader int32) {
	write := func(id kafkaproto.ProducerID, sequence int32) kmsg.Request {
		records := batchOf(batch.BuilderOptions{Producer: &batch.Producer{ID: id, BaseSequence: sequence}}, "k")
		return c.ids.request(kmsg.Produce, 13, values{"topics": list("source"), "Acks": -1, "Records": records})
	}
	conn := c.as("txns", leader)
	for id := range kafkaproto.ProducerID(15) {
		conn.succeed(write(1000+id, 0))
	}
	conn.expect(write(2000, 0), kerr.PolicyViolation)
	conn.succeed(write(1014, 1))
	c.as("other", leader).succeed(write(2000, 0))
}

// TestRefusedConnectionsAreAProblem reaches each limit, and closes the connections again so that the command can connect.
func TestRefusedConnectionsAreAProblem(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		for setting, client := range map[string]string{"max.connections": "and most new ones are those", "max.connections.per.ip": "most recently one"} {
			s.Sluice("config set broker " + setting + "=20")
			var leaked []frameConn
			for range 30 {
				leaked = append(leaked, dialFrames(t, s.Brokers[0].Address()))
			}
			time.Sleep(5 * time.Second)
			for _, c := range leaked {
				failOn(t, c.Close())
			}
			cleared := s.Problem("connections_refused")
			s.Expect(1, "because of "+setting+", "+client+" of ", "cluster health")
			s.Expect(0, "connection leak, or raise "+setting+`\b`, "cluster clients -o json")
			s.Sluice("config set broker " + setting + "=1000")
			cleared()
		}
	})
}
