package node

import (
	"slices"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/api"
	"github.com/sluicelog/sluice/controller/config"
)

// ignoredSettings reports each setting once when it stops applying. It waits for the start to end, because a broker
// that catches up with the metadata log passes through settings that are long gone.
type ignoredSettings struct {
	mu       sync.Mutex
	broker   *api.Broker // nil until start
	reported []config.Warning
}

func (s *ignoredSettings) start(b *api.Broker, logged []config.Warning) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, w := range logged {
		if w.Ignored {
			b.ListIgnoredSetting(w)
		}
	}

	s.broker = b
	s.reportLocked(true)
}

func (s *ignoredSettings) changed() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.broker != nil {
		s.reportLocked(false)
	}
}

func (s *ignoredSettings) reportLocked(atStart bool) {
	current := s.broker.Config.Layers().DynamicWarnings(s.broker.NodeID, atStart)
	for _, w := range current {
		if !slices.Contains(s.reported, w) {
			s.broker.ReportIgnoredSetting(w)
		}
	}
	s.reported = current
}
