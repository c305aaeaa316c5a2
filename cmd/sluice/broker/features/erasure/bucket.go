package erasure

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

const (
	inBucket        = "bucket"
	ofDeletedTopics = "objects of deleted topics"
	needsAlter      = "searching them needs Alter on the cluster"
	// ownerlessStep precedes the key of an object without a topic, and sorts after the names of a partition's objects.
	ownerlessStep = "z"
	// keptDataTimeout bounds four small requests. It need not follow the distance, because it holds 200 round trips of 150 ms.
	keptDataTimeout = 30 * time.Second
)

// object is a data object.
type object struct {
	bucket.Item
	where bucket.Partition
	name  bucket.Name
}

// parseObject is the inverse of bucket.Partition.DataKey.
func parseObject(item bucket.Item) (object, bool) {
	parts := strings.Split(strings.TrimSuffix(item.Key, bucket.DataSuffix), "/")
	if len(parts) != 4 {
		return object{}, false
	}
	topic, badTopic := kafkaproto.ParseTopicID(parts[1])
	index, badIndex := strconv.ParseInt(parts[2], 10, 32)
	name, valid := bucket.ParseName(parts[3])
	o := object{Item: item, where: bucket.Partition{Topic: topic, Index: int32(index)}, name: name}
	return o, badTopic == nil && badIndex == nil && valid && o.where.DataKey(name) == item.Key
}

// searchBucket covers every data object of a partition, also those that wait for their deletion.
func (p *page) searchBucket(ctx context.Context, partition int32) {
	if p.Objects == nil {
		if p.tiered() {
			p.doubt(partition, inBucket, config.RemoteURLKey+" is not set on this broker")
		}
		return
	}
	err := p.searchPartitionObjects(ctx, partition)
	if err == nil && partition == 0 && p.result.Next == "" {
		err = p.searchOwnerless(ctx)
	}
	if err != nil {
		p.doubt(partition, inBucket, err.Error())
	}
}

func (p *page) tiered() bool { return p.topic.Config[config.RemoteEnableKey] == "true" }

func (p *page) searchPartitionObjects(ctx context.Context, partition int32) error {
	where := bucket.Partition{Topic: p.Topic, Index: partition}
	var items []bucket.Item
	err := p.Objects.List(ctx, where.Prefix(), func(item bucket.Item) error {
		items = append(items, item)
		return nil
	})
	if err != nil {
		return err
	}

	if len(items) > 0 { // A manifest stays after the last data object, and after the end of tiering.
		p.hadObjects = true
	}

	// A leader sweeps once in each delay. Its successor lists the partition within an upload interval.
	remoteSettings := p.env.Config.Broker().Remote
	swept := max(2*remoteSettings.DeleteDelay, p.purgeTime()) + remoteSettings.UploadInterval
	compacted := p.compaction(partition, inBucket, 2, swept)
	if compacted.WithinMs >= 0 {
		compacted.Note = "a backup can restore it until its object is deleted, which waits for sluice.remote.delete.delay.ms"
	}
	compacted = p.afterPause(compacted)
	if p.settings.Tiering.CopyDisabled {
		compacted = needsAction(partition, inBucket, "uploads are paused; set remote.log.copy.disable=false")
		compacted.NeedsTombstone = true
	}
	markers := tiering.ReadMarkers(where, items, p.term(partition))
	for _, item := range items {
		o, isData := parseObject(item)
		if !isData || !p.due(ctx, partition, o.name.String()) {
			continue
		}
		s := scan{page: p, like: compacted}
		if markers.IsLate(o.name) {
			s.like = needsAction(partition, "late object", "a restore has left it out; run sluice remote prune "+p.topic.Name)
		}
		err := remote.ScanItem(ctx, p.Objects, where, o.name, o.Size, s.visitor(ctx))
		if errors.Is(err, bucket.ErrNotFound) { // Its records may be in a later object, which the next page lists.
			p.result.Next = p.last
		} else if err != nil {
			return err
		}
	}
	return nil
}

// noteKeptData reports whether the bucket keeps the old versions of the topic's objects, which no search covers (E7).
func (p *page) noteKeptData(ctx context.Context) {
	if p.Lifecycle == nil || !p.hadObjects {
		return
	}
	ctx, done := task.WithTimeout(ctx, p.env.Clock, keptDataTimeout)
	defer done()

	var err error
	p.result.KeepsDeleted, err = p.Lifecycle.KeepsDeleted(ctx)
	if err != nil {
		p.result.KeepsUnknown = err.Error()
	}
}

