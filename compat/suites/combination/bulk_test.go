package combination

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/overload"
)

// bulkLoad offers more than the windows of admission hold, so that the other writers take turns with it.
func (w *world) bulkLoad() {
	w.do(fmt.Sprintf("topic create bulk -p 1 -r %d", min(3, len(w.Brokers))))
	load := overload.Load{Clients: 6, Acks: -1, BatchBytes: 900_000, RecordBytes: 100_000, Bytes: 12_000_000}
	w.Must(load.Run(w.T.Context(), w.Seeds(), "bulk", w.ClientOpts...))

	stored, err := overload.Stored(w.T.Context(), kadm.NewClient(w.Connect()), "bulk")
	if err != nil || stored != load.Records() {
		w.T.Errorf("%d of the bulk load's %d records are stored (error %v)", stored, load.Records(), err)
	}
	w.deleteTopic("bulk")
}

// stopUnderLoad stops the leader of a partition amid a load with acks=0. The stop must succeed, and the other brokers must
// have every record of a writer with acks=1.
func (w *world) stopUnderLoad() {
	const name, sendsBefore = "flooded", 10
	w.do("topic create " + name + " -p 1 -r 3")
	client := w.Connect(kgo.DefaultProduceTopic(name), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	defer client.Close()

	acknowledged := make(map[string]bool)
	send := func() {
		key := strconv.Itoa(len(acknowledged))
		w.Must(client.ProduceSync(w.T.Context(), &kgo.Record{Key: []byte(key)}).FirstErr())
		acknowledged[key] = true
	}
	send()
	leader, _, err := client.PartitionLeader(name, 0)
	w.Must(err)

	var running sync.WaitGroup
	defer running.Wait()
	seeds := w.Seeds()
	running.Go(func() {
		flood := overload.Load{Clients: 2, Acks: 0, BatchBytes: 900_000, RecordBytes: 100_000, Bytes: 6_000_000}
		if err := flood.Run(w.T.Context(), seeds, name, w.ClientOpts...); err != nil {
			w.T.Errorf("the load with acks=0 has failed: %v", err)
		}
	})
	for range sendsBefore {
		send()
	}

	w.log("stopping broker %d", leader)
	stopped := make(chan error, 1)
	running.Go(func() { stopped <- w.Brokers[leader-1].Stop() })
	for len(stopped) == 0 {
		send()
		time.Sleep(10 * time.Millisecond)
	}
	running.Wait()
	w.Must(<-stopped)

	w.requireKeys(name, acknowledged)
	w.Start(int(leader))
	w.deleteTopic(name)
}

// requireKeys reads a topic until it has removed all keys from missing.
func (w *world) requireKeys(name string, missing map[string]bool) {
	reader := w.Connect(kgo.ConsumeTopics(name))
	defer reader.Close()
	ctx, cancel := context.WithTimeout(w.T.Context(), time.Minute)
	defer cancel()

	for len(missing) > 0 && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delete(missing, string(r.Key)) })
	}
	if len(missing) > 0 {
		w.T.Errorf("%s has lost %d acknowledged records", name, len(missing))
	}
}
