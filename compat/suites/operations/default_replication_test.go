package operations

import (
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func awaitReplicas(s *site.Site, want map[string]int) {
	s.T.Helper()
	admin := kadm.NewClient(s.Connect())
	s.Eventually(func() error {
		topics, err := admin.ListTopicsWithInternal(s.T.Context())
		for name, replicas := range want {
			if got := topics[name].Partitions[0].Replicas; err == nil && len(got) != replicas {
				err = fmt.Errorf("%s has the replicas %v, want %d", name, got, replicas)
			}
		}
		return err
	})
}

// TestThreeReplicasByDefault creates topics while a broker is down, and then loses the disk of a leader.
func TestThreeReplicasByDefault(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Expect(0, `default.replication.factor +3`, "config get broker default.replication.factor")

		s.Stop(3)
		s.Sluice("topic create orders")
		s.Sluice("topic create scratch -r 1")
		s.Sluice("queue create jobs")
		s.Must(s.Connect(kgo.AllowAutoTopicCreation()).ProduceSync(t.Context(), &kgo.Record{Topic: "auto"}).FirstErr())
		s.Produce("orders", 0, 100)
		awaitReplicas(s, map[string]int{"orders": 3, "scratch": 1, "jobs": 3, "dlq.jobs": 3, "auto": 3})

		s.Sluice("topic delete scratch --yes")
		s.Start(3)
		s.Healthy()
		leader := s.Leader("orders")
		leader.Kill()
		s.Must(os.RemoveAll(leader.DataDir()))
		s.Holds("orders", 0, 100)
	})
}

// TestTopicsOfTheFirstBroker creates topics when only one of three brokers has joined its dedicated controller.
func TestTopicsOfTheFirstBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		controllers, brokers := cluster.NewSeparate(t, 1, 3, cluster.Options{ReadyWithin: site.Patience})
		cluster.StartAll(t, append(controllers, brokers[0]))
		s := site.Of(t, brokers...)
		s.Sluice("topic create orders")
		s.Sluice("topic create scratch -r 1")
		s.Produce("orders", 0, 100)

		s.Start(2, 3)
		awaitReplicas(s, map[string]int{"orders": 3, "scratch": 1})
		admin := kadm.NewClient(s.Connect())
		s.Poll("the new replicas to become voters", func() bool {
			moving, err := admin.ListPartitionReassignments(t.Context(), kadm.TopicsSet{"orders": {0: {}}})
			return err == nil && len(moving.Sorted()) == 0
		})

		s.Brokers[0].Kill()
		s.Holds("orders", 0, 100)
	})
}
