//go:build synctests

package transactions

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// distant is three brokers that are a round trip apart, and near their clients.
type distant struct {
	*site.Site
	t         *testing.T
	roundTrip time.Duration
	admin     *kadm.Client
}

func atDistances(t *testing.T, test func(d distant)) {
	for _, ms := range []time.Duration{2, 30, 150} {
		t.Run(fmt.Sprint(ms*time.Millisecond), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				bubble.SetDistances(bubble.Distances{Brokers: ms * time.Millisecond})
				s := site.Start(t, 3, append([]string{"default.replication.factor=3"}, settings...)...)
				// Clients keep franz-go's default pause after an error.
				s.ClientOpts = []kgo.Opt{kgo.MetadataMinAge(5 * time.Second), kgo.RecordPartitioner(kgo.ManualPartitioner())}
				test(distant{Site: s, t: t, roundTrip: ms * time.Millisecond, admin: kadm.NewClient(s.Connect())})
			})
		})
	}
}

// within fails unless do takes at most some round trips between brokers, plus the time of the client's own link.
func (d distant) within(what string, roundTrips float64, clientTime time.Duration, do func()) {
	d.t.Helper()
	began := time.Now()
	do()
	took := time.Since(began)
	d.t.Logf("%s: %v, %.1f round trips", what, took, float64(took)/float64(d.roundTrip))
	if limit := time.Duration(roundTrips*float64(d.roundTrip)) + clientTime; took > limit {
		d.t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

// producerAwayFrom returns a transactional client whose coordinator is not the given broker.
func (d distant) producerAwayFrom(broker int32, prefix string, opts ...kgo.Opt) (*kgo.Client, string) {
	for n := 0; ; n++ {
		id := fmt.Sprint(prefix, n)
		found := d.admin.FindTxnCoordinators(d.t.Context(), id)[id]
		d.Must(found.Err)
		if found.NodeID != broker {
			return d.Connect(append(opts, kgo.TransactionalID(id))...), id
		}
	}
}

func TestTransactionRoundTrips(t *testing.T) {
	atDistances(t, func(d distant) {
		ctx := d.t.Context()
		_, err := d.admin.CreateTopic(ctx, 1, -1, nil, "t")
		d.Must(err)
		d.Leader("t")
		topics, err := d.admin.ListTopics(ctx, "t")
		d.Must(err)
		leader := topics["t"].Partitions[0].Leader

		// A version 1 client adds its partition with a request of its own, which the leader then verifies.
		for _, client := range []struct {
			name       string
			roundTrips float64
			opts       []kgo.Opt
		}{{"version 2", 5.5, nil}, {"version 1", 6, []kgo.Opt{kgo.MaxVersions(kversion.V3_7_0())}}} {
			c, id := d.producerAwayFrom(leader, client.name, client.opts...)
			write := func() {
				d.Must(c.BeginTransaction())
				d.Must(c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
			}
			commit := func() {
				write()
				d.Must(c.EndTransaction(ctx, kgo.TryCommit))
			}
			d.within("first transaction", 10, 100*time.Millisecond, commit)
			for range 3 {
				d.within(client.name, client.roundTrips, 8*time.Millisecond, commit)
			}

			write()
			init := kmsg.NewPtrInitProducerIDRequest()
			init.TransactionalID, init.TransactionTimeoutMillis = &id, 60_000
			d.within("new instance", 4, 20*time.Millisecond, func() {
				resp, err := init.RequestWith(ctx, c)
				d.Must(err)
				d.Must(kerr.ErrorForCode(resp.ErrorCode))
			})
		}

		d.commitOffsets()
		d.commitRecordsAndOffsets(leader)
	})
}

// commitRecordsAndOffsets runs the exactly-once loop of a group member, which writes to the topic that it reads.
func (d distant) commitRecordsAndOffsets(leader int32) {
	ctx := d.t.Context()
	_, id := d.producerAwayFrom(leader, "loop")
	session, err := kgo.NewGroupTransactSession(append(d.ClientOpts, kgo.SeedBrokers(d.Seeds()...), kgo.Dialer(process.DialContext),
		kgo.TransactionalID(id), kgo.ConsumerGroup("loop"), kgo.ConsumeTopics("t"))...)
	d.Must(err)
	defer session.Close()

	for i := range 4 {
		d.Must(session.PollRecords(ctx, 1).Err())
		step := func() {
			d.Must(session.Begin())
			d.Must(session.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
			committed, err := session.End(ctx, kgo.TryCommit)
			d.Must(err)
			if !committed {
				d.t.Fatal("the transaction was aborted")
			}
		}
		if i == 0 {
			step() // It also obtains the producer id.
			continue
		}
		d.within("records and offsets", 8.5, 20*time.Millisecond, step)
	}
}

// commitOffsets runs transactions that have only offsets, so that each commit meets the previous marker. It asks the
// group's coordinator directly, so that the client retries nothing.
func (d distant) commitOffsets() {
	ctx := d.t.Context()
	group := d.admin.FindGroupCoordinators(ctx, "g")["g"]
	d.Must(group.Err)
	c, id := d.producerAwayFrom(group.NodeID, "offsets", kgo.MaxVersions(offsetsByName()))
	producer, epoch, err := c.ProducerID(ctx)
	d.Must(err)

	for range 3 {
		d.within("offsets", 6.5, 20*time.Millisecond, func() {
			commit := &kmsg.TxnOffsetCommitRequest{TransactionalID: id, Group: "g", ProducerID: producer, ProducerEpoch: epoch, Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}}
			committed, err := commit.RequestWith(ctx, c.Broker(int(group.NodeID)))
			d.Must(err)
			d.Must(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))

			end, err := (&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: true}).RequestWith(ctx, c)
			d.Must(err)
			d.Must(kerr.ErrorForCode(end.ErrorCode))
			epoch = end.ProducerEpoch
		})
	}
}

func offsetsByName() *kversion.Versions {
	v := kversion.Tip()
	v.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), 5)
	return v
}

