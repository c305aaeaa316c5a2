package acked

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// delaysFile is described in log/FORMAT.md.
	delaysFile     = "acked-finished"
	delaysVersion  = 1
	maxDelaysBytes = 256 << 20
	// savePause is the time between two saves for each partition in the file. It bounds the rate of writes.
	savePause = 10 * time.Millisecond

	// A disk is low if less than twice its reserve and a margin is free: a tenth of the disk, up to maxMargin. The margin
	// takes the writes of the rounds that trim a log, roll it and trim it again.
	maxMargin       = 4 << 30
	lowDiskInterval = time.Second
	warningInterval = time.Minute
)

var methodLowDisk = host.Method[struct{}, bool]{ID: 0x412, Request: host.Binary[struct{}](), Response: host.Binary[bool](), Timeout: time.Second}

// kept is what this broker has seen finished while it led a partition. It stays true under other leaders, as far as the
// log still has the history of Epoch.
type kept struct {
	Topic     [16]byte               `json:"topic"`
	Partition int32                  `json:"partition"`
	Epoch     kafkaproto.LeaderEpoch `json:"epoch"`
	Finishes  finishes               `json:"finishes"`
}

// delays implements retention.acked.delay.ms. A broker that knows no finish of a record starts its delay again, so each
// broker can postpone a deletion once, and none can hasten it.
type delays struct {
	env            *host.Env
	log            *slog.Logger
	now            clock.Ages
	kept           map[kafkaproto.PartitionID]kept
	changed        bool
	saveAt, warnAt time.Duration // by the monotonic clock

	mu        sync.Mutex // guards rewinds and shortened; only the loop uses the other fields
	rewinds   map[kafkaproto.PartitionID]kafkaproto.Offset
	shortened map[string]time.Duration // when a low disk last ended the delay of a topic
}

func loadDelays(env *host.Env, log *slog.Logger) *delays {
	d := &delays{env: env, log: log, now: clock.NewAges(env.Clock), kept: make(map[kafkaproto.PartitionID]kept), shortened: make(map[string]time.Duration)}
	d.saveAt, d.warnAt = env.Clock.Steady(), env.Clock.Steady()
	d.rewinds = make(map[kafkaproto.PartitionID]kafkaproto.Offset)
	var all []kept
	data, err := vfs.ReadFile(env.FS, path.Join(env.Dir, delaysFile), maxDelaysBytes)
	if err == nil {
		all, err = decodeKept(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("failed to read when records were finished; their retention.acked.delay.ms starts again", "file", delaysFile, "error", err)
	}
	for _, k := range all {
		d.kept[kafkaproto.PartitionID{Topic: k.Topic, Partition: k.Partition}] = k
	}
	return d
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodeKept(all []kept) []byte {
	body, _ := json.Marshal(all) // It holds only numbers.
	return append(binary.BigEndian.AppendUint32([]byte{delaysVersion}, crc32.Checksum(body, castagnoli)), body...)
}

func decodeKept(data []byte) (all []kept, err error) {
	if len(data) < 5 || data[0] != delaysVersion || binary.BigEndian.Uint32(data[1:]) != crc32.Checksum(data[5:], castagnoli) {
		return nil, errors.New("unknown version or wrong checksum")
	}
	err = json.Unmarshal(data[5:], &all)
	return all, err
}

// observe is finishes.observe for a led partition.
func (d *delays) observe(log epochs, finished kafkaproto.Offset, delay time.Duration) (due kafkaproto.Offset) {
	now := moment{earliestMs: d.now.Expiry(), latestMs: d.now.Latest(), steadyMs: d.env.Clock.Steady().Milliseconds()}
	if now.earliestMs == 0 {
		return 0
	}
	id, old := log.ID(), d.kept[log.ID()]
	next := kept{id.Topic, id.Partition, log.LeaderEpoch(), old.Finishes}
	if next.Epoch != old.Epoch {
		next.Finishes = old.Finishes.below(max(log.HistoryEnd(old.Epoch), 0))
	}
	next.Finishes, due = next.Finishes.observe(finished, now, delay.Milliseconds())
	d.kept[id], d.changed = next, d.changed || !slices.Equal(next.Finishes, old.Finishes)
	return due
}

// rewind notes that a listed group has not finished the records from an offset on. -1 says nothing.
func (d *delays) rewind(id kafkaproto.PartitionID, to kafkaproto.Offset) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if earlier, found := d.rewinds[id]; to >= 0 && (!found || to < earlier) {
		d.rewinds[id] = to
	}
}

// applyRewinds forgets when the rewound records were finished.
func (d *delays) applyRewinds() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, to := range d.rewinds {
		k := d.kept[id]
		if left := k.Finishes.below(to); !slices.Equal(left, k.Finishes) {
			k.Finishes = left
			d.kept[id], d.changed = k, true
		}
	}
	clear(d.rewinds)
}

