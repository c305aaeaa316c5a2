//go:build synctests

package main

import (
	"bytes"
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	forever  time.Duration = math.MaxInt64
	password               = "long-enough-to-be-the-secret-of-the-peers"
)

// state is something that the cluster must keep for a time after its creation, and no longer.
type state struct {
	name   string
	lasts  time.Duration
	exists func() bool
}

type agingCluster struct {
	*site.Site
	ctx    context.Context
	bucket string
	client *kgo.Client
	admin  *kadm.Client
}

func startAging(t *testing.T, brokers int) *agingCluster {
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte(password), 0o600))

	c := &agingCluster{ctx: t.Context(), bucket: t.TempDir()}
	c.Site = site.Start(t, brokers, "sluice.remote.url=file://"+c.bucket, "sluice.peer.secret.file="+secret,
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"sluice.bootstrap.scram=SCRAM-SHA-512=[name=user,password="+password+"]", "delegation.token.secret.key=key",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	).With("--user", "user", "--password-file", secret, "--sasl-mechanism", "SCRAM-SHA-512")
	c.ClientOpts = []kgo.Opt{
		kgo.SASL(scram.Auth{User: "user", Pass: password}.AsSha512Mechanism()), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	c.connect()
	return c
}

func (c *agingCluster) connect() {
	c.client = c.Connect()
	c.admin = kadm.NewClient(c.client)
}

func (c *agingCluster) createStates() []state {
	c.Sluice("topic create kept -p 1 -c retention.ms=-1")
	c.produce("kept", "key", []byte("value"))
	return slices.Concat(c.records(), c.producers(), c.groups(), c.tokens(), c.objects())
}

func (c *agingCluster) produce(topic, key string, value []byte) {
	c.Must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr())
}

// hasKey returns whether a consumer gets a key.
func (c *agingCluster) hasKey(topic, key string) func() bool {
	return func() bool { return strings.Contains(c.Sluice("consume -e -f %k "+topic), key) }
}

// stores returns whether any file of the brokers' partitions or of the bucket has a text.
func (c *agingCluster) stores(text string) func() bool {
	return func() bool {
		names := filesUnder(c.bucket)
		for i := range c.Brokers {
			names = append(names, c.Files(i+1, "*-0*/*")...)
		}
		return slices.ContainsFunc(names, func(name string) bool {
			content, _ := os.ReadFile(name) // A running broker may remove files.
			return bytes.Contains(content, []byte(text))
		})
	}
}

func (c *agingCluster) records() []state {
	c.Sluice("topic create plain -p 1")
	c.produce("plain", "plain-record", nil)

	c.Sluice("topic create compacted -p 1 -c cleanup.policy=compact -c segment.bytes=1048576")
	c.produce("compacted", "live", []byte("value"))
	c.produce("compacted", "deleted", []byte("superseded-value"))
	c.produce("compacted", "deleted", nil)
	for range 2 { // rolls the segment
		c.produce("compacted", "filler", make([]byte, 600_000))
	}

	return []state{
		{"a record", week, c.hasKey("plain", "plain-record")},
		{"its segment", week, c.stores("plain-record")},
		{"a record without retention", forever, c.hasKey("kept", "key")},
		{"a compacted record", forever, c.hasKey("compacted", "live")},
		{"a superseded record", 0, c.stores("superseded-value")},
		{"a tombstone", day, c.hasKey("compacted", "deleted")},
	}
}

func (c *agingCluster) producers() (all []state) {
	for _, id := range []string{"committed", "abandoned"} {
		producer := c.Connect(kgo.TransactionalID(id))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(c.ctx, &kgo.Record{Topic: "kept"}).FirstErr())
		if id == "committed" {
			c.Must(producer.EndTransaction(c.ctx, kgo.TryCommit))
		}
		producer.Close()

		all = append(all, state{"the transactional id " + id, week, func() bool {
			listed, err := c.admin.ListTransactions(c.ctx, nil, nil)
			c.Must(err)
			return slices.Contains(listed.TransactionalIDs(), id)
		}})
	}

	count := func() int {
		described, err := c.admin.DescribeProducers(c.ctx, kadm.TopicsSet{"kept": {0: {}}})
		c.Must(err)
		return len(described.SortedProducers())
	}
	return append(all,
		state{"every producer", day, func() bool { return count() == 3 }},
		state{"any producer", day, func() bool { return count() > 0 }})
}

