package security

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestCordon cordons one of three brokers and restarts it.
//
// Dynamic settings: cordoned.log.dirs.
func TestCordon(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers := cluster.StartSeveral(t, 3, cluster.Options{ReadyWithin: time.Minute})
		client := tlsNode{Broker: brokers[1]}.client(t, nil)
		createOrders(t, client)
		admin := kadm.NewClient(client)
		s := brokerSettings{t, admin}
		s.alter("must be present in log.dirs", "cordoned.log.dirs="+brokers[1].DataDir())
		s.alter("must not contain other values", "cordoned.log.dirs=*,"+brokers[0].DataDir())
		s.alter("", "cordoned.log.dirs="+brokers[0].DataDir())
		brokers[0].Kill()
		brokers[0].Restart()
		produceOrder(t, client)

		if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "wide"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("three replicas on two uncordoned brokers: %v", err)
		}
		_, err := admin.CreateTopic(t.Context(), 6, 1, nil, "narrow")
		noError(t, err)
		var topics kadm.TopicDetails
		site.Poll(t, "the new topic", func() bool {
			topics, err = admin.ListTopics(t.Context(), "narrow")
			return err == nil && len(topics["narrow"].Partitions) == 6
		})
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if slices.Contains(p.Replicas, 1) {
				t.Errorf("partition %d is on the cordoned broker", p.Partition)
			}
		})
		reassign := func(topic string, replicas ...int32) error {
			results, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
			return errors.Join(err, results.Error())
		}
		if err := reassign("narrow", 1); !errors.Is(err, kerr.InvalidReplicaAssignment) {
			t.Errorf("reassignment to the cordoned broker: %v", err)
		}
		noError(t, reassign("orders", 3, 2, 1))
		if created, err := admin.CreateTopic(t.Context(), 1, -1, nil, "unset"); err != nil || created.ReplicationFactor != 2 {
			t.Errorf("the default on two uncordoned brokers: %+v, %v", created, err)
		}
		s.alter("", "cordoned.log.dirs")
		noError(t, reassign("narrow", 1))
		site.Poll(t, "the third replica", func() bool {
			topics, err = admin.ListTopics(t.Context(), "unset")
			return err == nil && len(topics["unset"].Partitions[0].ISR) == 3
		})
	})
}
