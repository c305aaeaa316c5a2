package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
)

// topicWish is what an operator asks of the restore of a topic.
type topicWish struct {
	sequence    int64
	topic, name string // in the backup and afterwards
	acceptLoss  bool
	noPositions bool
	// withLetters is true if the client also restores the dead-letter topics.
	withLetters bool
}

// topicPlan is a plan with one topic, which has its name of the backup.
type topicPlan struct {
	*planner
	wish  topicWish
	was   *meta.Topic
	found map[int32]*stored
	// queues are the groups whose settings come back.
	queues []string
	// letters are their dead-letter topics that the cluster lacks.
	letters []string
	// withheld are the groups that have left the live topic since the backup.
	withheld []string
}

// openOwn reads one of the cluster's backups. It also supplies the positions, because the output of the topic's consumers
// is not lost.
func (s *Service) openOwn(ctx context.Context, img *meta.Image, sequence int64) (*source, error) {
	return s.openSource(ctx, name{sequence: sequence, series: img.LastBackup().Series}, func(*file) catalog { return nil })
}

// newTopicPlan reads the bucket and changes nothing.
func (s *Service) newTopicPlan(ctx context.Context, img *meta.Image, wish topicWish) (*topicPlan, error) {
	src, err := s.openOwn(ctx, img, wish.sequence)
	if err != nil {
		return nil, err
	}
	src.chosen = true
	src.ofTopic = true

	t := src.old.Topic(wish.topic)
	switch {
	case t == nil:
		return nil, kafkaproto.Faultf(kerr.ResourceNotFound, "backup %d has no topic %s; without --backup, --dry-run lists those that do",
			wish.sequence, wish.topic)
	case t.IsView():
		return nil, blockedf("%s is a view, which has no records; restore its source, %s", t.Name, src.old.Source(t).Name)
	}

	found, err := s.listUnder(ctx, topicPrefix(t.ID))
	if err != nil {
		return nil, err
	}
	if !isTiered(t) && len(found[t.ID]) == 0 {
		return nil, blockedf("topic %s lacks %s=true in backup %d, so the bucket has none of its records", t.Name, config.RemoteEnableKey, wish.sequence)
	}
	found.expect(src)
	if err := s.readManifests(ctx, found, []*meta.Topic{t}, src); err != nil {
		return nil, err
	}

	p := &topicPlan{planner: newPlanner(src, img, s.o.Config.Static(), img.BrokerConfig("")), wish: wish, was: t, found: found[t.ID]}
	live := s.collectGroups(ctx, img)
	p.withheld = src.withholdPositions(img, live, t.ID, wish.noPositions)
	p.reportedDefaults, _ = live.defaults.merge(s.o.Config.Static(), img)

	var leaders progressByID
	if img.TopicByID(t.ID) != nil {
		leaders = s.exchangeProgress(ctx, img, nil)
	}
	return p, p.complete(found, leaders)
}

func (p *topicPlan) complete(found contents, leaders progressByID) error {
	p.keepPolicy()
	if err := p.addTopic(p.was, p.found); err != nil {
		return err
	}
	p.checkUploads(found, func(t *meta.Topic) bool { return t.ID == p.was.ID })
	if len(p.losses) > 0 && !p.wish.acceptLoss {
		return blockedf("the restore would leave out %s; the cluster deletes objects after %s, and --accept-loss restores the rest",
			strings.Join(p.losses.lines(), "; and "), config.DeleteDelayKey)
	}

	p.noteDeleted(found)
	p.noteTails(leaders)
	p.addViews()
	p.addSourceIDs()
	if p.target.TopicByID(p.was.ID) == nil {
		p.addQueues()
	}
	if p.wish.name != p.wish.topic {
		p.notes.change("topics to which the ACLs and schemas of the old name do not apply", p.wish.name)
	}
	p.addPositions(found)
	p.noteGroups()

	p.summarizeTopics()
	return nil
}

// keepPolicy makes a topic compacted again that has lost that policy since. Its objects then have more than a compacted
// log needs, and the suspension keeps those records until the operator has seen the policy.
func (p *topicPlan) keepPolicy() {
	if !strings.Contains(p.setting(p.was, "cleanup.policy"), "compact") {
		return
	}
	for _, s := range p.found {
		if s.pointer.State == bucket.Tiered {
			s.pointer.State = bucket.Backup
		}
	}
}

