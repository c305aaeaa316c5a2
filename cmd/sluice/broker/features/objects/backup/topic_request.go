package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// otherName says how to name a copy. A broker does not know how many topics the command has.
const otherName = "--as, or with --suffix for several topics"

// handleTopic serves the requests for the restore of one topic.
func (s *Service) handleTopic(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request) (report restore.Report, err error) {
	if err = img.FeatureLevel().Require(feature.Level12, "Restoring a topic"); err != nil {
		return report, err
	}
	if endsPause(req) {
		return s.endPause(ctx, img)
	}
	name := cmp.Or(req.As, req.Topic)
	if err = cmp.Or(meta.CheckTopicName(req.Topic), meta.CheckTopicName(name)); err != nil {
		return report, err
	}

	switch req.Action {
	case restore.CancelTopic:
		return s.cancelTopic(ctx, img, req)
	case restore.DescribeTopic:
		return s.serveTopic(ctx, img, actor, req)
	}

	if img.TopicRestore(name) == nil { // Following another user's restore needs no Create.
		can := permissions{authorizer: s.o.Authorizer, actor: actor}
		can.needCreate(req.Topic)
		if can.denial != nil {
			return report, can.denial
		}
	}

	if req.Action == restore.PlanTopic && req.DryRun && s.hasLostNothing(ctx, img, req.Topic) {
		return s.serveTopic(ctx, img, actor, req)
	}

	// The pause precedes all that can fail. A plan or a start is of use without it.
	untilMs, err := s.pause(ctx, req.Topic)
	if req.Action != restore.HoldTopic {
		report, err = s.serveTopic(ctx, img, actor, req)
	}
	report.PausedUntilMs = untilMs
	return report, err
}

func endsPause(req *restore.Request) bool {
	return req.Action == restore.CancelTopic && req.Topic == "" && req.As == ""
}

// serveTopic describes, joins, repeats or begins a restore.
func (s *Service) serveTopic(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request) (report restore.Report, err error) {
	name := cmp.Or(req.As, req.Topic)
	r := img.TopicRestore(name)
	started := r != nil && r.Origins[0] == req.Topic && (req.TopicID == "" || req.TopicID == r.ID.String())
	follows := req.Action == restore.DescribeTopic || req.TopicID != ""
	switch {
	case follows && !started:
		return report, kafkaproto.Faultf(kerr.ResourceNotFound, "this restore of topic %s was cancelled, or the topic deleted", name)
	case req.Action == restore.DescribeTopic || (follows && r.Stage == restore.Done):
		return s.topicReport(img, r), nil
	case started && r.Stage != restore.Done:
		return s.rejoinTopic(ctx, img, r, req)
	case img.Restoring():
		return report, blockedf("the cluster is being restored; sluice cluster restore shows its progress")
	case s.disowned():
		return report, blockedf("this cluster does not own the prefix; see sluice remote status")
	}

	select {
	case s.planningTopic <- struct{}{}:
		defer func() { <-s.planningTopic }()
	case <-ctx.Done():
		return report, ctx.Err()
	}

	can := permissions{authorizer: s.o.Authorizer, actor: actor}
	can.needCreate(req.Topic) // before the choices, which describe the topic
	if can.denial != nil {
		return report, can.denial
	}

	from, err := s.chooseForTopic(ctx, img, req)
	switch {
	case err != nil:
		return report, err
	case !started || !s.repeats(ctx, img, r, req, from):
		return s.beginTopic(ctx, img, actor, req, from)
	}

	report = s.topicReport(img, r)
	if req.Action == restore.PlanTopic && req.As == "" {
		report.Choices = from.choices
	}
	return report, nil
}

// beginTopic makes a plan, and starts it if the request says so.
func (s *Service) beginTopic(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request, from selection) (report restore.Report, err error) {
	wish := topicWish{sequence: from.sequence, topic: req.Topic, name: cmp.Or(req.As, req.Topic), acceptLoss: req.AcceptLoss}
	wish.noPositions = req.NoPositions
	wish.withLetters = req.WithDeadLetters && req.Action == restore.PlanTopic

	exists := len(from.choices) > 0 && req.As == "" && img.Topic(wish.topic) != nil // An earlier topic of that name may have been deleted.
	switch {
	case (wish.sequence == 0 || exists) && req.Action == restore.PlanTopic:
		return restore.Report{Choices: from.choices}, nil
	case wish.sequence == 0:
		return report, blockedf("topic %s was not deleted; pass --backup with a choice from --dry-run, and another name with %s", wish.topic, otherName)
	}
	if err := checkFree(img, wish.name); err != nil {
		return report, err
	}

	p, err := s.newTopicPlan(ctx, img, wish)
	if err != nil {
		return report, err
	}
	if err := p.authorize(s.o.Authorizer, actor); err != nil {
		return report, err
	}
	if err := s.noteNamesakes(ctx, p, from); err != nil {
		return report, err
	}

	closing, err := s.planReaders(ctx, p)
	if err != nil {
		return report, err
	}
	if req.Action == restore.PlanTopic {
		return p.report(from.choices), nil
	}
	return s.startTopic(ctx, p, closing)
}

