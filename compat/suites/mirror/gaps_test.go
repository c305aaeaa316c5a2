package mirror

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func gapNames(s mirrors.Status) (names []string) {
	for _, g := range s.Gaps {
		names = append(names, g.Name)
	}
	return names
}

// join adds a member to a group. It commits nothing.
func (s *side) join(group, topic string) *kgo.Client {
	c := s.Connect(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	s.Await(group+`\s.*Stable`, "group list")
	return c
}

func TestPromotionIsAllOrNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := startSite(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
			"log.message.timestamp.after.max.ms=9223372036854775807")
		s := startSite(t, 3)
		old.Sluice("topic create orders -p 1")
		old.write(old.kafka, "orders", 0, 10)
		old.Sluice("config set group workers share.order=key")
		old.Sluice("group seek workers --share --topic orders --to 2")
		s.Sluice("config set group workers share.order=none")
		old.Sluice("acl create --principal other --operation describe --cluster")

		s.Expect(0, "may hide groups.*--accept groups", "mirror create m --from "+old.Bootstrap)
		member := s.join("billing", "orders")
		old.commit("billing", "orders", 6)
		want := []string{"group-settings:workers", "groups", "positions:billing"}
		s.Poll("the status to list the gaps", func() bool { return slices.Equal(gapNames(site.JSON[mirrors.Status](s.Site, "mirror status m")), want) })
		const listed = `(?s)share.order is "none" here and "key" on the source.*may hide groups.*group billing: .*has members on this cluster; stop them`
		s.Expect(4, listed, "mirror promote m --dry-run")
		s.Expect(4, listed, "mirror promote m --yes")
		s.Expect(2, "cannot accept", "mirror promote m --yes --accept records")
		s.Expect(4, `gaps prevent the promotion \(positions:billing\)`, "mirror promote m --yes --accept groups --accept group-settings")
		s.Expect(0, `m +active`, "mirror list")

		member.Close()
		s.Sluice("config set group workers --unset share.order")
		s.Await("no gap prevents", "mirror promote m --dry-run --accept groups")
		s.Expect(0, `m +active`, "mirror list")
		old.write(old.kafka, "orders", 0, 10)
		s.Await(`(?s)is promoted.*accepted: .*\(gap groups\)`, "mirror promote m --yes --accept groups")
		s.equals(old, false, "orders")
		s.Must(s.hasOffset("billing", "orders", 6, -1))
		s.Expect(0, `share.order\W+key`, "config get group workers")
		s.Must(s.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: inAYear()}).FirstErr())
		for _, b := range s.Brokers {
			id, _, err := s.Connect(kgo.SeedBrokers(b.Address())).ProducerID(t.Context())
			if s.Must(err); id < 1<<40 {
				t.Errorf("a new producer has the id %d, which the source may have allocated", id)
			}
		}
	})
}

func TestMirrorWithoutGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSite(t, 1)
		old.Sluice("topic create orders -p 1")
		old.commit("billing", "orders", 0)
		old.grant(allow("copy", kadm.OpRead, kadm.OpDescribeConfigs).Topics("orders"))
		s.Expect(0, "may hide groups", "mirror create m --from "+old.secure+" --source-config "+old.properties)
		old.grant(allow("copy", kadm.OpDescribe).Clusters())
		s.Expect(4, "(?s)hides the settings of groups.*group billing: the source denies access", "mirror promote m --dry-run")
		s.Sluice("mirror alter m --groups=false")
		s.Sluice("mirror promote m --yes")
	})
}

func TestGroupSettingsNeedTheOwnersPermissions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSecured(t)
		old.Sluice("topic create jobs -p 1")
		old.Sluice("group seek workers --share --topic jobs --to 0")
		old.Sluice("config set group workers errors.deadletterqueue.topic.name=dlq.private errors.deadletterqueue.copy.record.enable=true")
		old.Sluice("config set group local share.filter=key='none'")
		old.Sluice("group seek local --share --topic jobs --to 0")
		s.Sluice("topic create dlq.private -p 1 -c errors.deadletterqueue.group.enable=true")
		s.Sluice("topic create own -p 1 -c retention.policy=acked -c retention.acked.groups=local")
		s.grant(allow("copy", kadm.OpAlter).Clusters())
		s.grant(allow("copy", kadm.OpCreate, kadm.OpWrite, kadm.OpRead).Topics("jobs"))
		s.grant(allow("copy", kadm.OpRead).Groups("*"))
		siteAt(t, s.secure).Sluice("mirror create m --from " + old.Bootstrap + " --command-config " + s.properties)

		s.Await("group workers: .*owner User:copy may not", "mirror status m")
		s.grant(allow("copy", kadm.OpAlterConfigs).Groups("*"))
		s.Await("(?s)group local: share.filter not copied, because the group also consumes the local topic own.*"+
			"group workers: .*need Write permission on the dead-letter topic", "mirror status m")
		s.grant(allow("copy", kadm.OpWrite).Topics("dlq.private"))
		s.Await("dlq.private", "config get group workers")
		s.Must(metadataHas(s.Brokers[0].DataDir(), `"deadLetterAuthor":{"principal":"User:copy"`))

		old.Sluice("topic create acked -p 1")
		s.grant(allow("copy", kadm.OpCreate, kadm.OpWrite, kadm.OpRead).Topics("acked"))
		s.awaitCopy(old, "acked")
		s.Sluice("topic alter acked -c retention.policy=acked -c retention.acked.groups=audit")
		old.Sluice("config set group audit share.filter=key='none'")
		old.Sluice("group seek audit --share --topic acked --to 0")
		s.Await("(?s)group audit: share.filter not copied: .*Delete permission.*group audit: .*needs Delete permission", "mirror status m")
		old.Sluice("config set group audit --unset share.filter share.auto.offset.reset=latest")
		s.Await("group audit: share.auto.offset.reset not copied: .*Delete permission", "mirror status m")
		s.Sluice("topic alter acked -c retention.acked.groups=workers")
		old.Sluice("config set group workers --unset errors.deadletterqueue.topic.name")
		s.Await("group workers: errors.deadletterqueue.topic.name not copied: .*Delete permission", "mirror status m")
	})
}

