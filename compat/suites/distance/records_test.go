//go:build synctests

package distance

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func (m *meter) records() {
	admin := m.Connect()
	for id := range len(m.Brokers) {
		initProducer := func() error {
			resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(m.ctx, admin.Broker(id+1))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		m.within(2, "a broker's first InitProducerId", initProducer)
		m.within(0, "InitProducerId", initProducer)
	}

	for _, topic := range m.onEachBroker("topic create", "") {
		view := topic + ".view"
		m.Sluice(fmt.Sprintf("topic create %s -c view.source=%s -c view.filter=offset>=0", view, topic))
		produce := m.producer(topic, []byte("first"))
		consumer, viewer := m.Connect(kgo.ConsumeTopics(topic)), m.Connect(kgo.ConsumeTopics(view))
		m.Must(cmp.Or(m.arrives(consumer, "first"), m.arrives(viewer, "first")))

		for _, state := range []string{"active", "quiescent"} {
			listEnd := func(of string) func() error {
				return func() error {
					ends, err := kadm.NewClient(admin).ListEndOffsets(m.ctx, of)
					return cmp.Or(err, ends.Error())
				}
			}
			step := func(roundTrips float64, what string, operation func() error) {
				if state == "quiescent" {
					time.Sleep(quiescentAfter)
				}
				m.within(roundTrips, what+", "+state, operation)
			}
			step(1, "produce", func() error { return produce([]byte("plain")) })
			step(1, "ListOffsets", listEnd(topic))
			step(1, "ListOffsets of a view", listEnd(view))
			step(1, "from a producer to a consumer and a view", func() error {
				return cmp.Or(produce([]byte(state)), m.arrives(consumer, state), m.arrives(viewer, state))
			})
		}

		m.within(1, "a new consumer's first record of a view", func() error { return m.arrives(m.Connect(kgo.ConsumeTopics(view)), "first") })
	}
}

func (m *meter) groups() {
	topics := m.onEachBroker("topic create", "")
	for _, topic := range topics {
		m.producer(topic, []byte("first"))
	}
	m.withinAnd(10, firstElection, "the cluster's first group and its first record", func() error {
		return m.arrives(m.Connect(kgo.ConsumerGroup("first"), kgo.ConsumeTopics(topics[0])), "first")
	})

	for protocol, opts := range map[string][]kgo.Opt{"classic": nil, "KIP-848": {kgo.ServerSideBalancer()}} {
		for _, topic := range topics {
			group := protocol + topic
			member := m.Connect(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
			m.within(3.5, protocol+": join and first record", func() error { return m.arrives(member, "first") })
			m.within(1, protocol+": offset commit", func() error { return member.CommitUncommittedOffsets(m.ctx) })
			m.within(1, protocol+": offset fetch", func() error {
				offsets, err := kadm.NewClient(member).FetchOffsets(m.ctx, group)
				if o, _ := offsets.Lookup(topic, 0); err == nil && o.At != 1 {
					return fmt.Errorf("got %+v, want offset 1", o)
				}
				return err
			})

			listed, err := kadm.NewClient(member).ListGroupsByType(m.ctx, []string{"classic"})
			if _, isClassic := listed[group]; err != nil || isClassic != (opts == nil) {
				m.T.Errorf("group %s does not use its protocol: the classic groups are %v (%v)", group, listed.Groups(), err)
			}
			member.Close()
		}
	}
}

func (m *meter) lookups() {
	const partitions = 12
	m.Sluice(fmt.Sprintf("topic create t -p %d -r 3 -c index.keys=key", partitions))
	m.Healthy()
	client := m.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxVersions(nil))
	for n := range int32(partitions) {
		m.Must(client.ProduceSync(m.ctx, &kgo.Record{Topic: "t", Partition: n, Key: []byte("k"), Value: []byte("v")}).FirstErr())
	}

	lookUp := func(broker int, latest bool, want int) func() error {
		return func() error {
			got, err := client.Broker(broker).Request(m.ctx, &ask.Request{Query: ask.Query{Topic: "t", Value: []byte("k"), Latest: latest}})
			if err != nil {
				return err
			}
			resp := got.(*ask.Response)
			if resp.Answer == nil || !resp.Answer.Complete || len(resp.Answer.Records) != want {
				return fmt.Errorf("got error %d and %+v, want a complete response with %d records", resp.ErrorCode, resp.Answer, want)
			}
			return nil
		}
	}
	for id := range len(m.Brokers) {
		m.within(4, "a broker's first lookup, which opens its connections for streams", lookUp(id+1, false, partitions))
		m.within(1, "a key's history in all partitions", lookUp(id+1, false, partitions))
		m.within(1, "a key's latest record", lookUp(id+1, true, 1))
	}

	// A new leader is known to the other brokers before it can serve.
	for _, leader := range []int{1, 2, 3, 1} {
		transfer := m.Command(fmt.Sprint("partition leader t/0 ", leader))
		m.Must(transfer.Start())
		for until := time.Now().Add(10 * m.roundTrip); time.Now().Before(until); {
			m.within(5, "a lookup during a transfer of leadership", lookUp(leader%3+1, false, partitions))
		}
		m.Must(transfer.Wait())
	}
}