func (c *agingCluster) groups() (all []state) {
	for _, opts := range [][]kgo.Opt{
		{kgo.ConsumerGroup("classic"), kgo.ConsumeTopics("kept")},
		{kgo.ShareGroup("share"), kgo.ConsumeTopics("kept")},
	} {
		member := c.Connect(opts...)
		ctx, cancel := context.WithTimeout(c.ctx, 20*time.Second)
		member.PollFetches(ctx)
		cancel()
		member.Close()
	}
	c.joinAndVanish()

	listed := func(group string) func() bool {
		return func() bool {
			groups, err := c.admin.ListGroups(c.ctx)
			c.Must(err)
			return slices.Contains(groups.Groups(), group)
		}
	}
	for _, group := range []string{"simple", "classic", "consumer", "streams"} {
		var offsets kadm.Offsets
		offsets.AddOffset("kept", 0, 1, -1)
		c.Eventually(func() error { return c.admin.CommitAllOffsets(c.ctx, group, offsets) }) // once the session has expired

		all = append(all, state{"the group " + group, forever, listed(group)}, state{"the offset of " + group, forever, func() bool {
			fetched, err := c.admin.FetchOffsets(c.ctx, group)
			c.Must(err)
			return len(fetched) > 0
		}})
	}

	c.Sluice("topic create trimmed -p 1")
	c.Sluice("group seek passed --topic trimmed --to start")
	c.produce("trimmed", "key", []byte("value"))
	c.Sluice("topic trim trimmed --to end --yes")
	return append(all, state{"a share group", forever, listed("share")}, state{"a group that the log start has passed", week, listed("passed")})
}

// joinAndVanish gives a consumer group and a streams group a member that sends one heartbeat.
func (c *agingCluster) joinAndVanish() {
	const member = "AAAAAAAAAAAAAAAAAAAAAQ"
	coordinator := c.client.Broker(int(c.admin.FindGroupCoordinators(c.ctx, "consumer")["consumer"].NodeID)) // of every group

	consumer, err := (&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "consumer", MemberID: member, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{"kept"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}).RequestWith(c.ctx, coordinator)
	c.Must(err)
	c.Must(kerr.ErrorForCode(consumer.ErrorCode))

	none := []kmsg.TaskIDs{}
	sources := []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"kept"}}}
	streams, err := (&kmsg.StreamsGroupHeartbeatRequest{
		Group: "streams", MemberID: member, ProcessID: new(member), RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: sources},
	}).RequestWith(c.ctx, coordinator)
	c.Must(err)
	c.Must(kerr.ErrorForCode(streams.ErrorCode))
}

func (c *agingCluster) tokens() []state {
	create := func(renew bool) func() bool {
		token, err := c.admin.CreateDelegationToken(c.ctx, kadm.CreateDelegationToken{})
		c.Must(err)
		return func() bool {
			valid, err := c.admin.DescribeDelegationTokens(c.ctx)
			c.Must(err)
			exists := slices.ContainsFunc(valid, func(t kadm.DelegationToken) bool { return t.TokenID == token.TokenID })
			if exists && renew { // The checks are less than a day apart.
				_, err = c.admin.RenewDelegationToken(c.ctx, token.HMAC, day)
				c.Must(err)
			}
			return exists
		}
	}
	return []state{{"a token", day, create(false)}, {"a renewed token", week, create(true)}}
}

func (c *agingCluster) objects() []state {
	for _, topic := range []string{"tiered", "dropped"} {
		c.Sluice("topic create -p 1 -c remote.storage.enable=true " + topic)
		c.produce(topic, topic+"-record", nil)
	}
	time.Sleep(11 * time.Minute)
	c.Sluice("topic delete dropped --yes")

	dir := filepath.Join(c.bucket, "backups")
	backups := filesUnder(dir)
	if len(backups) == 0 {
		c.T.Fatal("no backup was written")
	}
	return []state{
		{"a tiered record", week, c.hasKey("tiered", "tiered-record")},
		{"its object", week, c.stores("tiered-record")},
		{"the files and objects of a deleted topic", 0, c.stores("dropped-record")},
		{"the first backup", day, func() bool { return slices.Contains(filesUnder(dir), backups[0]) }},
		{"any backup", forever, func() bool { return len(filesUnder(dir)) > 0 }},
	}
}
