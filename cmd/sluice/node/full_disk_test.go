package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/vfs"
)

// blockDisk gives each file whole blocks, as a real file system does, and rejects a write for which it has none left.
type blockDisk struct {
	vfs.FS

	mu    sync.Mutex
	taken map[string]int64
	free  int64
}

func (d *blockDisk) setFree(n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = n
}

func (d *blockDisk) Free(string) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free, nil
}

// grow charges a file for a size that it is about to have.
func (d *blockDisk) grow(name string, size int64) error {
	const block = 4 << 10
	d.mu.Lock()
	defer d.mu.Unlock()
	more := max((size+block-1)/block*block-d.taken[name], 0)
	if more > d.free {
		return syscall.ENOSPC
	}
	d.free -= more
	d.taken[name] += more
	return nil
}

func (d *blockDisk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free += d.taken[name]
	delete(d.taken, name)
	return d.FS.Remove(name)
}

func (d *blockDisk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Rename(from, to); err != nil {
		return err
	}
	d.free += d.taken[to]
	d.taken[to] = d.taken[from]
	delete(d.taken, from)
	return nil
}

func (d *blockDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || flag == os.O_RDONLY {
		return f, err
	}
	return blockFile{File: f, disk: d}, nil
}

type blockFile struct {
	vfs.File
	disk *blockDisk
}

func (f blockFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.disk.grow(f.Name(), off+int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

// On a full disk, the segments of many partitions first become due for a roll, and then expire.
func TestGroupsWorkOnAFullDiskWithThousandsOfPartitions(t *testing.T) {
	partitions := int32(2000)
	if testing.Short() {
		partitions = 500
	}
	reserve := int64(partitions) * 8 << 10 // less than the files of either step would take

	synctest.Test(t, func(t *testing.T) {
		disk := &blockDisk{FS: vfs.Memory(), taken: make(map[string]int64), free: 1 << 40}
		r := newSettingsRigOn(t, &settingCheck{static: map[string]string{
			"sluice.disk.reserve.bytes": fmt.Sprint(reserve), "log.retention.check.interval.ms": "10000",
		}}, disk)
		r.consumeAndCommit("billing")
		r.fillPartitions("events", partitions, meta.ConfigValue{Name: "segment.ms", Value: new("20000")},
			meta.ConfigValue{Name: "retention.ms", Value: new("60000")})

		disk.setFree(reserve - 1)
		for step := range 2 {
			time.Sleep(45 * time.Second)
			if err := r.produce(r.build(batch.BuilderOptions{}, keyed("more", 1))); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("the disk is not full: %v", err)
			}
			r.consumeAndCommit(fmt.Sprint("new-", step))
			r.consumeAndCommit("billing")

			// Housekeeping leaves half, and the journal and the groups take a little of that.
			if free, _ := disk.Free(""); free < reserve*3/8 {
				t.Fatalf("step %d left %d bytes of the reserve of %d", step, free, reserve)
			}
		}
		if !r.hasFile("/data/events-0", "00000000000000000001.log") {
			t.Error("retention has not begun")
		}
	})
}

// fillPartitions creates a topic with one record in each partition.
func (r *settingsRig) fillPartitions(name string, partitions int32, settings ...meta.ConfigValue) {
	r.t.Helper()
	create := meta.CreateTopics{Topics: []meta.NewTopic{{Name: name, Partitions: partitions, Replication: 1, Config: settings}}}
	created, err := quorum.Call[meta.CreateTopicsResult](r.brokers[0].Controller, create)
	r.must(err)
	r.must(created.Topics[0].Err)
	time.Sleep(time.Second)

	topic := kmsg.ProduceRequestTopic{Topic: name, TopicID: r.image().Topic(name).ID}
	records := r.build(batch.BuilderOptions{}, keyed("key", 1))
	for partition := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records})
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.TimeoutMillis = 10_000
	req.Topics = []kmsg.ProduceRequestTopic{topic}
	resp, err := req.RequestWith(r.t.Context(), r.client.SeedBrokers()[0])
	r.must(err)
	for _, p := range resp.Topics[0].Partitions {
		r.must(kerr.ErrorForCode(p.ErrorCode))
	}
}

// consumeAndCommit joins a group, reads topic "t" from its start and commits.
func (r *settingsRig) consumeAndCommit(group string) {
	r.t.Helper()
	fromStart := func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
		offsets["t"][0] = kgo.NewOffset().AtStart()
		return offsets, nil
	}
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.AdjustFetchOffsetsFn(fromStart)}
	client, err := kgo.NewClient(append(options, r.client.Opts()...)...)
	r.must(err)
	defer client.Close()

	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	fetches := client.PollFetches(ctx)
	r.must(fetches.Err())
	if fetches.NumRecords() != 1 {
		r.t.Fatalf("group %s read %d records, want 1", group, fetches.NumRecords())
	}
	r.must(client.CommitRecords(ctx, fetches.Records()...))
}
