package backup

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// cancelTopic undoes a running restore. It needs no broker to be up, because the id of the topic is never used again.
//
// Undoing a restore renews the pause, because the operator may start another with other options after the deadline.
func (s *Service) cancelTopic(ctx context.Context, img *meta.Image, req *restore.Request) (report restore.Report, err error) {
	name := cmp.Or(req.As, req.Topic)
	r := img.TopicRestore(name)
	switch {
	case r == nil:
		return report, kafkaproto.Faultf(kerr.ResourceNotFound, "no restore is creating topic %s; if it has another name, pass that with --as", name)
	case name != req.Topic && r.Origins[0] != req.Topic:
		return report, blockedf("the restore that creates topic %s is not one of topic %s", name, req.Topic)
	case r.Stage == restore.Done:
		return report, blockedf("the restore has finished, and cannot be cancelled; sluice topic delete %s removes its topic", name)
	}

	if report.PausedUntilMs, err = s.pause(ctx, r.Origins[0]); err != nil {
		return report, err
	}
	return report, s.submitChange(ctx, meta.ChangeTopicRestore{Next: *r, Cancel: true})
}

// endPause removes all holds, except those that a request renews meanwhile.
func (s *Service) endPause(ctx context.Context, img *meta.Image) (restore.Report, error) {
	if err := s.release(ctx, img.RestoreHolds()); err != nil {
		return restore.Report{}, err
	}
	return restore.Report{Released: true, StillPaused: Paused(s.o.Controller.Image())}, nil
}
