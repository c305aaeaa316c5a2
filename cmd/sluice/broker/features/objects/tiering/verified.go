package tiering

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/replica/engine"
)

// Store returns the store as uploads use it: a request that makes no progress fails.
func (s *Service) Store() bucket.Store { return s.requests }

// Verified takes the result of checking an object or manifest. The leader repairs or reports a bad one. No read would
// find it while its records are local, which is when a replica can repair it.
func (s *Service) Verified(id kafkaproto.PartitionID, name bucket.Name, intact bool) {
	if intact {
		s.o.Reader.ForgetBad(bucket.Partition{Topic: id.Topic, Index: id.Partition}, name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.byID[id]; {
	case p == nil:
	case intact:
		p.foundBad = slices.DeleteFunc(p.foundBad, func(n bucket.Name) bool { return n == name })
	default:
		p.noteBad(name)
	}
}

func (p *partition) unverified() []bucket.Name {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return slices.Clone(p.foundBad)
}

// CheckDiscard returns an error if a replica that ends at an offset may have the only copy of some uploaded records.
// This broker must lead the partition.
func (s *Service) CheckDiscard(ep *engine.Partition, end kafkaproto.Offset) error {
	if s == nil || ep.Log().Remote().State != bucket.Tiered {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.byID[ep.ID()]; p == nil || p.jobTerm != uint64(ep.LeaderEpoch()) || p.report.doubtedFrom < end {
		return kafkaproto.Faultf(kerr.IneligibleReplica, "object storage may lack records of %s before offset %d", ep.TP(), end)
	}
	return nil
}
