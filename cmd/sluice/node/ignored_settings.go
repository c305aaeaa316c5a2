package node

import (
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/controller/config"
)

// ignoredSettings reports each setting once when it stops applying. It waits for the start to end, because a broker
// that catches up with the metadata log passes through settings that are long gone.
type ignoredSettings struct {
	mu       sync.Mutex
	broker   *api.Broker // nil until start
	reported map[config.Warning]bool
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
	current := make(map[config.Warning]bool)
	for _, w := range s.broker.Config.Layers().DynamicWarnings(s.broker.NodeID, atStart) {
		if !s.reported[w] {
			s.broker.ReportIgnoredSetting(w)
		}
		current[w] = true
	}
	s.reported = current
}
