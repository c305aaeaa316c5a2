package upgrade

import (
	"context"
	"fmt"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestMixedClusterUnderFaults runs the latest release beside this one under load. Broker 1 has the latest release and
// broker 2 has this one. Each of them in turn leads, confirms reads, is paused, is killed and sends a snapshot.
func TestMixedClusterUnderFaults(t *testing.T) {
	t.Parallel()
	previous, current := release(t, len(released(t))), cluster.Binary(t)
	for majority, third := range map[string]string{"previous": previous, "current": current} {
		t.Run(majority+" majority", func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, previous, current, third)
			f.Sluice("config set broker sluice.balancer.enable=false") // The test places the replicas and leaders.
			f.Sluice("topic create pair -p 1 -r 2")
			f.Sluice("partition move pair/0 --to 1,2 --wait")
			f.Produce("pair", 0, 10)
			w := startWorkload(f)

			for _, id := range []int{1, 2} {
				b := f.Brokers[id-1]
				f.wantConfirmedEnd(id, "pair", 10)

				f.leadOrders(id)
				b.Signal(syscall.SIGSTOP)
				f.awaitWrites(w)
				b.Signal(syscall.SIGCONT)
				w.checkpoint()

				f.leadOrders(id)
				b.Kill()
				f.awaitWrites(w)
				f.Start(id)
				w.checkpoint()

				f.wantSnapshotSent(id, 3-id)
			}

			w.finish()
			f.Holds("pair", 0, 10)
			for i, b := range f.Brokers {
				if !b.Running() {
					t.Errorf("broker %d has exited:\n%s", i+1, b.Output())
				}
			}
		})
	}
}

// lead transfers a partition's leadership, once the broker is in sync.
func (f *fleet) lead(id int, topic string, partition int) {
	f.T.Helper()
	f.Eventually(func() error { return f.Try(fmt.Sprintf("partition leader %s/%d %d", topic, partition, id)).Err() })
}

// leadOrders gives a broker all partitions of the workload, and waits until the cluster tolerates its failure.
func (f *fleet) leadOrders(id int) {
	f.T.Helper()
	for p := range partitions {
		f.lead(id, orders, p)
	}
	f.awaitHTTP(f.Brokers[id-1], "/readyz")
}

// awaitWrites waits until each partition of the workload has acknowledged a record that is produced after the call.
func (f *fleet) awaitWrites(w *workload) {
	f.T.Helper()
	since := w.load.Moment()
	f.Poll("writes to every partition", func() bool { return len(w.load.Silent(since)) == 0 })
}

// wantConfirmedEnd lists the end of a two-replica topic several times. The leader confirms its leadership for each
// request, and its quorum needs the other replica to echo the heartbeat's context.
func (f *fleet) wantConfirmedEnd(leader int, topic string, want int64) {
	f.T.Helper()
	f.lead(leader, topic, 0)
	f.Poll("the new leader", func() bool { return f.Leader(topic) == f.Brokers[leader-1] })

	ctx, cancel := context.WithTimeout(f.T.Context(), site.Patience)
	defer cancel()
	adm := kadm.NewClient(f.Connect())
	for range 20 {
		listed, err := adm.ListEndOffsets(ctx, topic)
		f.Must(err)
		if got := listed[topic][0]; got.Err != nil || got.Offset != want {
			f.T.Fatalf("broker %d lists %+v, want offset %d", leader, got, want)
		}
	}
}

// wantSnapshotSent reassigns a single-replica partition. The new replica receives a snapshot, because the partition has
// more than 16 MiB and its voter stays during the first of the two reassignments.
func (f *fleet) wantSnapshotSent(from, to int) {
	f.T.Helper()
	topic := fmt.Sprint("from-", from)
	replicas := kmsg.CreateTopicsRequestTopicReplicaAssignment{Replicas: []int32{int32(from)}}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{replicas},
	}}
	created, err := create.RequestWith(f.T.Context(), f.Connect())
	f.Must(err)
	f.Must(kerr.ErrorForCode(created.Topics[0].ErrorCode))

	f.Sluice("bench produce --records 20 --record-size 900000 " + topic)
	want := f.Sluice("consume -e " + topic)
	f.Sluice(fmt.Sprintf("partition move %s/0 --to %d,%d --wait", topic, from, to))
	f.Sluice(fmt.Sprintf("partition move %s/0 --to %d --wait", topic, to))
	if got := f.Sluice("consume -e " + topic); got != want || len(got) < 16<<20 {
		f.T.Fatalf("%s has %d bytes after the reassignment, which differ from the %d before", topic, len(got), len(want))
	}
}
