package tiering

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// Store returns the store as uploads use it: a request that makes no progress fails.
func (s *Service) Store() bucket.Store { return s.requests }

// Verified takes the result of checking an object or manifest. The leader repairs or reports a bad one. No read would
// find it while its records are local, which is the only time when it can be repaired.
func (s *Service) Verified(id kafkaproto.PartitionID, name bucket.Name, intact bool) {
	if intact {
		s.o.Reader.ForgetBad(bucket.Partition{Topic: id.Topic, Index: id.Partition}, name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.byID[id]
	if p == nil {
		return
	}
	names := slices.DeleteFunc(p.failedVerification, func(n bucket.Name) bool { return n == name })
	if !intact {
		names = append(names, name)
	}
	p.failedVerification = names[max(len(names)-maxBad, 0):]
}

func (p *partition) unverified() []bucket.Name {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return slices.Clone(p.failedVerification)
}
