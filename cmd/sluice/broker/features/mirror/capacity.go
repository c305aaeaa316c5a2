package mirror

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

var _ host.Limited = (*Service)(nil)

// Capacity implements host.Limited.
func (s *Service) Capacity(sink capacity.Sink) {
	for m := range s.image.Load().Mirrors() {
		reportCapacity(m, sink)
	}
}

func reportCapacity(m *meta.Mirror, sink capacity.Sink) {
	if m.ACLs && m.State != mirrors.Promoted {
		sink(capacity.Use{Limit: capacity.MirrorACLs, Detail: m.Name, Used: int64(len(m.Facts.ACLs)), Max: maxACLs})
	}
}
