package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// cancelTopic undoes a running restore, or else withdraws the requests for its topic from the pause. It needs no broker
// to be up, because the id of the topic is never used again.
//
// Undoing a restore renews the pause, because the operator may start another with other options after the deadline.
func (s *Service) cancelTopic(ctx context.Context, img *meta.Image, req *restore.Request) (report restore.Report, err error) {
	name := cmp.Or(req.As, req.Topic)
	r := img.TopicRestore(name)
	underOtherName := slices.ContainsFunc(img.RunningTopicRestores(), func(r *meta.TopicRestore) bool { return r.Origins[0] == req.Topic })
	switch holds := holdsOf(img, req); {
	case r == nil && len(holds) > 0 && !underOtherName:
		return s.withdraw(ctx, holds)
	case r == nil:
		return report, kafkaproto.Faultf(kerr.ResourceNotFound, "no restore is creating topic %s; if it has another name, pass that with --as", name)
	case name != req.Topic && r.Origins[0] != req.Topic:
		return report, blockedf("the restore that creates topic %s is not one of topic %s", name, req.Topic)
	case r.Stage == restore.Done:
		return report, blockedf("the restore has finished, and cannot be cancelled; sluice topic delete %s removes its topic, "+
			"and --cancel --yes without a topic resumes the purges", name)
	}

	if report.PausedUntilMs, err = s.pause(ctx, r.Origins[0]); err != nil {
		return report, err
	}
	return report, s.submitChange(ctx, meta.ChangeTopicRestore{Next: *r, Cancel: true})
}

// holdsOf returns the holds of a request's topic. A broker of release 0.11 names its hold after the new topic.
func holdsOf(img *meta.Image, req *restore.Request) map[string]int64 {
	holds := img.RestoreHolds()
	maps.DeleteFunc(holds, func(name string, version int64) bool {
		own := name == holdName(req.Topic) || name == cmp.Or(req.As, req.Topic)
		return !own || (req.Hold != 0 && req.Hold != version)
	})
	return holds
}

func (s *Service) withdraw(ctx context.Context, holds map[string]int64) (restore.Report, error) {
	if err := s.release(ctx, holds); err != nil {
		return restore.Report{}, err
	}
	return restore.Report{Released: true, StillPaused: Paused(s.o.Controller.Image())}, nil
}
