package backup

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// AgedLag is how long after the delete delay a change may take to appear in the aged backup of a running cluster.
func AgedLag(settings config.Remote) time.Duration {
	return 3*settings.UploadInterval + agedInterval(settings)
}

// agedInterval is the least time between two searches for the aged backup.
func agedInterval(settings config.Remote) time.Duration {
	return min(settings.DeleteDelay/8, time.Hour)
}

// aged is a summary of the newest backup that is older than the delete delay (R16).
type aged struct {
	entry
	delay         time.Duration // that it is known to be older than
	imageVersion  int64
	topicVersions map[kafkaproto.TopicID]int64
	uploads       uploads
}

// agedReader keeps the aged backup current while somebody asks for it.
type agedReader struct {
	s     *Service
	wake  func(within time.Duration) // schedules step
	found atomic.Pointer[aged]
	// searchAt is the earliest time of the next search, by the monotonic clock.
	searchAt atomic.Int64
	// searchedFor is the sequence of the newest backup at the last search.
	searchedFor atomic.Int64
	failing     bool // only step uses it
}

// AgedPartition returns what the aged backup states of a partition. It does not block, and accepts a nil Service.
func (s *Service) AgedPartition(img *meta.Image, id kafkaproto.PartitionID) tiering.Aged {
	a := s.agedBackup(img)
	switch t := img.TopicByID(id.Topic); {
	case a == nil || t == nil:
		return tiering.Aged{}
	case !isTiered(t) && t.Version == a.topicVersions[t.ID]:
		return tiering.Aged{UntieredMs: a.modified.UnixMilli()}
	}
	return tiering.Aged{Manifest: a.uploads[id].manifest}
}

// AgedPurge reports whether the aged backup follows the deletion of a topic, and returns the store's time of that backup.
// It does not block, and accepts a nil Service.
func (s *Service) AgedPurge(img *meta.Image, purge meta.Purge) (written time.Time, follows bool) {
	a := s.agedBackup(img)
	if a == nil || a.imageVersion <= purge.Version || a.topicVersions[purge.Topic] != 0 {
		return time.Time{}, false
	}
	return a.modified, true
}

// agedBackup returns the result of an earlier search, or nil, and starts the next search if that is due.
func (s *Service) agedBackup(img *meta.Image) *aged {
	if s == nil || img.Restoring() {
		return nil
	}

	r := &s.aged
	if r.due(img) {
		r.wake(0)
	}
	if a := r.found.Load(); a != nil && wrote(img, a.name) && a.delay >= s.o.Config.Broker().Remote.DeleteDelay {
		return a
	}
	return nil
}

// wrote reports whether the cluster has written a backup itself. The sequences of inherited ones are of another clock.
func wrote(img *meta.Image, n name) bool {
	restored := img.Restore()
	return n.series == img.LastBackup().Series && (restored == nil || n.sequence > restored.Inherited)
}

func (r *agedReader) due(img *meta.Image) bool {
	return img.LastBackup().Sequence != r.searchedFor.Load() && int64(r.s.o.Clock.Steady()) >= r.searchAt.Load()
}

func (r *agedReader) step(ctx context.Context) time.Duration {
	s, img := r.s, r.s.o.Controller.Image()
	if wait := time.Duration(r.searchAt.Load()) - s.o.Clock.Steady(); r.failing && wait > 0 {
		return wait
	}
	if !r.failing && !r.due(img) {
		return task.Idle
	}

	err := r.search(ctx, img)
	if ctx.Err() != nil {
		return task.Idle
	}
	backoff := s.o.Jobs.Report(jobs.Job{Name: "aged_backup"}, err)
	r.failing = err != nil
	r.searchAt.Store(int64(s.o.Clock.Steady() + cmp.Or(backoff, agedInterval(s.o.Config.Broker().Remote))))

	if r.failing {
		s.o.Logger.Warn("failed to read an old backup; deleted objects may stay longer; retrying", "error", err)
		return backoff
	}
	r.searchedFor.Store(img.LastBackup().Sequence)
	return task.Idle
}

func (r *agedReader) search(ctx context.Context, img *meta.Image) error {
	s, delay := r.s, r.s.o.Config.Broker().Remote.DeleteDelay
	backups, err := s.listBackups(ctx)
	if err != nil {
		return err
	}

	own := backups.filter(func(e entry) bool { return wrote(img, e.name) })
	e, ok := own.writtenBefore(img.LastBackup().Sequence - delay.Milliseconds())
	if known := r.found.Load(); !ok || (known != nil && known.name == e.name && known.delay >= delay) {
		return nil
	}

	// The wall clock can only postpone a deletion. It covers a controller that paused after it chose the sequence.
	f, err := s.readIfIntact(ctx, e.name)
	if f == nil || s.nowMs()-f.timeMs < delay.Milliseconds() {
		return err
	}
	old, err := f.image()
	if err != nil {
		return fmt.Errorf("read backup %d: %w", e.sequence, err)
	}

	versions := make(map[kafkaproto.TopicID]int64)
	for t := range old.Topics() {
		versions[t.ID] = t.Version
	}
	r.found.Store(&aged{entry: e, delay: delay, imageVersion: old.Version(), topicVersions: versions, uploads: f.uploads})
	return nil
}

// writtenBefore returns the newest backup of one series that was complete at a sequence. A sequence marks the start of a
// backup, so only the successor shows that.
func (c catalog) writtenBefore(sequence int64) (entry, bool) {
	begun := c.filter(func(e entry) bool { return e.sequence <= sequence })
	if len(begun) < 2 {
		return entry{}, false
	}
	return begun[len(begun)-2], true
}
