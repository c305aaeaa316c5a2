package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// previewLimits lets a limit reject a new mirror or a new topic pattern as a whole. No limit stops a running mirror, because a
// standby would then lack topics.
func (s *Service) previewLimits(ctx context.Context, actor audit.Actor, req *mirrors.Request, current meta.Mirror) error {
	keepsTopics := req.Action == mirrors.Alter && (req.Topics == nil || *req.Topics == current.Pattern) // A take-over repeats it.
	if keepsTopics || s.image.Load().Limits().Len() == 0 {
		return nil
	}
	status, err := s.preview(ctx, actor, req, current)
	for _, g := range status.Gaps {
		if err == nil && g.Name == string(gapSource) {
			err = rejectf("the limits cannot be checked, because the source's topics are unknown; try again when it responds")
		}
	}
	return err
}

// checkLimits judges the topics that a preview has created for a mirror.
func (s *Service) checkLimits(preview *meta.Image, mirror string) error {
	var planned []limit.Planned
	for _, t := range topicsOf(preview, mirror) {
		if s.image.Load().Topic(t.Name) != nil {
			continue
		}
		p := limit.Planned{Name: t.Name, Partitions: int32(len(t.Partitions)), Config: t.Config}
		if !t.IsView() && !t.Provisional() {
			p.Replicas = int16(len(t.Partitions[0].Target()))
		}
		planned = append(planned, p)
	}

	rejected := s.image.Load().TryLimits(meta.Env{Static: s.o.Config.Static(), Node: s.o.Controller.NodeID()}, planned).Rejected
	if len(rejected) == 0 {
		return nil
	}
	first := rejected[slices.Min(slices.Collect(maps.Keys(rejected)))]
	return rejectf("%s Limits reject %d of the mirror's topics; change them, or narrow the topic pattern", textOf(first), len(rejected))
}
