package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
)

// maxChoices bounds the backups that a plan offers for a topic.
const maxChoices = 100

// topic returns a topic of the backup, or nil. It decodes only that record, because a search reads every backup.
func (f *file) topic(name string) *meta.Topic {
	for _, text := range f.records {
		if !strings.HasPrefix(text, `{"type":"TOPIC_RECORD"`) || !strings.Contains(text, `"name":"`+name+`"`) {
			continue
		}

		record, err := meta.DecodeRecord([]byte(text))
		if err != nil {
			return nil
		}
		if img, err := meta.Empty().Apply(record); err == nil && img.Topic(name) != nil {
			return img.Topic(name)
		}
	}
	return nil
}

// precedesService reports whether a topic is a restored one that no leader had served yet. Its groups then had no positions,
// and its restore may have been cancelled.
func (f *file) precedesService(t *meta.Topic) bool {
	for index := range int32(len(t.Partitions)) {
		if _, stated := f.uploads[kafkaproto.PartitionID{Topic: t.ID, Partition: index}]; stated {
			return false
		}
	}
	return t.Config[config.CleanupSuspendedKey] == "true"
}

func topicPrefix(id kafkaproto.TopicID) string { return topicsPrefix + id.String() + "/" }

// chooser describes the backups of one topic name, from the newest to the oldest.
type chooser struct {
	s       *Service
	img     *meta.Image
	remains map[kafkaproto.TopicID]map[bucket.Partition]*remainder
	choices []restore.Choice
	// version is that of the topic in the last choice.
	version int64
}

// listChoices returns the backups in which a topic was tiered, newest first. Of those that bring back the same offsets and
// settings it keeps the newest, which has the latest positions.
func (s *Service) listChoices(ctx context.Context, img *meta.Image, backups catalog, topic string) ([]restore.Choice, error) {
	settings := s.o.Config.Broker().Remote
	swept := img.LastBackup().Sequence - (2*settings.DeleteDelay + AgedLag(settings)).Milliseconds()
	c := chooser{s: s, img: img, remains: make(map[kafkaproto.TopicID]map[bucket.Partition]*remainder)}

	for _, e := range slices.Backward(backups) {
		if len(c.choices) == maxChoices || (len(c.choices) > 0 && e.sequence < swept) {
			break
		}

		f, err := s.readIfIntact(ctx, e.name)
		if err == nil && f != nil {
			err = c.add(ctx, f, f.topic(topic))
		}
		if err != nil {
			return nil, err
		}
	}
	return c.choices, nil
}

// add takes a nil topic if the backup lacks it.
func (c *chooser) add(ctx context.Context, f *file, t *meta.Topic) (err error) {
	if t == nil || !isTiered(t) || f.precedesService(t) {
		return nil
	}
	if c.remains[t.ID] == nil {
		if c.remains[t.ID], err = c.s.readRemains(ctx, topicPrefix(t.ID)); err != nil {
			return err
		}
	}

	next := c.describe(f, t)
	if n := len(c.choices); n > 0 && t.Version == c.version {
		if last := c.choices[n-1]; last.TopicID == next.TopicID && last.Offsets == next.Offsets && last.State == next.State {
			return nil
		}
	}
	c.choices = append(c.choices, next)
	c.version = t.Version
	return nil
}

func (c *chooser) describe(f *file, t *meta.Topic) restore.Choice {
	choice := restore.Choice{
		Backup: restore.Backup{Sequence: f.sequence, TimeMs: f.timeMs}, TopicID: t.ID.String(),
		Deleted: c.img.TopicByID(t.ID) == nil, State: restore.Intact,
	}
	for index := range int32(len(t.Partitions)) {
		h := holding{upload: f.uploads[kafkaproto.PartitionID{Topic: t.ID, Partition: index}], timeMs: f.timeMs, stated: true}
		r := cmp.Or(c.remains[t.ID][bucket.Partition{Topic: t.ID, Index: index}], new(remainder))
		if h.first() < h.end && !r.has(h) {
			choice.State = restore.Incomplete
		}

		start := max(r.start, h.first())
		end := max(r.end, start)
		choice.Offsets += int64(end - start)
		if index < restore.MaxChoicePartitions {
			choice.Partitions = append(choice.Partitions, restore.Partition{Topic: t.Name, Partition: index, Start: int64(start), End: int64(end)})
		}
	}
	return choice
}

// beforeDeletion returns the newest choice whose topic was deleted. It prefers one with records, because a client may have
// created an empty topic under the name.
func beforeDeletion(choices []restore.Choice) (restore.Choice, bool) {
	at := slices.IndexFunc(choices, func(c restore.Choice) bool { return c.Deleted && c.Offsets > 0 })
	if at < 0 {
		at = slices.IndexFunc(choices, func(c restore.Choice) bool { return c.Deleted })
	}
	if at < 0 {
		return restore.Choice{}, false
	}
	return choices[at], true
}

// chooseForTopic returns the backup that a request names, or else the one before the topic's deletion. The sequence is 0
// if there are choices, but the topic was not deleted.
func (s *Service) chooseForTopic(ctx context.Context, img *meta.Image, req *restore.Request) (sequence int64, choices []restore.Choice, err error) {
	if req.Backup != 0 {
		return req.Backup, nil, nil
	}
	backups, err := s.listBackups(ctx)
	if err != nil {
		return 0, nil, err
	}
	if backups = backups.of(img.LastBackup().Series); len(backups) == 0 {
		return 0, nil, kafkaproto.Faultf(kerr.ResourceNotFound, "the bucket has no backup of this cluster; see sluice remote status")
	}
	if req.TimeMs != 0 {
		found, err := s.lastUntil(ctx, backups, req.TimeMs)
		return found.Sequence, nil, err
	}

	if choices, err = s.listChoices(ctx, img, backups, req.Topic); err == nil && len(choices) == 0 {
		err = kafkaproto.Faultf(kerr.ResourceNotFound, "no backup has a topic %s with %s=true, so the bucket has none of its records",
			req.Topic, config.RemoteEnableKey)
	}
	chosen, _ := beforeDeletion(choices)
	return chosen.Sequence, choices, err
}
