package share

import (
	"sync"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	openingHolder = "opening share partitions"
	// openingMs covers the election of a coordinator and several of its sweeps.
	openingMs = 30_000
)

// openingHolds keep the time and size limits off the logs whose share partitions may not be open yet. An open
// partition has its own hold (see expiry).
type openingHolds struct {
	mu    sync.Mutex
	until map[*engine.Partition]int64 // monotonic

	image  *meta.Image
	needed bool // in image
}

// Leading reports that this broker has become the leader of a log. It does not block.
func (s *Service) Leading(log *engine.Partition) {
	if log.Log().StartOffset() < log.Log().EndOffset() && s.opening.neededIn(s.o.Image(), s.o.Config.Layers()) {
		s.opening.hold(log, s.now().Steady)
	}
}

// neededIn reports whether any group writes dead letters for delayed records. Only its coordinator knows its topics.
func (h *openingHolds) neededIn(image *meta.Image, layers *config.Layers) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.image != image {
		h.image, h.needed = image, false
		for group := range image.ConfiguredGroups() {
			settings := &image.GroupSettings(group, layers).Share
			h.needed = h.needed || settings.DelayHeader != "" && settings.DeadLetterTopic != ""
		}
	}
	return h.needed
}

func (h *openingHolds) hold(log *engine.Partition, now int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.until == nil {
		h.until = make(map[*engine.Partition]int64)
	}
	h.until[log] = now + openingMs
	log.Log().HoldExpiry(openingHolder, 0)
}

// release ends the holds that are due.
func (h *openingHolds) release(now int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for log, until := range h.until {
		if until <= now {
			log.Log().ReleaseExpiry(openingHolder)
			delete(h.until, log)
		}
	}
}
