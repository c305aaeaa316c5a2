package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/salvage"
)

// manifestWorkers is how many manifests a plan reads at once.
const manifestWorkers = 32

// stored is what the bucket holds of one partition.
type stored struct {
	term      uint64      // the highest in any name
	newest    bucket.Name // of the manifests
	manifests []bucket.Name
	objects   map[bucket.Name]int64 // with their sizes
	others    []bucket.Item         // the keys that are neither, such as the markers of late objects
	// modifiedMs is the store's time of the newest data object.
	modifiedMs int64

	// stated is the manifest that a backup names, if any. accounted is true if that backup names one for each upload.
	stated    bucket.Name
	accounted bool

	// readable is the newest manifest that could be read. unfinished reports objects of a compacted log after it, and skipped
	// those of a tiered log that do not adjoin it.
	readable            bucket.Name
	unfinished, skipped bool

	// The rest describes the manifest from which the partition continues.
	pointer        bucket.Pointer
	logStart       kafkaproto.Offset
	writtenMs      int64
	missing        int // objects that the listing lacks
	epochs         []bucket.Epoch
	split, rebuilt bool
	crossing       []bucket.Crossing
	// used is that manifest, only while the partition is being resolved.
	used *bucket.Manifest
	// replacement is that manifest, if the restore has to write a new one from it.
	replacement *bucket.Manifest
	// loss says which uploaded records cannot be restored, if any.
	loss string
	// patches are the objects that the restore has to write for replacement. compacted is true if compaction has removed
	// values since the chosen backup, whose own objects are gone.
	patches   []patch
	compacted bool
}

// currentManifests returns the manifests in order, without those that a restore has left out.
func (s *stored) currentManifests(p bucket.Partition) []bucket.Name {
	markers := tiering.ReadMarkers(p, s.others, math.MaxUint64)
	return slices.DeleteFunc(slices.SortedFunc(slices.Values(s.manifests), bucket.Name.Compare), markers.IsLate)
}

// supersedes reports whether the bucket has another upload than the one from which a seed was made. For an empty seed the
// manifest must have been read.
func (s *stored) supersedes(seed meta.Seed) bool {
	seeded, uploaded := bucket.ParseName(seed.Manifest)
	if !uploaded {
		return s.pointer.State != bucket.Off
	}
	return s.newest != seeded && !isStaged(seed) // publish checks a staged one
}

func supersededError(topic string, partition int) error {
	return blockedf("another cluster has uploaded partition %d of topic %s since this restore began; cancel it, and start another", partition, topic)
}

// reused counts the last offsets that were written after a restore or a recovery which followed a backup's epoch.
func (s *stored) reused(epoch kafkaproto.LeaderEpoch) kafkaproto.Offset {
	for _, e := range s.epochs {
		if int64(e.Epoch)-int64(epoch) >= salvage.TermGap/2 {
			return max(s.pointer.End-max(e.Start, s.logStart), 0)
		}
	}
	return 0
}

// contents is the partitions in the bucket.
type contents map[kafkaproto.TopicID]map[int32]*stored

func (c contents) add(item bucket.Item) {
	key := item.Key
	parts := strings.Split(key, "/")
	if len(parts) != 4 {
		return
	}
	base, isManifest := strings.CutSuffix(parts[3], bucket.ManifestSuffix)
	object, ok := bucket.ParseName(strings.TrimSuffix(base, bucket.DataSuffix))
	topic, badTopic := kafkaproto.ParseTopicID(parts[1])
	index, badIndex := strconv.ParseUint(parts[2], 10, 31)
	p := bucket.Partition{Topic: topic, Index: int32(index)}
	if badTopic != nil || badIndex != nil {
		return
	}
	if !ok || key != p.DataKey(object) && key != p.ManifestKey(object) {
		if s := c[topic][p.Index]; s != nil {
			s.others = append(s.others, item)
		}
		return
	}
	if c[topic] == nil {
		c[topic] = make(map[int32]*stored)
	}
	s := c[topic][p.Index]
	if s == nil {
		s = &stored{objects: make(map[bucket.Name]int64)}
		c[topic][p.Index] = s
	}
	if s.term = max(s.term, object.Term); !isManifest {
		s.objects[object], s.modifiedMs = item.Size, max(s.modifiedMs, item.Modified.UnixMilli())
	} else if s.manifests = append(s.manifests, object); object.Compare(s.newest) > 0 {
		s.newest = object
	}
}

