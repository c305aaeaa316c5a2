package security

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestDeniedElementsLeaveTheRestOfAList denies groups, and a topic that members of each protocol consume.
func TestDeniedElementsLeaveTheRestOfAList(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t)
		for _, topic := range list("t hidden spare") {
			s.Sluice("topic create -p 1 " + topic)
			s.Sluice("produce "+topic, site.Numbers(0, 7)...)
		}
		for _, group := range list("open secret") {
			s.Sluice("consume t -n 2 -g " + group)
		}
		for _, queue := range list("jobs secret-jobs") {
			s.Sluice("queue create -p 1 " + queue)
			s.Sluice("produce "+queue, site.Numbers(0, 3)...)
		}
		for _, member := range []kgo.Opt{kgo.ConsumerGroup("classic"), kgo.ShareGroup("share")} {
			s.Connect(kgo.SASL(plainLogin("admin")), kgo.ConsumeTopics("hidden"), member)
		}
		s.Await(`(?s)classic +Stable.*share +Stable`, "group list")
		s.Sluice("acl create --principal mona --operation describe --cluster --topic * --group *")
		s.Sluice("acl create --principal mona --operation delete --topic spare")
		s.Sluice("acl create --principal mona --deny --operation describe --topic hidden --group secret --group secret-jobs")

		mona, web := s.As(s.issuer, "mona"), s.bearer(s.issuer.Token("mona"))
		mona.Expect(0, `(?s)some lag is unknown: .* group "secret" is missing.*; 3 groups failed.*\nclassic [^\n]* - +\?\n.*\nopen [^\n]* 5 +Stopped\n`,
			"group list -o wide")
		if r := mona.Try("group describe classic"); strings.Contains(r.Stdout, "cause:") ||
			!strings.Contains(r.Stderr, "the lag of hidden/0 is unknown: you may not describe the topic") {
			t.Errorf("a group that reads a hidden topic: %+v", r)
		}
		mona.Expect(0, `(?s)"name": "jobs",[^}]*"lag": 3.*"name": "secret-jobs",[^}]*"lag": null`, "queue list -o json")
		listed := web.expect("/api/v1/groups", http.StatusOK, "")
		for group, lag := range map[string]string{"open": "5", "jobs": "3", "secret": "null", "classic": "null", "share": "null"} {
			if !regexp.MustCompile(`"name": "` + group + `",[^}]*"lag": ` + lag).MatchString(listed) {
				t.Errorf("the lag of %s is not %s: %s", group, lag, listed)
			}
		}
		web.expect("/topics/t/groups", http.StatusOK, ">open<")
		mona.Expect(0, "deleted", "topic delete spare --yes")

		s.Sluice("topic create -p 1 spare")
		_, _, err := s.Connect(kgo.SASL(plainLogin("admin")), kgo.TransactionalID("payments")).ProducerID(t.Context())
		s.Must(err)
		dialAs(t, s.Brokers[0].Address(), "admin").succeed(upsertUsers(t, "old"))
		for _, c := range []struct {
			as          *site.Site
			line, shown string
			status      int
			failed      string
		}{
			{mona, "topic describe hidden t", "t: 1 partition", 5, "topic hidden"},
			{mona, "topic replicas hidden t", "IN-SYNC", 5, "topic hidden"},
			{mona, "cluster log-dirs hidden t --by topic -o json", `"topic": "t"`, 5, "topic hidden"},
			{s.Site, "cluster log-dirs nothing t --by topic -o json", `"topic": "t"`, 3, `"nothing" does not exist`},
			{mona, "group describe secret open", "open", 5, `group "secret"`},
			{mona, "topic delete hidden spare --yes", "deleted topic spare", 5, "topic hidden"},
			{s.Site, "txn describe payments zero", "payments", 3, `"zero" does not exist`},
			{s.Site, "group delete classic open --yes", "deleted group open", 4, "classic"},
			{s.Site, "user delete nobody old --yes", "deleted user old", 3, `"nobody" does not exist`},
		} {
			r := c.as.Try(c.line)
			if r.Status != c.status || !strings.Contains(r.Stdout+r.Stderr, c.shown) || !strings.Contains(r.Stderr, c.failed) {
				t.Errorf("%s: %+v", c.line, r)
			}
		}
	})
}

// TestFailedBrokerLeavesTheRestOfAList has a broker that advertises an address at which nothing listens.
func TestFailedBrokerLeavesTheRestOfAList(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "auto.leader.rebalance.enable=false", "sluice.balancer.enable=false")
		s.Sluice("queue create -p 1 jobs")
		s.Sluice("topic create -p 1 spare")
		s.Sluice("produce jobs", "a")
		s.Sluice("consume jobs --share -g jobs -n 1")
		producer := s.Connect(kgo.TransactionalID("payments"))
		_, _, err := producer.ProducerID(t.Context())
		s.Must(err)
		s.Stop(3)
		time.Sleep(2 * time.Second) // Its leadership moves.
		s.Brokers[2].Override("advertised.listeners=PLAINTEXT://" + cluster.FreeAddress(t))
		s.Must(s.Brokers[2].Launch())
		rest := site.Of(t, s.Brokers[:2]...)
		time.Sleep(3 * time.Second)
		for line, element := range map[string]string{"group list": "jobs", "queue list": "jobs", "txn list": "payments"} {
			if r := rest.Try(line); r.Status != 6 || !strings.Contains(r.Stdout, element) || !strings.Contains(r.Stderr, "the list is incomplete") {
				t.Errorf("%s: %+v", line, r)
			}
		}
		rest.Expect(6, "unreachable", "queue delete jobs --force --yes")
		rest.Expect(0, "jobs: 1 partition", "topic describe jobs")
		rest.Expect(0, "(?s)active groups may be missing.*deleted topic spare", "topic delete spare --yes")
	})
}

// TestFailedCoordinatorLeavesTheOtherTransactions stops the only replica of some partitions of the transaction log.
func TestFailedCoordinatorLeavesTheOtherTransactions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=6")
		for _, id := range site.Numbers(0, 12) {
			_, _, err := s.Connect(kgo.TransactionalID("id-" + id)).ProducerID(t.Context())
			s.Must(err)
		}
		s.Stop(3)
		web := httpOf(t, s.Brokers[0])
		web.await("/api/v1/transactions", http.StatusServiceUnavailable, "")
		web.await("/api/v1/transactions?state=prepared", http.StatusServiceUnavailable, "")

		rest := site.Of(t, s.Brokers[:2]...)
		r := rest.Try("txn describe -o name id-" + strings.Join(site.Numbers(0, 12), " id-"))
		if shown := strings.Count(r.Stdout, "id-"); r.Status != 6 || shown == 0 || shown == 12 {
			t.Errorf("describing all ids: %+v", r)
		}
	})
}

// TestUnreachableNameLeavesTheOthers stops the only replica of the offsets of some groups.
func TestUnreachableNameLeavesTheOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3", "sluice.balancer.enable=false")
		s.Sluice("topic create -p 1 kept")
		s.Sluice("produce kept", "a")
		for _, group := range list("a b c") {
			s.Sluice("consume kept -n 1 -g " + group)
		}
		s.Stop(3)
		rest := site.Of(t, s.Brokers[:2]...)
		s.Poll("two of the three groups", func() bool {
			r := rest.Try("group describe a b c -o name")
			return r.Status == 6 && len(strings.Fields(r.Stdout)) == 2
		})
	})
}
