package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestTopicsThatTheMirrorDoesNotSeeAreGaps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSite(t, 1)
		old.Sluice("topic create orders -p 1")
		old.Sluice("topic create billing -p 1")
		old.grant(allow("copy", kadm.OpRead, kadm.OpDescribeConfigs).Topics("orders"))
		s.Sluice("mirror create m --groups=false --topics order.+x --from " + old.secure + " --source-config " + old.properties)
		s.Expect(4, "no topic that matches", "mirror promote m --yes")
		s.Sluice("mirror alter m --topics orders|billing")
		s.Expect(4, `gaps prevent the promotion \(topics:billing\)`, "mirror promote m --yes")
		s.Sluice("mirror promote m --yes --accept topics:billing")
	})
}

func TestGroupsWithoutACoordinatorAreAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 3, "offsets.topic.replication.factor=1"), startSite(t, 1)
		old.Sluice("topic create orders -p 1 -r 3")
		old.write(old.kafka, "orders", 0, 10)
		for i := range 3 { // one in each shard
			old.commit(fmt.Sprint("billing", i), "orders", 6)
		}
		old.Brokers[2].Kill()
		survivor := siteAt(t, old.Brokers[0].Address())
		survivor.Poll("the source to drop the broker", func() bool {
			m, err := site.Metadata(t.Context(), survivor.kafka)
			return err == nil && len(m.Brokers) == 2
		})
		s.Sluice("mirror create m --from " + survivor.Bootstrap)
		s.awaitCopy(survivor, "orders")
		s.Expect(4, "the source omits the groups of __consumer_offsets", "mirror promote m --yes")
	})
}

func TestSharedProducerIDIsAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create orders -p 1")
		s.Sluice("topic create own -p 1")
		s.write(s.kafka, "own", 0, 1)

		// Clusters below level 13 issue the same ids. Here, the source's producer is given that of the other.
		id, _, err := s.kafka.ProducerID(t.Context())
		s.Must(err)
		site.Sequencer{Site: old.Site, ID: kafkaproto.ProducerID(id)}.Send("orders", 0, nil)

		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Expect(4, fmt.Sprintf("topic own: its producer %d has the id of a producer of the source", id), "mirror promote m --yes")
		s.Sluice("mirror promote m --yes --accept producer-ids")
	})
}

func TestRedriveAfterAForcedPromotion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create jobs -p 1")
		old.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
		old.Sluice("config set group workers share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs")
		old.Sluice("produce jobs", "rejected")
		old.work("workers", 1, "--ack reject")
		old.Await("", "consume dlq.jobs -n 1")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Await("no gap prevents", "mirror promote m --dry-run")
		s.awaitCopy(old, "dlq.jobs")
		s.awaitCopy(old, "jobs")
		old.Stop()
		s.Sluice("mirror promote m --force --yes")

		// The source's id must also survive the next move.
		next := startSite(t, 1)
		next.Sluice("mirror create m --from " + s.Bootstrap)
		next.Sluice("mirror promote m --yes")
		for _, promoted := range []*site.Site{s.Site, next.Site} {
			promoted.Sluice("redrive dlq.jobs")
			promoted.Expect(0, "^rejected", "consume jobs -o 1 -n 1")
		}
	})
}

func TestDryRunNeedsEveryLocalCoordinator(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 3, "offsets.topic.replication.factor=1", "default.replication.factor=3")
		old.Sluice("topic create orders -p 1")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Await("no gap prevents", "mirror promote m --dry-run")
		s.Brokers[2].Kill()
		survivor := siteAt(t, s.Brokers[0].Address())
		survivor.Eventually(func() error {
			_, err := survivor.Match(4, "a group coordinator of this cluster is unavailable", "mirror promote m --dry-run")
			return err
		})
	})
}

func TestNewTopicThatTheLoginCannotSeeIsAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSite(t, 1)
		old.Sluice("topic create orders -p 1")
		old.grant(allow("copy", kadm.OpRead, kadm.OpDescribeConfigs).Topics("orders"))
		s.Expect(0, "may hide topics", "mirror create m --groups=false --from "+old.secure+" --source-config "+old.properties)
		old.grant(allow("copy", kadm.OpDescribe).Clusters())
		s.Await("no gap prevents", "mirror promote m --dry-run")

		old.Sluice("topic create refunds -p 1")
		s.Expect(4, `gaps prevent the promotion \(hidden:refunds\)`, "mirror promote m --yes")
		s.Await("refunds.*denies access", "mirror status m")

		denials := func() int { return strings.Count(old.Brokers[0].Output(), `"event":"denial"`) }
		time.Sleep(2 * time.Minute) // The audit log reports repeats at the end of a window.
		before := denials()
		time.Sleep(3 * time.Minute)
		if after := denials(); before == 0 || after != before {
			t.Errorf("the source had audited %d denials, and now %d", before, after)
		}
		if out := s.Sluice("cluster health"); strings.Contains(out, "fails to copy") {
			t.Errorf("a topic that ACLs exclude is a problem: %s", out)
		}
		s.Expect(0, "refunds.*denies access", "mirror status m")
		s.Sluice("mirror alter m --topics ord.*")
		s.Await("is promoted", "mirror promote m --yes")
	})
}

func TestAnchoredPatternUnderPrefixedACLsHasNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSite(t, 1)
		old.Sluice("topic create shop.orders stock.items -p 1")
		old.grant(allow("copy", kadm.OpRead, kadm.OpDescribeConfigs).Topics("shop.", "stock.").ResourcePatternType(kadm.ACLPatternPrefixed))
		s.Sluice("mirror create m --groups=false --topics ^shop[.].*|^stock[.].* --from " + old.secure + " --source-config " + old.properties)
		s.Await("no gap prevents", "mirror promote m --dry-run")

		s.Sluice("mirror alter m --topics ^shop[.].*|^staff[.].*")
		s.Expect(4, `gaps prevent the promotion \(hidden\)`, "mirror promote m --yes")
		s.Await("is promoted", "mirror promote m --yes --accept hidden")
	})
}

func TestOnlyAMirrorOfAllTopicsIsSuggestedAWildcard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSite(t, 1)
		old.Sluice("topic create orders idle -p 1")
		old.Sluice("acl create --principal * --operation all --topic * --group *")
		wildcard := func() bool {
			time.Sleep(30 * time.Second)
			_, err := old.Match(0, `topic: ["']\*`, "acl suggest --principal copy")
			return err == nil
		}

		s.Sluice("mirror create m --groups=false --topics orders --from " + old.secure + " --source-config " + old.properties)
		if wildcard() {
			t.Errorf("a mirror of one topic gets:\n%s", old.Sluice("acl suggest --principal copy"))
		}
		s.Sluice("mirror alter m --topics .*")
		if !wildcard() {
			t.Errorf("a mirror of all topics gets:\n%s", old.Sluice("acl suggest --principal copy"))
		}
	})
}
