package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
)

// cancelRestore starts a cancellation. It returns an empty report after its end, or the status once a step has failed.
func (s *Service) cancelRestore(ctx context.Context, img *meta.Image, actor audit.Actor) (report restore.Report, err error) {
	r := img.Restore()
	switch {
	case r == nil:
		return report, nil
	case r.Stage == restore.Done:
		return report, blockedf("the restore has finished, and cannot be cancelled")
	case !IsAuthor(img, actor):
		err = authorizeCluster(s.o.Authorizer, actor)
	}
	if err == nil {
		err = img.FeatureLevel().Require(feature.Level7, "Cancelling a restore")
	}
	if err != nil {
		return report, err
	}
	next := *r
	next.Version, next.Cancelling, next.Progress, next.Problem, next.Blocked = r.Version+1, true, "cancelling", "", false
	if err := s.submitChange(ctx, meta.ChangeRestore{Next: next}); err != nil {
		return report, err
	}
	for {
		if r = s.o.Controller.Image().Restore(); r == nil || !r.Cancelling {
			return report, nil
		} else if r.Problem != "" {
			return restore.Report{Status: r.Status}, nil
		}
		if err := task.Sleep(ctx, s.o.Clock, pollInterval); err != nil {
			return report, err
		}
	}
}

// cancel undoes the restore. Every broker must delete its seeds first: the next restore uses the same topic ids, and a
// replica with another seed would not match it.
func (r *restorer) cancel(ctx context.Context, img *meta.Image, state meta.Restore) error {
	s := r.s
	for _, n := range img.Brokers() {
		if state.Stage != restore.Seeding {
			break
		}
		if !s.o.Peers.Alive(n.ID) {
			return fmt.Errorf("broker %d is down, and may have restored replicas; start it, or discard the cluster", n.ID)
		}
		if _, err := s.call(ctx, n.ID, peerRequest{Operation: discardSeeds, Image: img.Version()}); err != nil {
			return err
		}
	}
	if err := s.unstage(ctx, img); err != nil {
		return err
	}
	if err := r.commit(ctx, &state, meta.ChangeRestore{Cancel: true}); err != nil {
		return err
	}
	*r = restorer{s: s}
	s.o.Logger.Info("the restore is cancelled")
	return nil
}

// discard stops the seeder, deletes its logs, and makes it ready for another restore.
func (d *seeder) discard() error {
	d.discarding.Lock()
	defer d.discarding.Unlock()
	o := &d.s.o
	img := o.Controller.Image()
	if r := img.Restore(); r == nil || !r.Cancelling {
		return errors.New("no restore is being cancelled")
	}
	d.halt(func() { d.discarded = img.Version() })
	d.mu.Lock()
	d.tasks, d.failure = nil, nil
	d.mu.Unlock()
	var ids []kafkaproto.PartitionID
	for _, l := range o.Store.Logs() {
		if t := img.TopicByID(l.ID().Topic); t != nil && !t.Internal {
			ids = append(ids, l.ID())
		}
	}
	return o.Gate.Pass("the seeded replicas", gate.Command("sluice cluster restore --cancel"), func() error { return o.Store.DeleteLogs(ids...) })
}
