package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/history"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// tieringSettings tier all topics if there is a store, and remove their segments from the disks within seconds.
func (w *world) tieringSettings() []string {
	if w.store == nil {
		return nil
	}
	return append(w.store.Settings(), "sluice.remote.storage.enable.default=true", "log.local.retention.ms=1000", "log.roll.ms=3000")
}

// storeOutage makes the object store unavailable. Half of the time a broker is killed too, and starts without the store.
func (w *world) storeOutage() fault {
	if w.store == nil {
		return w.kill()
	}
	f := fault{what: "the store is unavailable", lasts: w.upTo(6 * time.Second), goesOn: true, undo: w.store.Heal}
	if w.rng.IntN(2) != 0 {
		w.store.Fail()
		return f
	}

	// A follower that needs a snapshot after the previous fault cannot get it without the store, and would be a second
	// failed replica. It may still be in the ISR, so health does not show it.
	if err := until("caught up", w.followersCatchUp()); err != nil {
		w.t.Error(err)
	}

	w.store.Fail()
	one := w.some(1)[0]
	w.brokers[one].Kill()
	f.what, f.undo = fmt.Sprintf("%s, and kill -9 of %d", f.what, one), func() { w.start(one); w.store.Heal() }
	return f
}

// followersCatchUp returns a check that every replica of the lasting topic has the records that were committed at its first call.
func (w *world) followersCatchUp() func(context.Context) error {
	var ends kadm.ListedOffsets
	return func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...))
		if err != nil {
			return err
		}
		defer client.Close()
		admin := kadm.NewClient(client)

		if ends == nil {
			listed, err := admin.ListEndOffsets(ctx, lasting)
			if err = errors.Join(err, listed.Error()); err != nil {
				return err
			}
			ends = listed
		}

		topics, err := admin.ListTopics(ctx, lasting)
		err = errors.Join(err, topics.Error())
		topics.EachPartition(func(p kadm.PartitionDetail) {
			for _, id := range p.Replicas {
				err = errors.Join(err, replicaHas(ctx, client.Broker(int(id)), topics[lasting].ID, ends[lasting][p.Partition]))
			}
		})
		return err
	}
}

// replicaHas is an error unless the high watermark of a broker's replica has reached an offset.
func replicaHas(ctx context.Context, broker *kgo.Broker, id kadm.TopicID, end kadm.ListedOffset) error {
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset = end.Partition, end.Offset
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: end.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{from}}}

	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) == 0 {
		return cmp.Or(err, errors.New("the response lacks the topic"))
	}
	if got := resp.Topics[0].Partitions[0]; got.HighWatermark < end.Offset {
		return fmt.Errorf("a replica of %s-%d is at offset %d of %d (error code %d)", end.Topic, end.Partition, got.HighWatermark, end.Offset, got.ErrorCode)
	}
	return nil
}

// awaitEviction waits until no leader has a record of the lasting topic on its disk.
func (w *world) awaitEviction() {
	s := rig.Of(w.t, w.brokers[1:w.size()+1]...)
	admin := kadm.NewClient(s.Connect())
	defer admin.Close()
	s.Eventually(func() error {
		ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Second)
		defer cancel()
		local, err := admin.ListLocalLogStartOffsets(ctx, lasting)
		ends, endsErr := admin.ListEndOffsets(ctx, lasting)
		err = errors.Join(err, endsErr, local.Error(), ends.Error())
		for p := range int32(partitions) {
			if from, end := local[lasting][p].Offset, ends[lasting][p].Offset; from < end || end <= 0 {
				err = errors.Join(err, fmt.Errorf("%s-%d still has offsets %d to %d on disk", lasting, p, from, end))
			}
		}
		return err
	})
}

// restore replaces the finished cluster with a restore of its bucket, and checks the history against the restored logs.
// Everything was uploaded, so nothing may be lost.
func (w *world) restore() []history.Violation {
	next := rig.Start(w.t, 3, w.store.Settings()...)
	next.Healthy()
	next.AwaitBackup(func(restore.Partition) error { return nil })
	each(w.all(), func(i int) { w.brokers[i].Kill() })
	w.say("%s", next.Sluice("cluster restore --yes"))
	h, err := w.load.FinishOn(next.Seeds())
	next.Must(err)
	admin := kadm.NewClient(next.Connect())
	next.Eventually(func() error {
		positions, err := admin.FetchOffsets(w.t.Context(), history.Group)
		for p, log := range h.Final {
			if at := positions[p.Topic][p.Partition]; at.At != log.End {
				err = errors.Join(err, fmt.Errorf("the members had read %s to %d, and continue at %d after the restore", p, log.End, at.At))
			}
		}
		return err
	})
	return history.Check(h)
}