// term returns a partition's leader epoch. A broker that does not lead it assumes that every marker applies, which
// holds for the cluster that has restored it.
func (p *page) term(partition int32) uint64 {
	replica := p.env.Engine.ByID(kafkaproto.PartitionID{Topic: p.Topic, Partition: partition})
	if replica == nil || !replica.Serving() {
		return math.MaxUint64
	}
	return uint64(replica.LeaderEpoch())
}

// searchOwnerless covers the objects of deleted and unknown topic ids (E4), and of restored copies (E6).
// Their findings count for partition 0.
func (p *page) searchOwnerless(ctx context.Context) error {
	var objects []object
	err := p.Objects.List(ctx, "topics/", func(item bucket.Item) error {
		o, isData := parseObject(item)
		img := p.env.Controller.Image()
		if t := img.TopicByID(o.where.Topic); isData && (t == nil || p.sharesRecords(img, t)) {
			objects = append(objects, o)
		}
		return nil
	})
	if err != nil {
		return err
	}

	purges := make(map[kafkaproto.TopicID]meta.Purge)
	for purge := range p.env.Controller.Image().Purges() {
		purges[purge.Topic] = purge
	}
	names := backup.Names{Store: p.Objects, Image: p.env.Controller.Image(), Need: p.Need}
	p.noteRestores()
	for _, o := range objects {
		if p.searchCopy(ctx, o) {
			continue
		}

		owner := names.Of(ctx, o.where.Topic, o.Modified)
		purge, deleted := purges[o.where.Topic]
		goesSoon := deleted && purge.PurgedMs == 0 // The second pass comes a day later.

		related := owner != "" && (p.isRelated(owner) || p.isRelated(names.Origins(o.where.Topic)...))
		if related {
			p.hadObjects = true
		}

		switch {
		case owner != "" && !related:
		case p.Administrator:
			if p.due(ctx, 0, ownerlessStep+o.Key) {
				p.searchOwnerlessObject(ctx, o, owner, goesSoon)
			}
		case owner != "" || p.tiered() || goesSoon:
			f := needsAction(0, ofDeletedTopics, needsAlter)
			f.NeedsAction = !goesSoon
			p.add(f)
		case names.Err() != nil: // Otherwise it is a stray object, which must not fail the check of every untiered topic.
			p.doubt(0, ofDeletedTopics, needsAlter+", and their names are unknown: "+names.Err().Error())
		}
	}
	return nil
}

// afterPause adds the pause of the purges to a finding that waits for the deletion of an object.
func (p *page) afterPause(f ask.Finding) ask.Finding {
	if f.NeedsAction || !backup.Paused(p.env.Controller.Image()) {
		return f
	}
	if f.WithinMs >= 0 {
		f.WithinMs += backup.PauseFor.Milliseconds()
	}

	const paused = "purges are paused until an hour after the last restore request, or until sluice topic restore --cancel --yes"
	f.Note = strings.TrimSuffix(paused+"; "+f.Note, "; ")
	return f
}

// purgeTime is how long the objects of a deleted topic stay in a running cluster, also if its controller changes.
func (p *page) purgeTime() time.Duration {
	settings := p.env.Config.Broker().Remote
	return settings.DeleteDelay + backup.AgedLag(settings)
}

func (p *page) searchOwnerlessObject(ctx context.Context, o object, owner string, goesSoon bool) {
	remedy := "run sluice remote prune --topic-id=" + o.where.Topic.String() + ", which deletes all records of that topic"
	if owner == "" {
		remedy += "; it may be another topic, such as one that a restore excluded, so first make sure that it had this name"
	} else if owner == p.topic.Name || p.MayDescribe(owner) {
		remedy += ", an earlier " + owner
	} else {
		remedy += ", which you may not describe"
	}
	like := needsAction(0, "object of an unknown topic", remedy)
	if goesSoon {
		like = p.afterPause(ask.Finding{
			Place: "object of a deleted topic", WithinMs: p.purgeTime().Milliseconds(), Note: "wait, or " + remedy,
		})
	}

	s := scan{page: p, like: like, foreign: true}
	err := remote.ScanItem(ctx, p.Objects, o.where, o.name, o.Size, s.visitor(ctx))
	switch {
	case err == nil || errors.Is(err, bucket.ErrNotFound):
	case remote.IsBad(err):
		unreadable := needsAction(0, like.Place, "it is corrupt; "+remedy)
		unreadable.NeedsAction = !goesSoon
		p.add(unreadable)
	default:
		p.doubt(0, inBucket, err.Error())
	}
}