// startTopic creates the ACLs first, so that the topic never exists without them.
func (s *Service) startTopic(ctx context.Context, p *topicPlan, closing []acl.Binding) (report restore.Report, err error) {
	next := meta.TopicRestore{Source: p.was.ID}
	next.TopicRestoreState = meta.TopicRestoreState{Version: 1, Status: p.status, Name: p.wish.name, Origins: p.origins(), AcceptLoss: p.wish.acceptLoss}
	next.Stage = restore.Loading
	next.NoPositions = p.wish.noPositions
	if next.ID, err = kafkaproto.NewTopicID(s.o.Random); err != nil {
		return report, err
	}

	report = s.topicReport(p.target, &next)
	if report.CreatedACLs, err = s.createACLs(ctx, closing); err != nil {
		return report, err
	}
	return report, s.submitChange(ctx, meta.ChangeTopicRestore{Next: next})
}

// checkFree fails unless a restore can create a topic with this name.
func checkFree(img *meta.Image, name string) error {
	const advice = "a restore changes no topic, so pass another name with " + otherName
	err := img.CheckNewName(name)
	switch r := img.TopicRestore(name); {
	case meta.IsInternal(name) || name == meta.SchemasTopic:
		return blockedf("the name %s is reserved; pass another one with %s", name, otherName)
	case !errors.Is(err, kerr.TopicAlreadyExists):
		return err
	case r != nil && r.Stage == restore.Done:
		return blockedf("topic %s exists, and was restored from backup %d; %s", name, r.Backup.Sequence, advice)
	}
	return blockedf("topic %s exists, or is being restored; %s", name, advice)
}

// sameOptions reports whether a request has the options of a restore. It may add the consent to a loss.
func sameOptions(r *meta.TopicRestore, req *restore.Request) bool {
	return req.NoPositions == r.NoPositions && (req.AcceptLoss || !r.AcceptLoss)
}

// optionsOf returns the flags that select a restore.
func optionsOf(r *meta.TopicRestore) string {
	options := fmt.Sprint("--backup ", r.Backup.Sequence)
	if r.NoPositions {
		options += " --no-positions"
	}
	if r.AcceptLoss {
		options += " --accept-loss"
	}
	return options
}

// rejoinTopic serves a repeated request, which may add only the consent to a loss.
// A start clears the problem, which the controller reports again if it persists.
func (s *Service) rejoinTopic(ctx context.Context, img *meta.Image, r *meta.TopicRestore, req *restore.Request) (restore.Report, error) {
	from, err := s.chooseForTopic(ctx, img, req)
	if err != nil {
		return restore.Report{}, err
	}
	if !from.isOf(img, r) || !sameOptions(r, req) {
		return restore.Report{}, blockedf("topic %s is being restored with other options; pass exactly %q to follow that, or another name with %s",
			r.Name, optionsOf(r), otherName)
	}
	if req.Action == restore.PlanTopic || (r.Problem == "" && (r.AcceptLoss || !req.AcceptLoss)) {
		return s.topicReport(img, r), nil
	}

	next := *r
	next.Version++
	next.Problem, next.Blocked = "", false
	next.AcceptLoss = r.AcceptLoss || req.AcceptLoss
	return s.topicReport(img, &next), s.submitChange(ctx, meta.ChangeTopicRestore{Next: next})
}

func (s *Service) topicReport(img *meta.Image, r *meta.TopicRestore) restore.Report {
	report := restore.Report{Status: r.Status, TopicID: r.ID.String()}
	if r.Stage == restore.Done {
		report.Partitions = partitionsOf(&meta.RestoredTopic{Name: r.Name, Seeds: r.Seeds})
		report.Leaderless = s.leaderless(img.TopicByID(r.ID))
	}
	return report
}
