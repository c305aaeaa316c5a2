package share

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	openingHolder = "opening share partitions"
	// openingMs is the minimum duration of a hold. It covers the election of a coordinator and several of its sweeps.
	// It need not follow the distance, because an election takes only a few round trips.
	openingMs = 30_000
)

// openingHolds keep the time and size limits off the logs whose share partitions may not be open yet. An open
// partition has its own hold (see expiry).
type openingHolds struct {
	mu       sync.Mutex
	until    map[*engine.Partition]int64 // monotonic
	checking bool                        // between startCheck and finishCheck
	warnAt   int64                       // monotonic; guarded by checking

	image  *meta.Image
	groups []string // in image
}

// Leading reports that this broker has become the leader of a log. It does not block.
func (s *Service) Leading(log *engine.Partition) {
	img := s.o.Image()
	groups := s.opening.groupsIn(img, s.o.Config.Layers())
	t := img.TopicByID(log.ID().Topic)
	listed := slices.ContainsFunc(groups, func(group string) bool { return s.protects(t, group) })
	if listed || len(groups) > 0 && log.Log().StartOffset() < log.Log().EndOffset() {
		s.opening.hold(log, s.now().Steady)
	}
}

// openListed gives the listed groups that write dead letters for delayed records a state in every partition that this
// broker leads, whether or not a consumer has fetched from it. It holds the logs until then.
func (s *Service) openListed() {
	img := s.o.Image()
	groups := s.opening.groupsIn(img, s.o.Config.Layers())
	if len(groups) == 0 {
		return
	}
	for t := range img.Topics() {
		for _, group := range t.Settings(s.o.Config).AckedGroups {
			if _, delays := slices.BinarySearch(groups, group); !delays || img.Mirrored(t.Name) != nil {
				continue
			}
			for n := range t.Partitions {
				p, err := s.open(state.Key{Group: group, ID: kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}}, true)
				if err == nil && !p.loaded() {
					s.opening.hold(p.log, s.now().Steady)
				}
			}
		}
	}
}

// releaseOpened ends the holds that are due, unless a group that needs them may still have to load its state.
func (s *Service) releaseOpened() {
	now := s.now().Steady
	due := s.opening.startCheck(now)
	if due == nil {
		return
	}
	groups := s.opening.groupsIn(s.o.Image(), s.o.Config.Layers())
	type listing struct {
		entries []state.Entry
		err     error
	}
	route.Gather(groups, func(group string, done func(listing)) {
		s.list(group, nil, func(entries []state.Entry, err error) { done(listing{entries, err}) })
	}, func(all []listing) {
		var failure error
		for i, l := range all {
			failure = cmp.Or(failure, l.err)
			for _, e := range l.entries {
				s.keepUnlessOpen(state.Key{Group: groups[i], ID: e.ID}, due)
			}
		}
		if failure != nil {
			maps.DeleteFunc(due, func(log *engine.Partition, _ int64) bool { return log.Leadership().Leading })
			if now >= s.opening.warnAt {
				s.opening.warnAt = now + expiryWarningMs
				s.log.Warn("retention limits are paused until the share groups with delays have loaded; check the leaders of "+
					meta.ShareGroupState, "error", failure)
			}
		}
		s.opening.finishCheck(due)
	})
}

// keepUnlessOpen starts to open a share partition whose log is in due, and removes the log from due while it loads.
func (s *Service) keepUnlessOpen(key state.Key, due map[*engine.Partition]int64) {
	_, id, err := s.logOf(key.ID)
	if err != nil {
		return
	}
	log := s.o.Engine.ByID(id)
	if _, held := due[log]; !held || !log.Leadership().Leading {
		return
	}
	if p, err := s.open(key, false); route.Unavailable(err) || err == nil && !p.loaded() {
		delete(due, log)
	}
}

func (p *partition) loaded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window != nil
}

// groupsIn returns the groups that write dead letters for delayed records. Only their coordinators know their topics.
func (h *openingHolds) groupsIn(image *meta.Image, layers *config.Layers) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.image != image {
		h.image, h.groups = image, nil
		for group := range image.ConfiguredGroups() {
			if settings := &image.GroupSettings(group, layers).Share; settings.DelayHeader != "" && settings.DeadLetterTopic != "" {
				h.groups = append(h.groups, group)
			}
		}
		slices.Sort(h.groups)
	}
	return h.groups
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

// startCheck returns the holds that are due, or nil if there are none or a check is in progress.
func (h *openingHolds) startCheck(now int64) map[*engine.Partition]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	due := maps.Clone(h.until)
	if maps.DeleteFunc(due, func(_ *engine.Partition, until int64) bool { return until > now }); h.checking || len(due) == 0 {
		return nil
	}
	h.checking = true
	return due
}

// finishCheck ends the given holds, except those that were renewed since startCheck.
func (h *openingHolds) finishCheck(ended map[*engine.Partition]int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.checking = false
	for log, until := range ended {
		if h.until[log] == until {
			log.Log().ReleaseExpiry(openingHolder)
			delete(h.until, log)
		}
	}
}
