package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
)

// Topic is what the data path needs to know of a topic, resolved once per change.
type Topic struct {
	Name       string
	ID         kafkaproto.TopicID
	Internal   bool
	Config     *config.Topic
	Check      batch.Check
	Partitions []*engine.Partition // by number; a view's are those of its source
	Stats      *TopicStats

	logs   kafkaproto.TopicID // whose partitions they are: the topic's own id, or its source's
	views  []*view.Partition  // of a view, by number
	filter *selector.Filter
	queued int // how many of the last partitions wait to be opened
	recent recentPartitions

	mirrored *meta.MirroredTopic // nil unless a mirror writes the topic
}

// topicTable is one immutable generation of the topics.
type topicTable struct {
	byName map[string]*Topic
	byID   map[kafkaproto.TopicID]*Topic

	partitions int // of all topics and views
}

// PublishTopics swaps in the topics of an image; the node calls it when the image or a
// configuration changed and the engine has the partitions open. Statistics of a topic live on as
// long as its id does.
func (b *Broker) PublishTopics(img *meta.Image) {
	old := b.topics.Load()
	next := &topicTable{
		byName: make(map[string]*Topic, img.TopicCount()),
		byID:   make(map[kafkaproto.TopicID]*Topic, img.TopicCount()),
	}
	for t := range img.Topics() {
		if img.Seeding(t) {
			continue
		}
		source := img.Source(t)
		nt := &Topic{Name: t.Name, ID: t.ID, Internal: t.Internal, Config: t.Settings(b.Config), logs: source.ID}
		nt.Check, nt.mirrored = checkOf(nt.Config), img.Mirrored(t.Name)
		if old != nil && old.byID[t.ID] != nil {
			nt.Stats = old.byID[t.ID].Stats
		} else {
			nt.Stats = &TopicStats{}
		}
		nt.Partitions = make([]*engine.Partition, len(source.Partitions))
		for i := range source.Partitions {
			nt.Partitions[i] = b.Engine.ByID(nt.PartitionID(int32(i)))
		}
		if b.Peers != nil {
			nt.queued = len(source.Partitions) - b.Peers.FirstQueued(source)
			b.renewPatience(nt)
			if old != nil { // The first image has no new partitions.
				nt.recent = recentOf(old.byID[t.ID], nt, b.Clock.Steady())
			}
		}
		if t.IsView() && !b.openViews(nt, t.Config[config.ViewFilter]) {
			continue
		}
		next.byName[t.Name] = nt
		next.byID[t.ID] = nt
		next.partitions += len(nt.Partitions)
	}
	b.topics.Store(next)
	b.keepViews(old, next)
}

// renewPatience lets requests wait for the elections of the partitions that have left the queue since the last publication.
func (b *Broker) renewPatience(t *Topic) {
	was, err := b.topic("", t.ID, true)
	if err != nil {
		return
	}

	for n := len(was.Partitions) - was.queued; n < len(t.Partitions)-t.queued; n++ {
		b.leaderless.forget(t.PartitionID(int32(n)))
	}
}

// PartitionID names a partition to the engine, and to the other brokers.
func (t *Topic) PartitionID(n int32) kafkaproto.PartitionID {
	return kafkaproto.PartitionID{Topic: t.logs, Partition: n}
}

// Topics lists the topics of the current generation, for the admin surface.
func (b *Broker) Topics() map[string]*Topic {
	if t := b.topics.Load(); t != nil {
		return t.byName
	}
	return nil
}

// topic finds a topic by name, or by id when the request's version names topics so.
func (b *Broker) topic(name string, id kafkaproto.TopicID, byID bool) (*Topic, error) {
	t := b.topics.Load()
	if byID {
		if t != nil {
			if found := t.byID[id]; found != nil {
				return found, nil
			}
		}
		return nil, kerr.UnknownTopicID
	}
	if t != nil {
		if found := t.byName[name]; found != nil {
			return found, nil
		}
	}
	return nil, kerr.UnknownTopicOrPartition
}

// partition finds a partition that this broker leads and can speak for: its log has all that was ever shown to
// clients. A leader that is not ready may have less, as when its full disk holds up what the others have written, and
// who is told that the log ends there takes the rest for lost.
func (t *Topic) partition(n int32) (*engine.Partition, error) {
	p, err := t.led(n)
	if err == nil && !p.Leadership().Ready {
		return nil, kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker is becoming the leader of %s-%d and is not ready", t.Name, n)
	}
	return p, err
}

// led finds a partition that this broker leads, ready or not: for who writes, and for who looks himself whether what he
// answers may be wrong while it is not.
func (t *Topic) led(n int32) (*engine.Partition, error) {
	if n < 0 || int(n) >= len(t.Partitions) {
		return nil, kerr.UnknownTopicOrPartition
	}
	if p := t.Partitions[n]; p != nil && p.Leadership().Leading {
		return p, nil
	}
	return nil, kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s-%d", t.Name, n)
}

// readable finds a partition that a consumer may fetch from here: from Fetch 11 on a follower serves it as
// well, whatever selects replicas (KIP-392). A stalled follower does not, or its consumers would never leave it.
func (t *Topic) readable(n int32, version int16) (*engine.Partition, error) {
	if version >= 11 && t.views == nil && n >= 0 && int(n) < len(t.Partitions) && t.Partitions[n] != nil && !t.Partitions[n].Stalled() {
		return t.Partitions[n], nil
	}
	return t.led(n)
}

// noDecompressedBound is the default of max.decompressed.message.bytes, which means no limit per record.
const noDecompressedBound = 2147483639

// expansionRatio times max.message.bytes is the size to which a produced batch may decompress.
const expansionRatio = 16

// checkOf is what a topic's settings demand of a produced batch; time and version are filled in
// for each request.
func checkOf(c *config.Topic) batch.Check {
	k := batch.Check{
		MaxBytes: c.MaxMessageBytes, SegmentBytes: c.SegmentBytes, Compacted: c.Compact,
		BeforeMaxMs: c.TimestampBeforeMax, AfterMaxMs: c.TimestampAfterMax,
		Compression: batch.CompressionPolicy{Producer: true}, TrustCompressed: c.TrustCompressed,
	}
	if c.TimestampType == config.LogAppendTime {
		k.TimestampType = batch.LogAppendTime
	}
	if c.MaxDecompressedBytes < noDecompressedBound {
		k.MaxRecordBytes = c.MaxDecompressedBytes
	}
	wanted := max(batch.DefaultMaxExpanded, expansionRatio*int64(c.MaxMessageBytes), int64(k.MaxRecordBytes))
	k.MaxExpanded = int(min(wanted, int64(batch.ReadLimit())))
	if codec, ok := codecs[c.CompressionType]; ok {
		k.Compression = batch.CompressionPolicy{Codec: codec, Level: c.CompressionLevel}
	}
	return k
}

// codecs are the values of compression.type other than "producer".
var codecs = map[string]batch.Codec{
	"uncompressed": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4,
	"zstd": batch.Zstd,
}