func TestCreateThenWriteRoundTrips(t *testing.T) {
	atDistances(t, func(d distant) {
		ctx := d.t.Context()
		write := func(broker int, topic string, partitions int32) {
			c := d.Connect(kgo.SeedBrokers(d.Brokers[broker].Address()))
			var records []*kgo.Record
			for n := range partitions {
				records = append(records, &kgo.Record{Topic: topic, Partition: n})
			}
			d.Must(c.ProduceSync(ctx, records...).FirstErr())
		}
		create := func(topic string) {
			_, err := d.admin.CreateTopic(ctx, 3, -1, nil, topic)
			d.Must(err)
		}

		for broker := range d.Brokers {
			topic := fmt.Sprint("t", broker)
			d.within("create and write", 7, 280*time.Millisecond, func() {
				create(topic)
				write(broker, topic, 3)
			})
			d.within("add partitions and write", 7, 280*time.Millisecond, func() {
				_, err := d.admin.UpdatePartitions(ctx, 6, topic)
				d.Must(err)
				write(broker, topic, 6)
			})
		}

		controller, err := d.admin.BrokerMetadata(ctx)
		d.Must(err)
		d.Brokers[int(controller.Controller)%3].Signal(syscall.SIGSTOP)
		// The controller commits one batch at a time, so the creation may follow a batch of the brokers' own.
		d.within("create beside a hung broker", 2, 10*time.Millisecond, func() { create("late") })
	})
}

func TestClientMarkerRoundTrips(t *testing.T) {
	atDistances(t, func(d distant) {
		const partitions = 32
		ctx := d.t.Context()
		topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
		markers := kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: "t"}
		for p := range int32(partitions) {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1, 2, 3}})
			markers.Partitions = append(markers.Partitions, p)
		}
		client := d.Connect()
		_, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 60_000}).RequestWith(ctx, client)
		d.Must(err)
		d.Healthy()

		req := kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{ProducerID: 7, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{markers}},
		}}
		// The broker writes 16 partitions at once.
		d.within("markers", 3, 20*time.Millisecond, func() {
			resp, err := req.RequestWith(ctx, client.Broker(1))
			d.Must(err)
			for i, p := range resp.Markers[0].Topics[0].Partitions {
				if p.Partition != int32(i) || p.ErrorCode != 0 {
					d.t.Errorf("result %d is %+v", i, p)
				}
			}
		})
	})
}
