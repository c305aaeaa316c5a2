package operations

import (
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// exportsOnce waits until exactly one running node has a series, with this value.
func (s *rig) exportsOnce(series, value string) {
	s.T.Helper()
	s.Poll(series+" to be "+value, func() bool {
		found := regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(series)+` (.*)$`).FindAllStringSubmatch(s.GetAll("/metrics"), -1)
		return len(found) == 1 && found[0][1] == value
	})
}

// TestProblemsOfAnOutage also checks the metrics with kafka_exporter's names, with and without a controller.
func TestProblemsOfAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("one", "3")
		s.placeTopic("all", "1,2,3", "-c min.insync.replicas=3")
		s.placeTopic("usual", "1,2,3")
		s.exportsOnce("kafka_brokers", "3")
		s.Brokers[2].Kill()
		cleared := []func(){s.Problem("broker_fenced"), s.Problem("leaderless"), s.Problem("under_min_isr"), s.Problem("under_replicated")}
		s.exportsOnce("kafka_brokers", "2")
		s.exportsOnce(`kafka_topic_partition_leader{partition="0",topic="one"}`, "-1")
		s.Brokers[1].Kill()
		cleared = append(cleared, s.Problem("no_controller"), s.Problem("broker_unreachable"))
		s.Responds(s.Brokers[0].HTTP(), "/metrics", http.StatusOK, `sluice_problems{kind="leader_unknown"`) // It cannot tell a crash from a cut.
		s.exportsOnce("kafka_brokers", "1")
		s.exportsOnce(`kafka_topic_partitions{topic="usual"}`, "1")
		s.exportsOnce(`kafka_topic_partition_under_replicated_partition{partition="0",topic="usual"}`, "1")
		s.Start(2, 3)
		for _, await := range cleared {
			await()
		}
		s.NoProblems()
		s.exportsOnce("kafka_brokers", "3")
	})
}

// TestTransactionThatNeverEnds follows one group through the diagnosis of its lag.
func TestTransactionThatNeverEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, "transaction.max.timeout.ms=18000", "transaction.two.phase.commit.enable=true")
		s.placeTopic("t", "1,2,3")
		s.Sluice("group seek g -t t --to start")
		s.Await(`(?s)rates: consumed 0/s.*last commit: .*cause: Stopped\. The group has no members`, "group describe g")
		s.Responds(s.Brokers[1].HTTP(), "/api/v1/groups/g", http.StatusOK, `"stopped"`)
		s.Sluice("group seek g -t t --to end")

		producer := s.Connect(kgo.TransactionalID("lost"), kgo.TransactionTimeout(18*time.Second))
		s.Must(producer.BeginTransaction())
		s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		s.Sluice("txn prepare lost")
		time.Sleep(10 * time.Second) // Polling health until each limit passes would cost seconds of CPU.
		open := s.Problem("transaction_open")
		time.Sleep(7 * time.Second)
		hung := s.Problem("transaction_hung")
		s.Expect(1, `(?s)wait for a transaction.*: t/0.*sluice txn abort ID`, "cluster health")
		s.Expect(0, `cause: Blocked\. The open transaction lost`, "group describe g")
		s.Healthy()
		s.Sluice("txn abort lost --yes")
		hung()
		open()
		s.Await(`t +0 +100 +102 +2 +0s`, "group describe g")
		s.exportsOnce(`kafka_consumergroup_lag_seconds{consumergroup="g",partition="0",topic="t"}`, "0")
	})
}

// TestQueueWithoutItsCoordinator stops the only replica of the queue's state.
func TestQueueWithoutItsCoordinator(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
			"share.coordinator.state.topic.min.isr=1", "offsets.topic.num.partitions=1")
		s.Sluice("queue create jobs -p 1 -r 3")
		s.Produce("jobs", 0, 1)
		s.Sluice("consume jobs --share -g jobs -n 1")
		coordinator := s.Leader("__share_group_state")
		coordinator.Kill()
		s.Produce("jobs", 1, 2)
		s.Leader("jobs").Restart() // The next leader must load the state.
		worker := s.Connect(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"))
		cleared, checked := s.Problem("queue_stalled"), s.Problem("retention_unknown")
		coordinator.Restart()
		cleared()
		checked()
		if got := worker.PollFetches(t.Context()).Records(); len(got) != 1 || string(got[0].Value) != "1" {
			t.Errorf("the worker received %v", got)
		}
	})
}

// TestViewAndItsAuthor turns ACLs on under a view, and then takes its source from the author.
func TestViewAndItsAuthor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		web := cluster.FreeAddress(t)
		s := emptySite(t, 1, "sluice.http.listeners="+web)
		s.Sluice("topic create pay")
		s.Sluice("topic create paid -c view.source=pay -c view.filter=key='a'")
		s.Brokers[0].Override("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		s.Brokers[0].Override("allow.everyone.if.no.acl.found=true")
		s.Start(1)
		recorded := s.Problem("no_author")
		s.Sluice("acl take-over --no-author")
		recorded()
		const denial = " --principal ANONYMOUS --operation read --topic pay"
		s.Sluice("acl create --deny" + denial)
		allowed := s.Problem("author_denied")
		s.Expect(1, "ANONYMOUS", "cluster health")
		s.Responds(web, "/readyz?verbose", http.StatusOK, "there is a problem of kind author_denied") // and not the author's name
		s.Sluice("acl delete --yes" + denial)
		allowed()
	})
}

// withFullFollower returns a cluster in which t/0 has a replica on broker 3 that runs, but cannot store the latest records.
func withFullFollower(t *testing.T, overrides ...string) *rig {
	s := emptySite(t, 3, append(overrides, noBalancer)...)
	s.placeTopic("t", "1,2,3", "-c min.insync.replicas=1")
	s.Brokers[2].Override("sluice.disk.reserve.bytes=1000000000000000")
	s.Start(3)
	s.reports("free disk space on broker 3")
	s.Produce("t", 100, 110)
	return s
}

func TestReplicaThatCannotCatchUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := withFullFollower(t, "replica.lag.time.max.ms=600000")
		cleared := s.Problem("catching_up")
		s.Expect(1, `(?s)has not caught up: t/0.*free disk space on broker 3`, "cluster health")
		s.Brokers[2].Override("sluice.disk.reserve.bytes=0")
		s.Start(3)
		cleared()
		s.NoProblems()
	})
}

// TestLeaderWithoutAMajorityInSync relies on broker 3, whose responses keep the leader from stepping down.
func TestLeaderWithoutAMajorityInSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := withFullFollower(t, "replica.lag.time.max.ms=2000")
		s.reports("under-replicated: t/0")
		s.Stop(2)
		cleared := s.Problem("no_quorum")
		s.reports("restart broker 2 with its data directory")
		s.Start(2)
		cleared()
		s.Produce("t", 110, 120)
		s.Holds("t", 0, 120)
	})
}

func TestBrokerWithoutTheClientsListener(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "3")
		s.Bootstrap = s.Brokers[0].Address()
		third := s.Brokers[2]
		third.Override("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT")
		third.Override("listeners=OTHER://" + third.Address())
		s.Start(3)
		cleared := s.Problem("broker_missing")
		s.Expect(1, "start broker 3 with a listener of the name that this client uses", "cluster health")
		third.Override("listeners=PLAINTEXT://" + third.Address())
		s.Start(3)
		cleared()
		s.Holds("t", 0, 100)
	})
}
