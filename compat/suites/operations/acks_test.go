//go:build synctests

package operations

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// writerWith connects a producer without idempotence, which refreshes its metadata only after an error or five minutes.
func (s *rig) writerWith(acks kgo.Acks, topic string, opts ...kgo.Opt) *kgo.Client {
	return s.Connect(append(opts, kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())...)
}

// sendWithoutAcks writes one batch with acks=0 to partition 0 on a broker, whether that leads it or not.
func (s *rig) sendWithoutAcks(broker int, topic, value string) {
	s.T.Helper()
	builder := batch.NewBuilder(batch.BuilderOptions{})
	builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(value)})
	records, err := builder.Build()
	s.Must(err)

	byName := kversion.Stable()
	byName.SetMaxKeyVersion(int16(kmsg.Produce), 12)
	client := s.Connect(kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite(), kgo.MaxVersions(byName))
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
	_, err = client.Broker(broker).Request(s.T.Context(), req)
	s.Must(err)
}

// placeEvents creates the topic events with the numbers below 100, and lets broker 1 lead it.
func (s *rig) placeEvents(settings ...string) {
	s.placeTopic("events", "1,2,3", settings...)
	s.Sluice("partition leader events/0 1")
}

// countUp writes a number every 20 ms, from 100 on. stop returns the first number that it has not sent.
func (s *rig) countUp(client *kgo.Client) (stop func() int) {
	stopping, next := make(chan struct{}, 1), make(chan int, 1)
	go func() {
		n := 100
		for ; len(stopping) == 0 && s.T.Context().Err() == nil; n++ {
			if err := client.ProduceSync(s.T.Context(), kgo.StringRecord(fmt.Sprint(n))).FirstErr(); err != nil && !errors.Is(err, context.Canceled) {
				s.T.Errorf("record %d: %v", n, err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		next <- n
	}()
	time.Sleep(time.Second)

	return func() int {
		time.Sleep(time.Second)
		stopping <- struct{}{}
		end := <-next
		time.Sleep(time.Second)
		return end
	}
}

// missing returns the numbers below end that a topic lacks.
func (s *rig) missing(topic string, end int) []string {
	stored := strings.Fields(s.Sluice("consume -e " + topic))
	return slices.DeleteFunc(site.Numbers(0, end), func(n string) bool { return slices.Contains(stored, n) })
}

func TestAcksOneLosesNothingWhenItsLeaderIsCutOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeEvents()
		stop := s.countUp(s.writerWith(kgo.LeaderAck(), "events"))
		for range 3 {
			heal := bubble.Cut(s.Leader("events"), s.Brokers...)
			time.Sleep(4 * time.Second)
			heal()
			s.Healthy()
		}

		if lost := s.missing("events", stop()); len(lost) > 0 {
			t.Errorf("the acknowledged records %v are lost", lost)
		}
	})
}

func TestWhatAcksOneWaitsFor(t *testing.T) {
	const ownSetting = "-c sluice.durability=relaxed"
	for name, c := range map[string]struct {
		broker, topic string
		early         bool
	}{
		"the defaults":                     {},
		"the broker's default":             {broker: "sluice.durability=relaxed"},
		"the topic's own setting":          {topic: ownSetting, early: true},
		"a flush after each of its writes": {topic: ownSetting + " -c flush.messages=1"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3, strings.Fields(c.broker)...)
				s.placeEvents(c.topic)
				client := s.writerWith(kgo.LeaderAck(), "events")
				send := func() time.Duration {
					began := time.Now()
					s.Must(client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr())
					return time.Since(began)
				}
				send()

				const apart = 100 * time.Millisecond
				bubble.SetDistances(bubble.Distances{Brokers: apart})
				if took := send(); (took < apart/2) != c.early {
					t.Errorf("the response took %v, with brokers that are %v apart", took, apart)
				}
			})
		})
	}
}

func TestAcksOneNeedsAMajorityAndNoMore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeEvents("-c min.insync.replicas=3")
		one, all := s.writerWith(kgo.LeaderAck(), "events"), s.writerWith(kgo.AllISRAcks(), "events", kgo.RecordRetries(1))
		send := func(client *kgo.Client, value string) error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			return client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr()
		}

		s.Brokers[2].Kill()
		s.Must(send(one, "100")) // It is in flight while the ISR shrinks.
		time.Sleep(5 * time.Second)
		s.Must(send(one, "101"))
		if err := send(all, "rejected"); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("acks=all gives %v, want %v", err, kerr.NotEnoughReplicas)
		}

		s.Brokers[1].Kill()
		time.Sleep(500 * time.Millisecond)
		if err := send(one, "rejected"); err == nil {
			t.Error("acks=1 succeeds without a majority")
		}
		s.Start(2, 3)
		s.Healthy()
		s.Holds("events", 0, 102)
	})
}

