package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

// seedWorkers is how many replicas a broker seeds at once. Each download holds about 2 MiB.
const seedWorkers = 16

// replica is a local replica that needs a seed.
type replica struct {
	topic *meta.Topic
	index int32
	id    uint64
	seed  meta.Seed
}

// seeder seeds this broker's replicas once the metadata has them.
type seeder struct {
	s          *Service
	discarding sync.Mutex

	mu        sync.Mutex
	tasks     *task.Group // nil before the start
	stopped   bool
	discarded int64 // the metadata version up to which seeds are cancelled
	unseeded  int
	failure   error
	failedAt  time.Duration
}

func (d *seeder) start(img *meta.Image) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := img.Restore(); r == nil || r.Stage != restore.Seeding || r.Cancelling || img.Version() <= d.discarded || d.tasks != nil || d.stopped {
		return
	}
	var replicas []replica
	for restored := range img.RestoredTopics() {
		if t := img.Topic(restored.Name); t != nil {
			replicas = append(replicas, d.replicasOf(t, restored.Seeds)...)
		}
	}
	d.begin(replicas)
}

// replicasOf returns this broker's replicas of a topic that need a seed.
func (d *seeder) replicasOf(t *meta.Topic, seeds []meta.Seed) (replicas []replica) {
	for n := range min(len(t.Partitions), len(seeds)) {
		if r, here := t.Partitions[n].ReplicaOn(d.s.o.Controller.NodeID()); here && needsSeed(t.Partitions[n], r) {
			replicas = append(replicas, replica{topic: t, index: int32(n), id: r.ID, seed: seeds[n]})
		}
	}
	return replicas
}

// begin needs the lock.
func (d *seeder) begin(replicas []replica) {
	d.tasks, d.unseeded = task.NewGroup(d.s.o.Clock, d.s.o.Scheduler), len(replicas)
	d.tasks.Go(func(ctx context.Context) { d.run(ctx, replicas) })
}

// halt calls prevent under the lock, so that start does not begin again, and then ends the seeding.
func (d *seeder) halt(prevent func()) {
	d.mu.Lock()
	prevent()
	tasks := d.tasks
	d.mu.Unlock()
	if tasks != nil {
		tasks.Close()
	}
}

func (d *seeder) status() (unseeded int, failure error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tasks == nil {
		return 0, errors.New("it has not begun to seed its replicas")
	}
	if d.s.o.Clock.Steady()-d.failedAt > 4*maxBackoff { // the next attempt is a long download, or has hung and will fail again
		return d.unseeded, nil
	}
	return d.unseeded, d.failure
}

// run repeats the replicas that failed until none is left.
func (d *seeder) run(ctx context.Context, replicas []replica) {
	for wait := pollInterval; ; wait = min(2*wait, maxBackoff) {
		var failed []replica
		_ = inParallel(ctx, seedWorkers, replicas, func(r replica) error { // it fails only if ctx ends
			err := d.seed(ctx, r)
			d.mu.Lock()
			defer d.mu.Unlock()
			if err == nil {
				d.unseeded--
			} else if failed = append(failed, r); len(failed) == 1 || isBlocked(err) {
				d.failure, d.failedAt = err, d.s.o.Clock.Steady()
			}
			return nil
		})
		if replicas = failed; len(replicas) == 0 {
			d.mu.Lock()
			d.failure = nil
			d.mu.Unlock()
			return
		}
		if task.Sleep(ctx, d.s.o.Clock, wait) != nil {
			return
		}
	}
}

func (d *seeder) seed(ctx context.Context, r replica) error {
	o := &d.s.o
	id, tp := kafkaproto.PartitionID{Topic: r.topic.ID, Partition: r.index}, kafkaproto.TopicPartition{Topic: r.topic.Name, Partition: r.index}
	settings := r.topic.Settings(o.Config).StoreConfig(id)
	settings.Delete, settings.Compact, settings.Tiering = false, false, store.Tiering{} // until the partition is opened
	if err := o.Store.SetAsideStray(id, tp); err != nil {
		return err
	}
	l, err := o.Store.OpenLog(id, tp, settings)
	if err != nil {
		return err
	}
	seed := store.Seed{Replica: r.id, Voters: r.topic.Partitions[r.index].First, Term: r.seed.Term, Manifest: &bucket.Manifest{End: r.seed.End}}
	if l.Seeded(seed) {
		return nil
	}
	in := bucket.Partition{Topic: id.Topic, Index: r.index}
	if name, uploaded := bucket.ParseName(r.seed.Manifest); uploaded {
		seed.Manifest, seed.CRC, err = d.s.readManifest(ctx, in, name)
		if err == nil && seed.CRC != r.seed.CRC {
			err = kafkaproto.Corruptf("manifest %s has changed", name)
		} else if err == nil && seed.Manifest.End < r.seed.End { // its records are deleted; the first leader finds it and expires them
			seed.Manifest = &bucket.Manifest{End: r.seed.End}
		}
	}
	seed.Scan = func(object bucket.Object, visit func(batch.Batch) error) error { return d.scan(ctx, in, object, visit) }
	if err == nil {
		err = l.Seed(seed)
	}
	if unreadable(err) && !o.Controller.Image().Restoring() {
		return blockedf("%s: %v; repair that, or cancel the restore", tp, err)
	}
	if unreadable(err) {
		return blockedf("%s: %v; repair that, or cancel the restore and repeat it with --exclude-topic %s", tp, err, tp.Topic)
	}
	return err
}

// scan downloads an object. After a failure it continues with the next batch, so that a long download gets through.
func (d *seeder) scan(ctx context.Context, in bucket.Partition, object bucket.Object, visit func(batch.Batch) error) error {
	var next kafkaproto.Offset
	var local error
	err := d.s.retry(ctx, func() error {
		err := remote.ScanObject(ctx, d.s.watched(), in, object, func(b batch.Batch) error {
			if b.BaseOffset() < next {
				return nil
			}
			if next, local = b.NextOffset(), visit(b); local != nil {
				return io.EOF
			}
			return nil
		})
		if local != nil {
			return nil
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("download %s: %w", in.DataKey(object.Name), err)
	}
	return cmp.Or(local, err)
}
