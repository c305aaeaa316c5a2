package backup

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/salvage"
)

// manifestWorkers is how many manifests a plan reads at once.
const manifestWorkers = 32

// stored is what the bucket holds of one partition.
type stored struct {
	term    uint64      // the highest in any name
	newest  bucket.Name // of the manifests
	objects map[bucket.Name]bool

	// The rest describes the newest manifest.
	pointer   bucket.Pointer
	logStart  kafkaproto.Offset
	writtenMs int64
	missing   int // objects that the listing lacks
	epochs    []bucket.Epoch
}

// supersedes reports whether the bucket has another upload than the one from which a seed was made. For an empty seed the
// manifest must have been read.
func (s *stored) supersedes(seed meta.Seed) bool {
	seeded, uploaded := bucket.ParseName(seed.Manifest)
	if !uploaded {
		return s.pointer.State != bucket.Off
	}
	return s.newest != seeded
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

func (c contents) add(key string) {
	parts := strings.Split(key, "/")
	if len(parts) != 4 {
		return
	}
	base, isManifest := strings.CutSuffix(parts[3], bucket.ManifestSuffix)
	object, ok := bucket.ParseName(strings.TrimSuffix(base, bucket.DataSuffix))
	topic, badTopic := kafkaproto.ParseTopicID(parts[1])
	index, badIndex := strconv.ParseUint(parts[2], 10, 31)
	p := bucket.Partition{Topic: topic, Index: int32(index)}
	if !ok || badTopic != nil || badIndex != nil || key != p.DataKey(object) && key != p.ManifestKey(object) {
		return
	}
	if c[topic] == nil {
		c[topic] = make(map[int32]*stored)
	}
	s := c[topic][p.Index]
	if s == nil {
		s = &stored{objects: make(map[bucket.Name]bool)}
		c[topic][p.Index] = s
	}
	if s.term = max(s.term, object.Term); !isManifest {
		s.objects[object] = true
	} else if object.Compare(s.newest) > 0 {
		s.newest = object
	}
}

// listContents lists all topics at once, which also reveals the topics and partitions that a backup lacks.
func (s *Service) listContents(ctx context.Context) (contents, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := s.o.Clock.AfterFunc(storeTimeout, func() { cancel(errors.New("the store does not respond")) })
	defer stalled.Stop()
	c, extended := make(contents), s.o.Clock.Steady()
	err := s.o.Bucket.List(ctx, "topics/", func(item bucket.Item) error {
		if now := s.o.Clock.Steady(); now-extended > time.Second {
			extended = now
			stalled.Reset(storeTimeout)
		}
		c.add(item.Key)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the topics in the bucket: %w", errors.Join(err, context.Cause(ctx)))
	}
	return c, nil
}

// readManifests adds the newest manifest of each partition of some topics.
func (s *Service) readManifests(ctx context.Context, c contents, topics []*meta.Topic) error {
	type task struct {
		topic *meta.Topic
		index int32
	}
	var tasks []task
	for _, t := range topics {
		for index, found := range c[t.ID] {
			if found.newest != (bucket.Name{}) {
				tasks = append(tasks, task{t, index})
			}
		}
	}
	return inParallel(ctx, manifestWorkers, tasks, func(t task) error {
		found := c[t.topic.ID][t.index]
		m, crc, err := s.readManifest(ctx, bucket.Partition{Topic: t.topic.ID, Index: t.index}, found.newest)
		if unreadable(err) {
			return blockedf("partition %d of topic %s: %v; repair the object, or pass --exclude-topic %[2]s", t.index, t.topic.Name, err)
		} else if err != nil {
			return err
		}
		found.pointer, found.logStart, found.writtenMs, found.epochs = m.Pointer(crc), m.LogStart, m.WrittenMs, m.Epochs
		for _, o := range m.Objects {
			if !found.objects[o.Name] {
				found.missing++
			}
		}
		return nil
	})
}

func (s *Service) readManifest(ctx context.Context, p bucket.Partition, n bucket.Name) (m *bucket.Manifest, crc uint32, err error) {
	err = s.retry(ctx, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		m, crc, err = remote.NamedManifest(ctx, s.o.Bucket, p, n)
		return err
	})
	return m, crc, err
}