// Kafka with ZooKeeper and inter.broker.protocol.version below 2.8 offers Fetch by topic id, and reports zero ids.
func TestSourceWithoutTopicIDs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		relay, err := process.Listen("127.0.0.1:0")
		site.Must(t, err)
		address := cluster.FreeAddress(t)
		var hidden atomic.Pointer[[16]byte]
		var wg sync.WaitGroup
		t.Cleanup(func() { _ = relay.Close(); wg.Wait() })
		wg.Go(func() {
			for client, err := relay.Accept(); err == nil; client, err = relay.Accept() {
				wg.Go(func() { blankID(client, address, &hidden) })
			}
		})
		cluster.Start(t, cluster.Options{Address: address, ReadyWithin: site.Patience, Overrides: append([]string{
			"advertised.listeners=PLAINTEXT://" + relay.Addr().String(), "sluice.http.listeners=",
		}, fewShards...)})
		old, s := siteAt(t, relay.Addr().String()), startSite(t, 1)
		old.Sluice("topic create orders -p 1")
		old.write(old.kafka, "orders", 0, 10)
		topics, err := old.ListTopics(t.Context(), "orders")
		old.Must(err)
		hidden.Store(new([16]byte(topics["orders"].ID)))

		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Sluice("mirror promote m --yes")
		if got := len(s.committedRecords("orders")); got != 10 {
			t.Errorf("%d records were copied, want 10", got)
		}
	})
}

// blankID relays one connection, and replaces a topic id with zeros in the responses.
func blankID(client net.Conn, address string, id *atomic.Pointer[[16]byte]) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer func() { _ = client.Close() }()
	broker, err := process.Dial(address)
	if err != nil {
		return
	}
	wg.Go(func() { _, _ = io.Copy(broker, client); _ = broker.Close() })
	for size := make([]byte, 4); err == nil; {
		if _, err = io.ReadFull(broker, size); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(size))
		if _, err = io.ReadFull(broker, frame); id.Load() != nil {
			frame = bytes.ReplaceAll(frame, id.Load()[:], make([]byte, 16))
		}
		if err == nil {
			_, err = client.Write(slices.Concat(size, frame))
		}
	}
}

// A mirror neither copies the protection of a topic, nor deletes more of a topic that the standby protects.
func TestMirrorKeepsAProtectedTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := startSite(t, 1)
		s := startSite(t, 3, "sluice.deletion.protection=true")
		old.Sluice("topic create orders -p 1 -c sluice.deletion.protection=false")
		old.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=jobs")
		old.write(old.kafka, "orders", 0, 10)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "orders")
		s.Expect(5, "sluice.deletion.protection", "topic delete orders --yes")

		s.Await("acked", "config get topic jobs retention.policy")
		old.Sluice("config set group jobs share.filter=key='eu'")
		s.Await("'eu'", "config get group jobs share.filter")

		old.Sluice("topic alter orders -c retention.ms=86400000 -c max.message.bytes=5000000 --yes")
		s.Poll("the status to name the setting", func() bool {
			return strings.Contains(s.Try("mirror status m").Stdout, "sluice.deletion.protection")
		})
		old.write(old.kafka, "orders", 0, 10)
		s.awaitCopy(old, "orders")
		s.Await("5000000", "config get topic orders max.message.bytes")
		s.Expect(0, "604800000", "config get topic orders retention.ms")
		s.Expect(4, "retention.ms; remove them on the source, or set sluice.deletion.protection=false", "mirror promote m --dry-run")

		s.Sluice("topic alter orders -c sluice.deletion.protection=false")
		s.Await("86400000", "config get topic orders retention.ms")
	})
}