// save forgets the topics without a delay, and writes the file if that is due.
func (d *delays) save() {
	img, before, now := d.env.Controller.Image(), len(d.kept), d.env.Clock.Steady()
	maps.DeleteFunc(d.kept, func(id kafkaproto.PartitionID, _ kept) bool {
		t := img.TopicByID(id.Topic)
		return t == nil || t.Settings(d.env.Config).AckedDelay == 0
	})
	if d.changed = d.changed || len(d.kept) < before; !d.changed || now < d.saveAt {
		return
	}
	err := vfs.WriteFileAtomic(d.env.FS, path.Join(d.env.Dir, delaysFile), encodeKept(slices.Collect(maps.Values(d.kept))))
	d.env.Jobs.Report(jobs.Job{Name: "acked_retention"}, err)
	if d.changed, d.saveAt = err != nil, now+time.Duration(len(d.kept))*savePause; err != nil {
		d.saveAt += warningInterval
		d.log.Warn("failed to save when records were finished; a restart can keep them longer than retention.acked.delay.ms", "error", err)
	}
}

func (d *delays) warnOfLowDisk(topic string, broker kafkaproto.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.shortened[topic] = d.env.Clock.Steady()
	if now := d.env.Clock.Steady(); now >= d.warnAt {
		d.warnAt = now + warningInterval
		d.log.Warn("a disk is low, so finished records are deleted before their retention.acked.delay.ms; free some disk space",
			"topic", topic, "broker", int32(broker))
	}
}

func (d *delays) problems() (all []health.Problem) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.shortened, func(_ string, at time.Duration) bool { return d.env.Clock.Steady()-at > warningInterval })
	for topic := range d.shortened {
		all = append(all, health.Problem{
			Kind: "retention_shortened", Topics: []string{topic}, Remedy: "enlarge the disk of the broker that the leader's log names",
			Text: "a disk is low, so finished records are deleted before their retention.acked.delay.ms and cannot be replayed",
		})
	}
	return all
}

// findLowDisks asks the brokers with a replica of a partition that has a delay. One that does not respond is not low.
func (r *Retention) findLowDisks(ctx context.Context, current *round) (low []kafkaproto.NodeID) {
	img := r.env.Controller.Image()
	var nodes []kafkaproto.NodeID
	for _, p := range slices.Concat(current.partitions, current.copies) {
		if t := img.TopicByID(p.ID().Topic); t != nil && t.Settings(r.env.Config).AckedDelay > 0 {
			nodes = r.withLiveReplicas(nodes, t, p.ID().Partition)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	for _, result := range methodLowDisk.CallAll(ctx, r.env.Peers, nodes, struct{}{}) {
		if result.Value {
			low = append(low, result.Node)
		}
	}
	return low
}

func (r *Retention) withLiveReplicas(nodes []kafkaproto.NodeID, t *meta.Topic, partition int32) []kafkaproto.NodeID {
	for _, replica := range t.Partitions[partition].Replicas {
		if !slices.Contains(nodes, replica.Node) && r.env.Peers.Alive(replica.Node) {
			nodes = append(nodes, replica.Node)
		}
	}
	return nodes
}

func (r *Retention) serveLowDisk(context.Context, kafkaproto.NodeID, struct{}) (bool, error) {
	disk, err := r.env.Store.Disk()
	return err == nil && (disk.Free-min(disk.Total/10, maxMargin))/2 < r.env.Config.Broker().DiskReserve, err
}
