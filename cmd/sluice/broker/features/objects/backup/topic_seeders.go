package backup

import (
	"errors"
	"maps"
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// topicSeeders has a seeder for each topic that is being restored.
type topicSeeders struct {
	s *Service

	mu   sync.Mutex
	byID map[kafkaproto.TopicID]*seeder
	// applied is the version of the image whose logs the engine has. An older image starts no seeder.
	applied int64
}

func (d *topicSeeders) start(img *meta.Image) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range img.RunningTopicRestores() {
		t := img.TopicByID(r.ID)
		if t == nil || r.Stage != restore.Seeding || d.byID[r.ID] != nil || img.Version() < d.applied {
			continue
		}

		one := &seeder{s: d.s}
		one.mu.Lock()
		one.begin(one.replicasOf(t, r.Seeds))
		one.mu.Unlock()
		d.byID[r.ID] = one
	}
}

// StopTopicSeeding returns once the service no longer writes to the logs of the topics whose restore has ended in an image.
// Call it before those logs are opened or deleted.
func (s *Service) StopTopicSeeding(img *meta.Image) {
	s.topicSeeders.stop(img.Version(), func(id kafkaproto.TopicID) bool {
		t := img.TopicByID(id)
		return t == nil || !img.Seeding(t)
	})
}

func (d *topicSeeders) stop(version int64, ended func(kafkaproto.TopicID) bool) {
	var halted []*seeder
	d.mu.Lock()
	d.applied = max(d.applied, version)
	maps.DeleteFunc(d.byID, func(id kafkaproto.TopicID, one *seeder) bool {
		if ended(id) {
			halted = append(halted, one)
		}
		return ended(id)
	})
	d.mu.Unlock()

	for _, one := range halted {
		one.halt(func() {})
	}
}

func (d *topicSeeders) status(t *meta.Topic) (unseeded int, failure error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t == nil || d.byID[t.ID] == nil {
		return 0, errors.New("it has not begun to seed its replicas")
	}
	return d.byID[t.ID].status()
}
