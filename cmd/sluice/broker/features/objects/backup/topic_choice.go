package backup

import (
	"cmp"
	"context"
	"errors"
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

const topicRecordPrefix = `{"type":"TOPIC_RECORD"`

// topic returns a topic of the backup, or nil. It decodes only that record, because a search reads every backup.
func (f *file) topic(name string) *meta.Topic {
	for _, text := range f.records {
		if !strings.HasPrefix(text, topicRecordPrefix) || !strings.Contains(text, `"name":"`+name+`"`) {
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
	// hasEarlier is true if the bucket has records from before the last backup that was read.
	hasEarlier bool
	// unnamed are the ids of deleted topics that no backup has named so far, and unlisted those that may have no object.
	unnamed  map[string]bool
	unlisted []kafkaproto.TopicID
}

// listChoices returns the backups in which a topic was tiered, newest first. Of those that bring back the same offsets and
// settings it keeps the newest, which has the latest positions.
func (s *Service) listChoices(ctx context.Context, img *meta.Image, backups catalog, topic string) ([]restore.Choice, error) {
	settings := s.o.Config.Broker().Remote
	swept := img.LastBackup().Sequence - (2*settings.DeleteDelay + AgedLag(settings)).Milliseconds()

	c := s.newChooser(img)
	err := c.search(ctx, backups, topic, func(e entry) bool { return len(c.choices) == 0 || e.sequence >= swept || c.hasEarlier })
	return c.choices, err
}

// listDeleted is listChoices with only as many backups as it takes to find the deleted topics with a name, except a known one.
func (s *Service) listDeleted(ctx context.Context, img *meta.Image, topic string, known kafkaproto.TopicID) ([]restore.Choice, error) {
	c := s.newChooser(img)
	delete(c.unnamed, known.String())
	if len(c.unnamed) == 0 {
		return nil, nil
	}

	backups, err := s.listBackups(ctx)
	if err == nil {
		err = c.search(ctx, backups.of(img.LastBackup().Series), topic, func(entry) bool { return false })
	}
	return c.choices, err
}

func (s *Service) newChooser(img *meta.Image) *chooser {
	c := &chooser{s: s, img: img, remains: make(map[kafkaproto.TopicID]map[bucket.Partition]*remainder), unnamed: make(map[string]bool)}
	for purge := range img.Purges() {
		if purge.PurgedMs == 0 {
			c.unnamed[purge.Topic.String()] = true
			c.unlisted = append(c.unlisted, purge.Topic)
		}
	}
	return c
}

// search reads the wanted backups, and further ones until it has met every deleted topic that has objects. A pause keeps
// those beyond the delete delay.
func (c *chooser) search(ctx context.Context, backups catalog, topic string, wanted func(entry) bool) error {
	for _, e := range slices.Backward(backups) {
		if !wanted(e) {
			if err := c.dropEmpty(ctx); err != nil || len(c.unnamed) == 0 {
				return err
			}
		}

		f, err := c.s.readIfIntact(ctx, e.name)
		if err == nil && f != nil {
			c.meet(f)
			err = c.add(ctx, f, f.topic(topic))
		}
		if err != nil || len(c.choices) == maxChoices {
			return err
		}
	}
	return nil
}

// meet marks the deleted topics that a backup names.
func (c *chooser) meet(f *file) {
	for _, text := range f.records {
		if strings.HasPrefix(text, topicRecordPrefix) {
			_, rest, _ := strings.Cut(text, `"topicId":"`)
			id, _, _ := strings.Cut(rest, `"`)
			delete(c.unnamed, id)
		}
	}
}

var errHasObjects = errors.New("the topic has objects")

// dropEmpty stops the search for one more deleted topic if that has no object. It may have lived between two backups.
func (c *chooser) dropEmpty(ctx context.Context) error {
	c.unlisted = slices.DeleteFunc(c.unlisted, func(id kafkaproto.TopicID) bool { return !c.unnamed[id.String()] })
	if len(c.unlisted) == 0 {
		return nil
	}
	id := c.unlisted[0]
	c.unlisted = c.unlisted[1:]

	return c.s.retry(ctx, func() error {
		err := c.s.watched().List(ctx, topicPrefix(id), func(bucket.Item) error { return errHasObjects })
		if errors.Is(err, errHasObjects) {
			return nil
		}
		if err == nil {
			delete(c.unnamed, id.String())
		}
		return err
	})
}

// add takes a nil topic if the backup lacks it.
func (c *chooser) add(ctx context.Context, f *file, t *meta.Topic) (err error) {
	c.hasEarlier = false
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

		if r.base != nil {
			age := r.base.Name.Compare(h.manifest)
			c.hasEarlier = c.hasEarlier || age < 0 || (age == 0 && r.start < h.first())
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

// selection is the backup that a request means.
type selection struct {
	// sequence is 0 if there are choices, but the topic was not deleted.
	sequence int64
	// choices are nil unless the request leaves the choice to the broker.
	choices []restore.Choice
	// lacking, unless 0, is the backup of the requested time, which lacks the topic.
	lacking int64
}

// isOf reports whether a restore was started with this selection.
func (from selection) isOf(img *meta.Image, r *meta.TopicRestore) bool {
	if from.choices == nil {
		return from.sequence == r.Backup.Sequence
	}
	if img.TopicByID(r.Source) != nil { // The default is a backup of a deleted topic.
		return false
	}

	chosen, _ := beforeDeletion(from.choices)
	purged := chosen.Offsets == 0
	return purged || from.sequence == r.Backup.Sequence || (r.Stage == restore.Done && chosen.TopicID == r.Source.String())
}

// chooseForTopic returns the backup that a request names, or else the one before the topic's deletion.
func (s *Service) chooseForTopic(ctx context.Context, img *meta.Image, req *restore.Request) (selection, error) {
	if req.Backup != 0 {
		return selection{sequence: req.Backup}, nil
	}
	backups, err := s.listBackups(ctx)
	if err != nil {
		return selection{}, err
	}
	if backups = backups.of(img.LastBackup().Series); len(backups) == 0 {
		return selection{}, kafkaproto.Faultf(kerr.ResourceNotFound, "the bucket has no backup of this cluster; see sluice remote status")
	}
	if req.TimeMs != 0 {
		return s.chooseByTime(ctx, img, backups, req)
	}

	choices, err := s.listChoices(ctx, img, backups, req.Topic)
	if err == nil && len(choices) == 0 {
		err = kafkaproto.Faultf(kerr.ResourceNotFound, "no backup has a topic %s with %s=true, so the bucket has none of its records",
			req.Topic, config.RemoteEnableKey)
	}
	chosen, _ := beforeDeletion(choices)
	return selection{sequence: chosen.Sequence, choices: choices}, err
}

// chooseByTime goes back to the topic's deletion if the backup of that time lacks it. A restored topic can be deleted again
// before any backup names it.
func (s *Service) chooseByTime(ctx context.Context, img *meta.Image, backups catalog, req *restore.Request) (selection, error) {
	found, err := s.lastUntil(ctx, backups, req.TimeMs)
	if err != nil {
		return selection{}, err
	}
	f, err := s.readIfIntact(ctx, name{sequence: found.Sequence, series: img.LastBackup().Series})
	if err != nil || f == nil || f.topic(req.Topic) != nil {
		return selection{sequence: found.Sequence}, err
	}

	earlier, err := s.listChoices(ctx, img, backups.filter(func(e entry) bool { return e.sequence < found.Sequence }), req.Topic)
	if chosen, _ := beforeDeletion(earlier); chosen.Offsets > 0 {
		return selection{sequence: chosen.Sequence, lacking: found.Sequence}, err
	}
	return selection{sequence: found.Sequence}, err
}
