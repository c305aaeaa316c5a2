package chaos

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/history"
)

// linkTopics have one and two replicas. The topic of the background load has three.
var linkTopics = []string{"single", "double"}

// sessionTimeout is the default of broker.session.timeout.ms.
const sessionTimeout = 9 * time.Second

// TestOneLinkDown cuts the link between the controller and a second broker. All brokers must then agree on the brokers and
// the leaders, and a new client of each must be able to use every partition, with a transaction and a group.
func TestOneLinkDown(t *testing.T) {
	w := newWorld(t, 3, 1, history.Options{Writers: 1, Members: 1, Readers: 1, Rate: 10})
	admin := kadm.NewClient(w.clientOf(1))
	for i, topic := range linkTopics {
		settings := map[string]*string{"min.insync.replicas": new("1")}
		if _, err := admin.CreateTopic(t.Context(), partitions, int16(i+1), settings, topic); err != nil {
			t.Fatal(err)
		}
	}
	w.useAllPartitions(1, "before")
	w.sluice("cluster", "wait", "--healthy")
	a := w.agreedController(func(int) bool { return true })
	b := a%3 + 1
	third := b%3 + 1

	w.net.cut(a, b)
	w.net.cut(b, a)
	cut := time.Now()
	w.agreedController(func(controller int) bool { return controller == third })
	time.Sleep(sessionTimeout + 2*time.Second - time.Since(cut)) // a broker would be fenced by now
	w.agreedController(func(controller int) bool { return controller == third })
	for _, i := range w.all() {
		w.useAllPartitions(i, fmt.Sprint("through-", i))
	}

	w.net.heal(a, b)
	w.net.heal(b, a)
	w.sluice("cluster", "wait", "--healthy")

	a = w.agreedController(func(int) bool { return true })
	others := slices.DeleteFunc(w.all(), func(i int) bool { return i == a })
	for _, other := range others {
		w.net.cut(other, a)
	}
	w.await("without a controller", func(ctx context.Context, ask func(int) *kgo.Broker) error {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, ask(a))
		if err == nil && m.ControllerID != -1 {
			err = fmt.Errorf("broker %d names %d", a, m.ControllerID)
		}
		return err
	})
	w.await("without a quorum to describe", func(ctx context.Context, ask func(int) *kgo.Broker) error {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
		q, err := req.RequestWith(ctx, ask(a))
		if err == nil && q.ErrorCode != kerr.NotController.Code {
			err = fmt.Errorf("broker %d responds with %+v", a, q)
		}
		return err
	})
	for _, other := range others {
		w.net.heal(other, a)
	}
	w.sluice("cluster", "wait", "--healthy")
	report(t, w.finish())
}

// clientOf returns a new client that bootstraps at one broker.
func (w *world) clientOf(i int, options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.seeds[i-1]))...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(cl.Close)
	return cl
}

// await repeats a check that sends requests to single brokers until it passes.
func (w *world) await(what string, check func(ctx context.Context, ask func(broker int) *kgo.Broker) error) {
	w.t.Helper()
	var brokers []*kgo.Broker
	for _, i := range w.all() {
		brokers = append(brokers, w.clientOf(i).SeedBrokers()[0])
	}
	err := until(what, func(ctx context.Context) error { return check(ctx, func(i int) *kgo.Broker { return brokers[i-1] }) })
	if err != nil {
		w.views()
		w.t.Fatal(err)
	}
}

// agreedController waits until every broker lists all brokers, a leader for each partition, and the same wanted controller.
func (w *world) agreedController(wanted func(int) bool) (controller int) {
	w.t.Helper()
	w.await("agreed", func(ctx context.Context, ask func(int) *kgo.Broker) error {
		for _, i := range w.all() {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, ask(i))
			if err != nil {
				return err
			}
			if i == 1 {
				controller = int(m.ControllerID)
			}
			if len(m.Brokers) != w.size() || controller < 0 || int(m.ControllerID) != controller || !wanted(controller) {
				return fmt.Errorf("broker %d lists %d brokers and the controller %d", i, len(m.Brokers), m.ControllerID)
			}
			for _, topic := range m.Topics {
				if slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }) {
					return fmt.Errorf("broker %d lacks a leader of %s", i, *topic.Topic)
				}
			}
		}
		return nil
	})
	return controller
}

// useAllPartitions has new clients of one broker commit a transaction on every partition of linkTopics, and read it in
// a group.
func (w *world) useAllPartitions(broker int, name string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	must := func(what string, err error) {
		if err != nil {
			w.views()
			w.t.Fatalf("%s through broker %d: %v", what, broker, err)
		}
	}
	var records []*kgo.Record
	for _, topic := range linkTopics {
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte(name)})
		}
	}
	producer := w.clientOf(broker, kgo.TransactionalID(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must("begin", producer.BeginTransaction())
	must("produce", producer.ProduceSync(ctx, records...).FirstErr())
	must("commit", producer.EndTransaction(ctx, kgo.TryCommit))

	consumer := w.clientOf(broker, kgo.ConsumerGroup(name), kgo.ConsumeTopics(linkTopics...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond))
	for read := 0; read < len(records); {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if string(r.Value) == name {
				read++
			}
		})
		must("consume", ctx.Err())
	}
	must("commit offsets", consumer.CommitUncommittedOffsets(ctx))
	must("leave the group", consumer.LeaveGroupContext(ctx))
}
