package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/audit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// handleTopic serves the requests for the restore of one topic.
func (s *Service) handleTopic(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request) (report restore.Report, err error) {
	name := cmp.Or(req.As, req.Topic)
	err = cmp.Or(authorizeCluster(s.o.Authorizer, actor), img.FeatureLevel().Require(feature.Level12, "Restoring a topic"),
		meta.CheckTopicName(req.Topic), meta.CheckTopicName(name))
	if err != nil {
		return report, err
	}

	r := img.TopicRestore(name)
	started := r != nil && r.Origins[0] == req.Topic && (req.TopicID == "" || req.TopicID == r.ID.String())
	follows := req.Action == restore.DescribeTopic || req.TopicID != ""
	_, held := img.RestoreHolds()[name]
	switch {
	case req.Action == restore.ReleaseTopic || (req.Action == restore.CancelTopic && r == nil && held):
		return report, s.releaseHold(ctx, name, req.Hold)
	case req.Action == restore.HoldTopic && r != nil: // The request that follows joins that restore, or is refused.
		return report, nil
	case req.Action == restore.HoldTopic:
		if err = s.holdTopic(ctx, actor, req.Topic, name); err == nil && !held {
			report.Hold = s.o.Controller.Image().RestoreHolds()[name]
		}
		return report, err
	case req.Action == restore.CancelTopic && r != nil && name != req.Topic && r.Origins[0] != req.Topic:
		return report, blockedf("the restore that creates topic %s is not one of topic %s", name, req.Topic)
	case req.Action == restore.CancelTopic:
		return report, s.cancelTopic(ctx, r, name)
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
	return s.beginTopic(ctx, img, actor, req)
}

// beginTopic makes a plan, and starts it if the request says so.
func (s *Service) beginTopic(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request) (report restore.Report, err error) {
	select {
	case s.planningTopic <- struct{}{}:
		defer func() { <-s.planningTopic }()
	case <-ctx.Done():
		return report, ctx.Err()
	}

	wish := topicWish{topic: req.Topic, name: cmp.Or(req.As, req.Topic), acceptLoss: req.AcceptLoss, noPositions: req.NoPositions}
	can := permissions{authorizer: s.o.Authorizer, actor: actor}
	can.needCreate(wish.topic) // before the choices, which describe the topic
	if can.denial != nil {
		return report, can.denial
	}

	var choices []restore.Choice
	wish.sequence, choices, err = s.chooseForTopic(ctx, img, req)
	exists := len(choices) > 0 && req.As == "" && img.Topic(wish.topic) != nil // An earlier topic of that name may have been deleted.
	switch {
	case err != nil:
		return report, err
	case (wish.sequence == 0 || exists) && req.Action == restore.PlanTopic:
		return restore.Report{Choices: choices}, nil
	case wish.sequence == 0:
		return report, blockedf("topic %s was not deleted; pass --as NEW, and --backup with a choice from --dry-run", wish.topic)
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
	if req.Action == restore.PlanTopic {
		return restore.Report{Status: p.status, Partitions: partitionsOf(&meta.RestoredTopic{Name: wish.name, Seeds: p.topics[0].Seeds}), Choices: choices}, nil
	}

	next := meta.TopicRestore{Source: p.was.ID}
	next.TopicRestoreState = meta.TopicRestoreState{Version: 1, Status: p.status, Name: wish.name, Origins: p.origins(), AcceptLoss: wish.acceptLoss}
	next.Stage = restore.Loading
	next.NoPositions = wish.noPositions
	if next.ID, err = kafkaproto.NewTopicID(s.o.Random); err != nil {
		return report, err
	}
	return s.topicReport(img, &next), s.submitChange(ctx, meta.ChangeTopicRestore{Next: next})
}

// checkFree fails unless a restore can create a topic with this name.
func checkFree(img *meta.Image, name string) error {
	const advice = "a restore changes no topic, so pass another name with --as"
	err := img.CheckNewName(name)
	switch r := img.TopicRestore(name); {
	case meta.IsInternal(name) || name == meta.SchemasTopic:
		return blockedf("the name %s is reserved; pass another one with --as", name)
	case !errors.Is(err, kerr.TopicAlreadyExists):
		return err
	case r != nil && r.Stage == restore.Done:
		return blockedf("topic %s exists, and was restored from backup %d; %s", name, r.Backup.Sequence, advice)
	}
	return blockedf("topic %s exists, or is being restored; %s", name, advice)
}

// selectsBackupOf reports whether a request asks for the backup of a running restore.
func (s *Service) selectsBackupOf(ctx context.Context, img *meta.Image, r *meta.TopicRestore, req *restore.Request) (bool, error) {
	byDefault := req.Backup == 0 && req.TimeMs == 0
	if byDefault && img.TopicByID(r.Source) != nil { // The default is a backup of a deleted topic.
		return false, nil
	}

	sequence, choices, err := s.chooseForTopic(ctx, img, req)
	if chosen, _ := beforeDeletion(choices); byDefault && chosen.Offsets == 0 { // A long restore outlasts its backup's place in the choices.
		return true, err
	}
	return sequence == r.Backup.Sequence, err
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
	same, err := s.selectsBackupOf(ctx, img, r, req)
	if err != nil {
		return restore.Report{}, err
	}
	if !same || req.NoPositions != r.NoPositions || (r.AcceptLoss && !req.AcceptLoss) {
		return restore.Report{}, blockedf("topic %s is being restored with other options; pass exactly %q to follow that, or another name with --as",
			r.Name, optionsOf(r))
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

// cancelTopic needs no broker to be up, because the id of the topic is never used again.
func (s *Service) cancelTopic(ctx context.Context, r *meta.TopicRestore, name string) error {
	switch {
	case r == nil:
		return kafkaproto.Faultf(kerr.ResourceNotFound, "no restore is creating topic %s; if it has another name, pass that with --as", name)
	case r.Stage == restore.Done:
		return blockedf("the restore has finished, and cannot be cancelled; sluice topic delete %s removes its topic", name)
	}
	return s.submitChange(ctx, meta.ChangeTopicRestore{Next: *r, Cancel: true})
}

func (s *Service) topicReport(img *meta.Image, r *meta.TopicRestore) restore.Report {
	report := restore.Report{Status: r.Status, TopicID: r.ID.String()}
	if r.Stage == restore.Done {
		report.Partitions = partitionsOf(&meta.RestoredTopic{Name: r.Name, Seeds: r.Seeds})
		report.Leaderless = s.leaderless(img.TopicByID(r.ID))
	}
	return report
}
