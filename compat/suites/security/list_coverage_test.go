//go:build synctests

package security

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

// startShards starts three brokers with a group and a transactional id in each of three shards.
func startShards(t *testing.T, replicas string, settings ...string) *site.Site {
	s := site.Start(t, 3, append(settings, "sluice.balancer.enable=false", "share.coordinator.state.topic.num.partitions=1",
		"offsets.topic.num.partitions=3", "offsets.topic.replication.factor="+replicas, "transaction.state.log.min.isr=1",
		"transaction.state.log.num.partitions=3", "transaction.state.log.replication.factor="+replicas)...)
	s.Sluice("topic create -p 1 events")
	s.Sluice("produce events", "first")
	for _, name := range list("a b c") {
		s.Sluice("consume events -n 1 -g " + name)
		_, _, err := s.Connect(kgo.TransactionalID(name)).ProducerID(t.Context())
		s.Must(err)
	}
	return s
}

func TestListsNameAnUnavailableShard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startShards(t, "1")
		for _, name := range list("d e f") {
			s.Sluice("queue create -p 1 -r 3 " + name)
		}
		s.Stop(3)
		time.Sleep(15 * time.Second) // It leaves the metadata, so no request fails.
		rest := site.Of(t, s.Brokers[:2]...)
		rest.Timeout = 0 // The default must leave time after the retries.

		const groups, transactions = `available for __consumer_offsets-\d`, `available for __transaction_state-\d`
		rest.Expect(6, transactions, "txn list")
		rest.Expect(6, transactions, "txn list --state prepared")
		rest.Expect(6, groups, "group list")
		rest.Expect(6, groups, "queue list")
		rest.Expect(0, groups, "topic delete events --yes")

		web := httpOf(t, s.Brokers[0])
		web.await("/api/v1/transactions?state=prepared", http.StatusServiceUnavailable, "__transaction_state-")
		web.await("/api/v1/groups", http.StatusServiceUnavailable, "__consumer_offsets-")

		queues := strings.Fields(rest.Try("queue list -o name").Stdout)
		queue := queues[0]
		progress := coord.PartitionOf("sluice-redrive-dlq."+queue, 3)
		if progress != coord.PartitionOf(queues[0], 3) && progress != coord.PartitionOf(queues[1], 3) {
			queue = queues[1] // A deletion needs the progress group.
		}
		rest.Expect(6, groups, "queue delete --yes "+queue)
		rest.Expect(0, groups, "queue delete --yes --force "+queue)
		rest.Sluice("topic describe dlq." + queue)

		s.Must(s.Brokers[2].Launch())
		if r := rest.Try("txn list -o name"); r.Status != 0 || r.Stdout != "a\nb\nc\n" {
			t.Errorf("while the broker returns: %+v", r)
		}
	})
}

func TestIsolatedCoordinatorCoversNoShard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startShards(t, "3")
		s.Healthy()
		ofGroups, ofTransactions := s.Connect().Broker(3), s.Connect().Broker(3)
		covered := func(tags *kmsg.Tags, code int16) int {
			if code != 0 {
				return 0
			}
			return len(coverage.Read(tags).Listed)
		}
		count := func() (groupShards, transactionShards int) {
			groups, transactions := kmsg.NewPtrListGroupsRequest(), kmsg.NewPtrListTransactionsRequest()
			coverage.Request(&groups.UnknownTags)
			coverage.Request(&transactions.UnknownTags)

			var g *kmsg.ListGroupsResponse
			done := make(chan error, 1)
			go func() {
				var err error
				g, err = groups.RequestWith(t.Context(), ofGroups)
				done <- err
			}()
			x, err := transactions.RequestWith(t.Context(), ofTransactions)
			s.Must(<-done)
			s.Must(err)
			return covered(&g.UnknownTags, g.ErrorCode), covered(&x.UnknownTags, x.ErrorCode)
		}
		if g, x := count(); g == 0 || x == 0 {
			t.Fatalf("broker 3 covers %d and %d shards, want some of each kind", g, x)
		}

		defer bubble.Cut(s.Brokers[2], s.Brokers[:2]...)()
		if g, x := count(); g+x > 0 {
			t.Errorf("without a majority, broker 3 covers %d and %d shards", g, x)
		}
		for _, line := range []string{"txn list -o name", "group list -o name"} {
			if r := site.Of(t, s.Brokers[:2]...).Try(line); r.Status != 0 || r.Stdout != "a\nb\nc\n" {
				t.Errorf("%s: %+v", line, r)
			}
		}
	})
}

func TestOutdatedBrokerDeniesNoTransaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const prepared = "/api/v1/transactions?state=prepared"
		s := site.Start(t, 3, "transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1",
			"transaction.state.log.min.isr=1")
		web := httpOf(t, s.Brokers[2])
		web.expect(prepared, http.StatusOK, "[]")

		heal := bubble.Cut(s.Brokers[2], s.Brokers[:2]...)
		time.Sleep(15 * time.Second)
		_, _, err := site.Of(t, s.Brokers[:2]...).Connect(kgo.TransactionalID("first")).ProducerID(t.Context())
		s.Must(err)

		outdated := site.Of(t, s.Brokers[2])
		outdated.Timeout = 0
		if r := outdated.Try("txn list -o name"); r.Status == 0 && r.Stdout != "first\n" {
			t.Errorf("a successful list is incomplete: %+v", r)
		}
		web.expect(prepared, http.StatusServiceUnavailable, "__transaction_state")
		web.expect("/api/v1/transactions/first", http.StatusServiceUnavailable, "__transaction_state")

		heal()
		web.await("/api/v1/transactions", http.StatusOK, "first")
	})
}

func TestMirrorKeepsTheACLsOfAnUnavailableShard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		acls := list("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS")
		source := startShards(t, "1", append(acls, strings.TrimSpace(peerSecretSetting(t)))...)
		source.Sluice("topic create orders -p 1 -r 3")
		source.Sluice("acl create --principal app --operation describe --group * --transactional-id *")
		source.Sluice("acl create --principal alice --operation describe --group a --transactional-id a")
		source.Sluice("acl create --principal carol --operation describe --group * --transactional-id *")
		source.Sluice("user block bob --yes")

		standby := site.Start(t, 1, acls...)
		standby.Sluice("mirror create m --acls --topics orders --from " + source.Servers())
		copied := func() int { return strings.Count(standby.Try("acl list").Stdout, "User:app") }
		site.Poll(t, "an ACL for each group and id", func() bool { return copied() == 6 })
		standby.Await("(?s)alice.*carol|carol.*alice", "acl list")
		standby.Await("bob", "user list --blocked")

		source.Stop(3)
		time.Sleep(30 * time.Second) // It leaves the metadata, so no request fails.
		if n := copied(); n != 6 {
			t.Errorf("%d of 6 ACLs are left", n)
		}
		standby.Await("ACLs are not copied.*no coordinator", "mirror status m")

		// The source's list of ACLs is complete, so revocations still follow.
		source.Sluice("acl delete --principal alice --yes")
		source.Sluice("acl delete --principal carol --yes")
		source.Sluice("user unblock bob")
		site.Poll(t, "only the ACLs of app", func() bool {
			left := standby.Sluice("acl list") + standby.Sluice("user list --blocked -o name")
			return !strings.Contains(left, "alice") && !strings.Contains(left, "carol") && !strings.Contains(left, "bob")
		})
		if n := copied(); n != 6 {
			t.Errorf("%d of 6 ACLs are left after the revocation of others", n)
		}
	})
}
