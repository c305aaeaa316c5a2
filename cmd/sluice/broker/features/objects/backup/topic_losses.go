package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// Only the broker that starts a restore makes these notes. The controller's plan keeps them.
const (
	otherTopics = "other deleted topics of this name, each of which needs its --backup and --as"
	laterTopic  = "a later topic of this name, if there was one, because the requested backup lacks it"
	closingACLs = "ACLs that close the new topic to those who may not read the old one, until you delete them"
	deletedACLs = "ACLs of the old topic that were deleted after the backup"
	laterGrants = "ACLs from after the backup that allow Read on the old name"
	keptGrants  = "ACLs of the new name that stay in force, although they allow more than those of the old topic"
)

// notesOfStart returns the lines of those notes.
func notesOfStart(lines []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		text, _, _ := strings.Cut(line, ": ")
		return !slices.Contains([]string{otherTopics, laterTopic, closingACLs, deletedACLs, laterGrants, keptGrants}, text)
	})
}

// noteTails lists the offsets after the restored ones. live is the progress of the leaders, if the topic still exists.
func (p *topicPlan) noteTails(live progressByID) {
	seeds := p.topics[0].Seeds
	if t := p.target.TopicByID(p.was.ID); t != nil && len(t.Partitions) > len(seeds) { // The added partitions have no upload.
		seeds = slices.Concat(seeds, make([]meta.Seed, len(t.Partitions)-len(seeds)))
	}

	for n, seed := range seeds {
		tp := kafkaproto.TopicPartition{Topic: p.wish.topic, Partition: int32(n)}
		now, known := live[kafkaproto.PartitionID{Topic: p.was.ID, Partition: tp.Partition}]
		if !known {
			p.notes.lose("the records, if any, that followed the last upload", fmt.Sprintf("%s (offsets from %d)", tp, seed.End))
			continue
		}

		if seed.End < now.Start {
			p.notes.lose("records that were deleted before their upload", fmt.Sprintf("%s (offsets %s)", tp, offsetRange(seed.End, now.Start)))
		}
		if first := max(seed.End, now.Start); first < now.End {
			p.notes.lose("newer records, which only the live topic has", fmt.Sprintf("%s (offsets %s)", tp, offsetRange(first, now.End)))
		}
	}
}

// splitSubject names a partition with aborted transactions. For one topic it adds where their records are, because the live
// topic may still have them.
func (p *planner) splitSubject(tp kafkaproto.TopicPartition, s *stored) string {
	if !p.ofTopic {
		return tp.String()
	}

	var parts []string
	for _, c := range s.crossing {
		if c.Split() {
			parts = append(parts, fmt.Sprintf("producer %d in offsets %s", c.Producer, offsetRange(c.First, s.pointer.End)))
		}
	}
	return fmt.Sprintf("%s (%s)", tp, strings.Join(parts, " and "))
}

// noteNamesakes lists the other deleted topics of the name that still have records. The source of a restored topic is none,
// because the copy has its records.
func (s *Service) noteNamesakes(ctx context.Context, p *topicPlan, from selection) error {
	listed := map[string]bool{p.was.ID.String(): true}
	if earlier := p.old.TopicRestore(p.wish.topic); earlier != nil {
		listed[earlier.Source.String()] = true
	}

	choices := from.choices
	if choices == nil {
		var err error
		if choices, err = s.listDeleted(ctx, p.target, p.was.Name, p.was.ID); err != nil {
			return err
		}
	}

	var lost noteList
	for _, c := range choices {
		if c.Deleted && c.Offsets > 0 && !listed[c.TopicID] {
			listed[c.TopicID] = true
			lost.add(otherTopics, fmt.Sprintf("%s (%d offsets, --backup %d)", c.TopicID, c.Offsets, c.Sequence))
		}
	}
	if from.lacking != 0 {
		lost.add(laterTopic, fmt.Sprint("backup ", from.lacking))
	}
	p.status.Lost = append(p.status.Lost, lost.wholeLines()...)
	return nil
}

// repeats reports whether a request asks for what a finished restore has created. It does not once the new topic has lost
// records, because the operator then wants those back.
func (s *Service) repeats(ctx context.Context, img *meta.Image, r *meta.TopicRestore, req *restore.Request, from selection) bool {
	if len(r.Seeds) == 0 || !sameOptions(r, req) || !from.isOf(img, r) { // A restore of the cluster drops the seeds.
		return false
	}
	if t := img.TopicByID(r.ID); t == nil || !isTiered(t) || mayCompact(t) { // Only the leaders of a tiered topic report its start.
		return false
	}

	live := s.exchangeProgress(ctx, img, nil)
	for n, seed := range r.Seeds {
		if live[kafkaproto.PartitionID{Topic: r.ID, Partition: int32(n)}].Start > seed.Start {
			return false
		}
	}
	return true
}

// mayCompact reports whether a restored topic can lose records without a change of its start.
func mayCompact(t *meta.Topic) bool {
	return strings.Contains(t.Config["cleanup.policy"], "compact") && t.Config[config.CleanupSuspendedKey] != "true"
}
