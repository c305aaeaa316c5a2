//go:build synctests

package operations

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const acrossAnOcean = 150 * time.Millisecond

// placeFar puts some brokers across an ocean, and waits until the round trips of the start are forgotten.
func placeFar(brokers ...*cluster.Broker) {
	far := map[*cluster.Broker]time.Duration{}
	for _, b := range brokers {
		far[b] = acrossAnOcean
	}
	bubble.SetDistances(bubble.Distances{Far: far})
	time.Sleep(11 * time.Second)
}

func TestDistantFailoverTakesOneTerm(t *testing.T) {
	for name, c := range map[string]struct {
		firstFar int
		replicas string
	}{
		"all apart":             {firstFar: 0, replicas: "1,2,3"},
		"the successor is near": {firstFar: 2, replicas: "1,2,3"},
		"the successor is far":  {firstFar: 2, replicas: "1,3,2"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3)
				var topics []string
				for i := range 6 {
					topics = append(topics, fmt.Sprint("t", i))
					s.placeTopic(topics[i], c.replicas)
				}
				s.leadAll(1, topics...)
				placeFar(s.Brokers[c.firstFar:]...)

				client := s.Connect(kgo.SeedBrokers(s.Brokers[1].Address())).SeedBrokers()[0]
				epochs := func() map[string]int32 {
					metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
					s.Must(err)
					all := map[string]int32{}
					for _, topic := range metadata.Topics {
						if p := topic.Partitions[0]; p.Leader > 0 && s.Brokers[p.Leader-1].Running() {
							all[*topic.Topic] = p.LeaderEpoch
						}
					}
					return all
				}
				before := epochs()
				s.Brokers[0].Kill()
				time.Sleep(6 * acrossAnOcean)

				after := epochs()
				for _, topic := range topics {
					if after[topic] != before[topic]+1 {
						t.Errorf("%s went from epoch %d to %d", topic, before[topic], after[topic])
					}
				}
			})
		})
	}
}

func TestDistantFollowerIsShownAndCaughtUpUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeTopic("t", "1,2,3")
		s.leadAll(1, "t")
		placeFar(s.Brokers[2])

		s.Expect(0, `(?m)^ *1 .* 2:2ms,3:150ms$`, "cluster latency")
		s.Responds(s.Brokers[0].HTTP(), "/brokers", http.StatusOK, "150ms to broker 3")
		if metrics := s.GetAll("/metrics"); strings.Count(metrics, `sluice_peer_round_trip_seconds{node="3"} 0.15`) != 2 {
			t.Errorf("want two brokers 150 ms from broker 3:\n%s", metrics)
		}

		client := s.Connect(kgo.ProducerLinger(0))
		for i := range 300 {
			client.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil)
			time.Sleep(10 * time.Millisecond)
			if i < 200 || i%20 != 0 {
				continue
			}
			if text, err := site.Get(s.Brokers[1].HTTP(), "/api/v1/safe-to-restart"); err != nil {
				t.Fatalf("a follower that keeps up blocks a restart: %s: %v", text, err)
			}
		}
	})
}

// Transfers take turns at the pace of the nearest broker, so these need more than the time allowed between near brokers.
func TestDistantBrokerWinsManyElections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const partitions = 400
		s := emptySite(t, 3, "sluice.balancer.enable=false", "auto.leader.rebalance.enable=false")
		topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
		for p := range int32(partitions) {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{3, 1, 2}})
		}
		client := s.Connect(kgo.SeedBrokers(s.Brokers[0].Address()))
		create := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 60_000}
		_, err := create.RequestWith(t.Context(), client)
		s.Must(err)
		s.Healthy()

		s.Brokers[2].Kill()
		time.Sleep(5 * time.Second)
		s.Brokers[2].Restart()
		s.Healthy()
		placeFar(s.Brokers[2])

		resp, err := kmsg.NewPtrElectLeadersRequest().RequestWith(t.Context(), client)
		s.Must(err)
		elected := 0
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if topic.Topic == "t" && p.ErrorCode == 0 {
					elected++
				}
			}
		}
		if elected != partitions {
			t.Errorf("%d of %d elections succeeded", elected, partitions)
		}
	})
}