// A producer with acks=0 stays with the first leader throughout. The last move takes that broker's replica away.
func TestMovesOfLeadershipLoseAndRepeatNothing(t *testing.T) {
	for name, acks := range map[string]kgo.Acks{"acks=0": kgo.NoAck(), "acks=1": kgo.LeaderAck()} {
		for _, apart := range []time.Duration{2 * time.Millisecond, 70 * time.Millisecond} {
			t.Run(fmt.Sprint(name, " at ", apart), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					s := emptySite(t, 4)
					s.placeEvents()
					bubble.SetDistances(bubble.Distances{Brokers: apart})
					stop := s.countUp(s.writerWith(acks, "events"))
					for _, line := range []string{
						"partition leader events/0 2", "partition leader events/0 3", "partition leader events/0 1", "cluster drain 1 --wait",
					} {
						s.Sluice(line)
						time.Sleep(time.Second)
					}

					s.Holds("events", 0, stop())
					s.Expect(0, "no recent decisions", "cluster clients batch_dropped")
				})
			})
		}
	}
}

func TestRollingRestartRepeatsNothingWithAcksOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeEvents()
		stop := s.countUp(s.writerWith(kgo.LeaderAck(), "events"))
		for n := 1; n <= 3; n++ {
			s.Sluice(fmt.Sprint("partition leader events/0 ", n))
			s.Stop(n)
			s.Start(n)
			s.Healthy()
		}
		s.Holds("events", 0, stop())
	})
}

// The producer notices nothing of the restart, and returns to a broker that has forgotten that it led.
func TestRestartedLeaderForwardsAndCounts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, "auto.leader.rebalance.enable=false")
		s.placeEvents()
		s.Stop(1)
		s.Start(1)
		s.Healthy()

		s.sendWithoutAcks(1, "events", "100")
		s.Await("100\n$", "consume -e events")
		s.Responds(s.Brokers[0].HTTP(), "/metrics", 200, `sluice_forwarded_batches_total{result="appended"} 1`)

		s.Brokers[1].Kill()
		s.Brokers[2].Kill()
		time.Sleep(3 * time.Second)
		s.sendWithoutAcks(1, "events", "dropped")
		s.Responds(s.Brokers[0].HTTP(), "/metrics", 200, `sluice_forwarded_batches_total{result="dropped"} 1`)
		s.Start(2, 3)
		s.Await(`(?s)batch dropped.*Topic:events`, "cluster clients batch_dropped")
		s.Holds("events", 0, 101)
	})
}

func TestForwardedBatchPassesTheChecksOfADirectOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		site.Must(t, os.WriteFile(secret, []byte("the secret of the brokers"), 0o600))
		s := emptySite(t, 3, "sluice.peer.secret.file="+secret, "allow.everyone.if.no.acl.found=true",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		s.placeEvents("-c max.message.bytes=2000000")
		s.Sluice("partition leader events/0 2")

		large := "100" + strings.Repeat(" ", 1_500_000) // It exceeds a call between brokers.
		s.sendWithoutAcks(1, "events", large)
		s.sendWithoutAcks(1, "events", large+large)
		s.Await("MESSAGE_TOO_LARGE", "cluster clients batch_dropped -o json")

		s.Sluice("acl create --principal ANONYMOUS --topic events --operation read")
		s.sendWithoutAcks(1, "events", "denied")
		s.Await("TOPIC_AUTHORIZATION_FAILED", "cluster clients batch_dropped -o json")
		if got := strings.Fields(s.Sluice("consume -e events")); !slices.Equal(got, site.Numbers(0, 101)) {
			t.Errorf("the topic has %v", got)
		}
	})
}

func TestBrokerThatNeverLedForwardsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 4)
		s.Sluice("topic create fresh -p 1 -r 3")
		leader := s.Leader("fresh")
		for i, b := range s.Brokers {
			if b != leader {
				s.sendWithoutAcks(i+1, "fresh", "dropped")
			}
		}
		s.Await(`(?s)(NOT_LEADER_FOR_PARTITION.*){3}`, "cluster clients batch_dropped -o json")
		s.Expect(0, "^$", "consume -e fresh")
	})
}

func TestNoBatchIsForwardedToTheRegistrysTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &rig{site.StartWithRegistry(t, 3)}
		s.Sluice("schema register orders-value - --type json", `{"type":"string"}`)
		s.Await("orders-value", `consume -e -f %k\n `+meta.SchemasTopic)
		s.Sluice("partition leader " + meta.SchemasTopic + "/0 1")
		s.Sluice("partition leader " + meta.SchemasTopic + "/0 2")

		s.sendWithoutAcks(1, meta.SchemasTopic, "forged")
		s.Await("Topic:"+meta.SchemasTopic, "cluster clients batch_dropped")
		if stored := s.Sluice("consume -e " + meta.SchemasTopic); strings.Contains(stored, "forged") {
			t.Errorf("the topic has %s", stored)
		}
	})
}

// disconnects counts the connections that a client has lost.
type disconnects struct{ atomic.Int32 }

func (d *disconnects) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { d.Add(1) }

// A client that looks for the leader when its connection closes must not wait for the first dropped batch.
func TestCutOffBrokerClosesAConnectionWithoutAcksOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeEvents()
		var closed disconnects
		client := s.writerWith(kgo.NoAck(), "events", kgo.WithHooks(&closed))
		send := func(length time.Duration) {
			for began := time.Now(); time.Since(began) < length; time.Sleep(20 * time.Millisecond) {
				s.Must(client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr())
			}
		}
		send(time.Second)

		before := closed.Load()
		bubble.Cut(s.Brokers[0], s.Brokers...)
		send(forward.Patience)
		if n := closed.Load() - before; n != 1 {
			t.Errorf("the broker has closed %d connections, want 1", n)
		}
	})
}
