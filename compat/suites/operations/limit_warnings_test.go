package operations

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestProducerLimitIsAnnounced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "sluice.partition.max.producers=10")
		s.Sluice("topic create events -p 1")
		produce := func(producers int) (err error) {
			for range producers {
				err = errors.Join(err, s.Connect().ProduceSync(t.Context(), &kgo.Record{Topic: "events"}).FirstErr())
			}
			return err
		}

		s.Must(produce(7))
		web := s.Leader("events").HTTP()
		time.Sleep(10 * time.Second)
		s.Responds(web, "/metrics", http.StatusOK, "sluice_limit_used_ratio{limit=\"partition_producers\"} 0.7\n")
		s.Responds(web, "/metrics", http.StatusOK, "kafka_server_replicamanager_produceridcount 7\n")
		s.NoProblems()

		s.Must(produce(1))
		time.Sleep(10 * time.Second)
		cleared := s.Problem("limit_near")
		s.Expect(0, "80 % of the limit for the producer ids.*User:ANONYMOUS.*events/0", "cluster health")
		s.Responds(web, "/readyz", http.StatusOK, "")
		s.Responds(web, "/api/v1/safe-to-restart", http.StatusOK, "")

		if err := produce(3); !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("past the limit: %v", err)
		}
		s.Expect(1, "a partition has reached its limit for producer ids", "cluster health")

		s.Sluice("config set broker sluice.partition.max.producers=100")
		time.Sleep(10 * time.Second)
		cleared()
		s.NoProblems()
	})
}

func TestClientThatTakesManyProducerIDsIsListed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		client := s.Connect(kgo.ClientID("leaky"))
		take := func(ids int) {
			for range ids {
				_, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), client)
				s.Must(err)
			}
		}

		take(999)
		if out := s.Sluice("cluster clients"); strings.Contains(out, "leaky") {
			t.Errorf("listed too early: %s", out)
		}
		take(1)
		s.Expect(0, "(?s)many producer ids.*leaky@.*reuse producers", "cluster clients producer_ids")
	})
}

func TestLeakedClientsAreAnnounced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "group.share.max.share.sessions=5", "group.share.max.size=5", "offsets.topic.num.partitions=1",
			"share.coordinator.state.topic.num.partitions=1")
		s.Sluice("topic create jobs -p 1")
		var members []*kgo.Client
		for _, group := range []string{"quiet", "leaky", "leaky", "leaky"} {
			member := s.Connect(kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"))
			members = append(members, member)
			go member.PollFetches(t.Context())
		}
		time.Sleep(30 * time.Second)
		s.Await(`80 % of the limit for share sessions.*group "leaky"`, "cluster health")
		for _, member := range members {
			member.Close()
		}

		s.Sluice("config set broker max.connections=50")
		for range 41 {
			s.Must(s.Connect().Ping(t.Context()))
		}
		time.Sleep(10 * time.Second)
		s.Await(`limit for connections \(max.connections\).*"127.0.0.1"`, "cluster health")
	})
}

func TestGroupSizeIsAnnounced(t *testing.T) {
	for setting, join := range map[string]kgo.Opt{"group.max.size": kgo.ConsumerGroup("fleet"), "group.share.max.size": kgo.ShareGroup("fleet")} {
		t.Run(setting, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := site.Start(t, 1, setting+"=5", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
				s.Sluice("topic create jobs -p 1")
				add := func(members int) {
					for range members {
						go s.Connect(join, kgo.ConsumeTopics("jobs")).PollFetches(t.Context())
					}
					time.Sleep(30 * time.Second)
				}

				add(3)
				s.NoProblems()

				add(1)
				s.Await(`80 % of the limit for the members of a group \(`+setting+`\).*group "fleet"`, "cluster health")
			})
		})
	}
}