// addViews adds the views that were deleted with the topic. They name their source, so they need its old name.
func (p *topicPlan) addViews() {
	for _, v := range p.old.Views(p.was.ID) {
		switch {
		case p.target.TopicByID(v.ID) != nil:
		case p.wish.name == p.wish.topic && p.target.Topic(v.Name) == nil:
			p.views = append(p.views, v)
		default:
			p.notes.lose("views whose name or whose source's name is taken", v.Name)
		}
	}
}

// addQueues adds the settings that the deletion of a queue has removed from its group, and its dead letters.
func (p *topicPlan) addQueues() {
	for id := range p.old.ConfiguredGroups() {
		if !releasesRecords(p.was, id, "") {
			continue
		}

		p.addLetters(p.old.GroupConfig(id)[config.DeadLetterTopicKey])
		if p.target.GroupConfig(id) != nil {
			continue
		}

		p.queues = append(p.queues, id)
		p.notes.change("groups that get their settings back", fmt.Sprintf("%.260q", id))
		if p.wish.name != p.wish.topic {
			p.notes.change("queues whose workers must name the new topic, and their group with -g", fmt.Sprintf("%.260q", id))
		}
	}
}

// addLetters adds the dead-letter topic of a queue, unless the cluster has it.
func (p *topicPlan) addLetters(name string) {
	if name == "" || slices.Contains(p.letters, name) || p.survives(name) {
		return
	}

	p.letters = append(p.letters, name)
	if !p.wish.withLetters {
		p.notes.lose("dead-letter topics, which need a restore of their own", name)
	}
}

// survives reports whether the cluster has a topic of the backup, or a copy of it. It compares ids, because a queue that
// was created again has another dead-letter topic of the same name.
func (p *topicPlan) survives(name string) bool {
	t := p.old.Topic(name)
	if t == nil { // An earlier backup may have it.
		return p.target.Topic(name) != nil || p.target.TopicRestore(name) != nil
	}

	for other := range p.target.Topics() {
		if r := p.target.TopicRestore(other.Name); r != nil && r.Source == t.ID {
			return true
		}
	}
	return p.target.TopicByID(t.ID) != nil || p.target.RestoreUsing(t.ID) != nil
}

// addSourceIDs lets redrive find the records of dead letters that name the old id of the topic, or of one of its views.
func (p *topicPlan) addSourceIDs() {
	var ends []int64
	for _, seed := range p.topics[0].Seeds {
		ends = append(ends, int64(seed.End))
	}

	list := p.was.Config[mirrors.SourceIDsKey]
	for _, t := range append(slices.Clone(p.views), p.was) {
		list = mirrors.AddSourceID(list, t.ID.String(), ends)
	}
	p.topics[0].Settings[mirrors.SourceIDsKey] = list
}

// report describes the plan to a client.
func (p *topicPlan) report(choices []restore.Choice) restore.Report {
	report := restore.Report{Status: p.status, Choices: choices, DeadLetters: sorted(p.letters)}
	report.Partitions = partitionsOf(&meta.RestoredTopic{Name: p.wish.name, Seeds: p.topics[0].Seeds})
	for _, g := range p.plan.groups {
		report.Groups = append(report.Groups, g.id)
	}
	return report
}

// origins are those of meta.TopicRestore.
func (p *topicPlan) origins() []string {
	all := []string{p.wish.topic}
	if earlier := p.old.TopicRestore(p.wish.topic); earlier != nil {
		all = append(all, slices.DeleteFunc(slices.Clone(earlier.Origins), func(name string) bool { return name == p.wish.topic })...)
	}
	return all
}

// records returns the part of the backup that the restore adds to the metadata.
func (p *topicPlan) records() ([]string, error) {
	names := []string{p.wish.topic}
	for _, v := range p.views {
		names = append(names, v.Name)
	}
	return p.old.TopicRecords(names, p.queues)
}

// authorize asks for what the restore of a cluster needs, under both names. A new name also needs Read on the old one,
// because other ACLs apply to the copy.
func (p *topicPlan) authorize(authorizer *authz.Authorizer, actor audit.Actor) error {
	can := permissions{authorizer: authorizer, actor: actor, denial: authorizeCluster(authorizer, actor)}
	p.needTopics(&can)
	for _, id := range p.queues {
		p.needGroupSettings(&can, id)
	}

	if p.wish.name != p.wish.topic {
		can.need(acl.Read, acl.Topic(p.wish.topic))
		can.needTopic(p.wish.name, p.was)
		if len(p.plan.groups) > 0 {
			can.need(acl.Read, acl.Topic(p.wish.name))
		}
	}
	return can.denial
}