// expect adds what a source states.
func (c contents) expect(src *source) {
	stated := src.stated()
	for id, partitions := range c {
		for index, s := range partitions {
			s.stated, s.accounted = stated[kafkaproto.PartitionID{Topic: id, Partition: index}].manifest, src.old.FeatureLevel() >= feature.Level8
		}
	}
}

// listUnder lists the partitions under a prefix. For all topics that also reveals the topics and partitions that a backup lacks.
func (s *Service) listUnder(ctx context.Context, prefix string) (c contents, err error) {
	err = s.retry(ctx, func() error {
		c = make(contents)
		var others []bucket.Item // They count only for a partition that has an object or a manifest.
		err := s.watched().List(ctx, prefix, func(item bucket.Item) error {
			if strings.HasSuffix(item.Key, bucket.DataSuffix) || strings.HasSuffix(item.Key, bucket.ManifestSuffix) {
				c.add(item)
			} else {
				others = append(others, item)
			}
			return nil
		})
		for _, item := range others {
			c.add(item)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the topics in the bucket: %w", err)
	}
	return c, nil
}

// readManifests adds the manifest from which each partition of some topics continues. If chosen is not nil, the
// partitions also get back the records of that backup.
func (s *Service) readManifests(ctx context.Context, c contents, topics []*meta.Topic, chosen *source) error {
	type task struct {
		topic *meta.Topic
		index int32
	}
	var tasks []task
	for _, t := range topics {
		for index := range c[t.ID] {
			tasks = append(tasks, task{t, index})
		}
	}
	return inParallel(ctx, manifestWorkers, tasks, func(t task) error {
		state := bucket.Tiered
		if strings.Contains(t.topic.Config["cleanup.policy"], "compact") {
			state = bucket.Backup
		}
		found := c[t.topic.ID][t.index]
		err := s.resolve(ctx, bucket.Partition{Topic: t.topic.ID, Index: t.index}, found, state)
		if err == nil && chosen != nil && found.used != nil {
			err = s.addEarlier(ctx, found, found.used, chosen.holding(kafkaproto.PartitionID{Topic: t.topic.ID, Partition: t.index}))
		}
		found.used = nil
		if err != nil {
			return fmt.Errorf("partition %d of topic %s: %w", t.index, t.topic.Name, err)
		}
		return nil
	})
}

// dateUnknown adds the time of the last upload to the partitions of the topics that a backup lacks.
func (s *Service) dateUnknown(ctx context.Context, c contents, old *meta.Image) error {
	var tasks []bucket.Partition
	for id, partitions := range c {
		for index, found := range partitions {
			if old.TopicByID(id) == nil && found.newest != (bucket.Name{}) {
				tasks = append(tasks, bucket.Partition{Topic: id, Index: index})
			}
		}
	}
	return inParallel(ctx, manifestWorkers, tasks, func(p bucket.Partition) error {
		found := c[p.Topic][p.Index]
		m, _, err := s.readManifest(ctx, p, found.newest)
		switch {
		case err == nil:
			found.writtenMs = m.WrittenMs
		case kafkaproto.IsCorrupt(err):
			found.writtenMs = math.MaxInt64
		case !unreadable(err): // a purge may be running
			return err
		}
		return nil
	})
}

func (s *Service) readManifest(ctx context.Context, p bucket.Partition, n bucket.Name) (m *bucket.Manifest, crc uint32, err error) {
	err = s.retry(ctx, func() (err error) {
		m, crc, err = remote.NamedManifest(ctx, s.watched(), p, n)
		if errors.Is(err, bucket.ErrNotFound) && n.Counter >= firstRewritten {
			m, crc, _, err = s.readStaged(ctx, stagedManifest{Partition: p, name: n})
		}
		return err
	})
	return m, crc, err
}

// topicsPrefix is the start of the keys of all partitions.
const topicsPrefix = "topics/"
