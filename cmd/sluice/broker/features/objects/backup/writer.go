package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
)

const (
	// changeDelay is how long an administrative change waits for its backup, so that several changes share one.
	changeDelay = 10 * time.Second
	// maxExpired bounds the deletions after one backup.
	maxExpired = 100
)

// removalSettings are the topic settings that decide which records are removed. A broker's file may supply their
// defaults, and the new cluster's file may differ.
var removalSettings = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
}

// schedule decides when a backup is due. Its times are monotonic.
type schedule struct {
	image     *meta.Image // of the last backup
	at        time.Duration
	changed   bool
	changedAt time.Duration
}

func (s *schedule) due(img *meta.Image, now, interval time.Duration) bool {
	if s.image == nil {
		return true
	}
	if !s.changed && img.BackupDiffers(s.image) {
		s.changed, s.changedAt = true, now
	}
	return now-s.at >= interval || s.changed && now-s.changedAt >= changeDelay
}

// writer writes the backups of one term of the controller.
type writer struct {
	s        *Service
	schedule schedule
	epoch    kafkaproto.LeaderEpoch
	resumed  bool
	// The rest is of the last backup.
	uploads               uploads
	settled               map[kafkaproto.PartitionID]kafkaproto.Offset
	sequence, positionsMs int64
}

func (w *writer) step(ctx context.Context, img *meta.Image) error {
	s := w.s
	if !s.o.Bucket.Owned() || !w.schedule.due(img, s.o.Clock.Steady(), s.o.Config.Broker().Remote.UploadInterval) {
		return nil
	}
	err := w.write(ctx)
	if err == nil {
		s.failure.Store(nil)
		return nil
	}
	first := &failure{since: s.o.Clock.Steady()}
	if s.failure.Swap(&failure{textOf(err), cmp.Or(s.failure.Load(), first).since}) == nil && ctx.Err() == nil {
		s.o.Logger.Warn("failed to write a backup; a restore would use older metadata and group offsets; retrying", "error", err)
	}
	return err
}

func (w *writer) write(ctx context.Context) error {
	s, began := w.s, w.s.o.Clock.Steady()
	stored, err := listBackups(ctx, s.watched())
	if err != nil {
		return err
	}
	img, err := s.freshImage(ctx)
	if err != nil || img.Restoring() {
		return err
	}
	last := img.LastBackup()
	if last.Series == "" {
		if len(stored) > 0 && img.CheckEmpty() == nil { // this cluster may be about to restore those backups
			w.schedule = schedule{image: img, at: began}
			return nil
		}
		if last.Series, err = w.startSeries(ctx); err != nil {
			return err
		}
	}
	own := stored.of(last.Series)
	f := &file{name: name{w.nextSequence(img, own, began), last.Series}, timeMs: s.nowMs()}
	if err := w.resume(ctx, img, own); err != nil {
		return err
	}
	before := w.begin(ctx, img)
	if err := w.fill(ctx, f, img, own); err != nil {
		return err
	}
	after := s.exchangeProgress(ctx, img, nil)
	s.settler.settle(img, began, before, after, f.groups)
	maps.Copy(before, after) // the barrier has relied on before, also if a leader has failed since
	settled := s.settler.starts.Released()
	w.uploads = w.uploads.next(img, before, settled, w.keptStarts(ctx, img, before))
	if at, known := s.settler.positions.ReadAt(); known {
		w.positionsMs = f.timeMs - (began - at).Milliseconds()
	}
	if f.uploads, w.positionsMs = w.uploads, cmp.Or(w.positionsMs, f.timeMs); img.FeatureLevel() >= feature.Level9 {
		f.positionsMs = max(w.positionsMs, 1)
	}
	if err := w.put(ctx, f); err != nil {
		return err
	}
	written := meta.Backup{Series: f.series, Sequence: f.sequence, Version: img.Version(), TimeMs: f.timeMs}
	if err := s.submit(ctx, meta.RecordBackup{Backup: written}); err != nil {
		return err
	}
	w.schedule, w.sequence, w.settled = schedule{image: img, at: began}, f.sequence, settled
	w.expire(ctx, img, own)
	return nil
}

// sighting is when this node first saw a backup in the metadata, by the monotonic clock.
type sighting struct {
	backup meta.Backup
	at     time.Duration
}

// nextSequence advances by the milliseconds of the monotonic clock, so that the difference of two sequences is a lower bound of
// the time between their backups (R14). Only a cluster's first backup starts from the wall clock.
func (w *writer) nextSequence(img *meta.Image, own catalog, now time.Duration) int64 {
	last := img.LastBackup().Sequence
	if last == 0 && (len(own) == 0 || img.Restore() != nil) {
		last = max(w.s.nowMs()-1, 0)
	}
	if len(own) > 0 {
		last = max(last, own[len(own)-1].sequence)
	}

	if w.sequence != 0 {
		return max(last+1, w.sequence+now.Milliseconds()-w.schedule.at.Milliseconds())
	}
	if seen := w.s.sighting.Load(); seen != nil && seen.backup == img.LastBackup() && seen.backup.Sequence != 0 {
		return max(last+1, seen.backup.Sequence+(now-seen.at).Milliseconds())
	}
	return last + 1
}

// startSeries commits the series before its first backup, so that a cluster never has two.
func (w *writer) startSeries(ctx context.Context) (string, error) {
	random, err := kafkaproto.NewTopicID(w.s.o.Random)
	if err != nil {
		return "", err
	}
	return random.String(), w.s.submit(ctx, meta.RecordBackup{Backup: meta.Backup{Series: random.String()}})
}

func (w *writer) fill(ctx context.Context, f *file, img *meta.Image, earlier catalog) error {
	s := w.s
	f.intervalMs = s.o.Config.Broker().Remote.UploadInterval.Milliseconds()
	var records []meta.Record
	records, f.omitted = img.BackupRecords()
	for _, r := range records {
		text, err := meta.EncodeRecord(r)
		if err != nil {
			return err
		}
		f.records = append(f.records, string(text))
	}
	found := s.collectGroups(ctx, img)
	defaults, complete := found.defaults.merge(s.o.Config.Static(), img)
	if defaults == nil {
		return errors.New("no broker has reported its retention defaults")
	}
	w.epoch = max(w.epoch, found.epoch)
	f.epoch, f.groups, f.defaults = w.epoch, found.groups, defaults
	if len(found.missing) > 0 {
		if img.Restore() != nil && img.LastBackup().Sequence == 0 { // the earlier backups have positions of lost records
			return errors.New("the first backup after a restore needs every group coordinator")
		}
		f.omitted = append(f.omitted, fmt.Sprintf("the latest positions in %d partitions of %s, whose coordinators were offline; earlier positions are used",
			len(found.missing), meta.ConsumerOffsets))
	} else if complete {
		return nil
	}
	// An offline broker must neither stop the backups nor remove its groups or its retention defaults from them.
	for _, e := range slices.Backward(earlier[max(len(earlier)-keepCount, 0):]) {
		previous, err := readBackup(ctx, s.watched(), e.name)
		if unreadable(err) {
			continue
		}
		if err != nil {
			return err
		}
		if len(found.missing) > 0 {
			f.groups = append(f.groups, inShards(img, previous.groups, found.missing)...)
		}
		if !complete {
			keepMost(f.defaults, previous.defaults)
		}
		return nil
	}
	return nil
}

func (w *writer) put(ctx context.Context, f *file) error {
	data, err := f.encode()
	if err != nil {
		return err
	}
	ctx, cancel := task.WithTimeout(ctx, w.s.o.Clock, storeTimeout)
	defer cancel()
	return w.s.o.Bucket.Put(ctx, f.key(), bucket.BodyOf(data))
}

func (w *writer) expire(ctx context.Context, img *meta.Image, own catalog) {
	why := gate.Rule("the age of a backup") // an older backup may have the settings that a recovery has undone
	if !w.s.o.Gate.Allows(why) {
		return
	}
	var inherited int64
	if r := img.Restore(); r != nil {
		inherited = r.Inherited
	}
	ctx, cancel := task.WithTimeout(ctx, w.s.o.Clock, storeTimeout)
	defer cancel()
	settings := w.s.o.Config.Broker().Remote
	expired := own.expired(img.LastBackup().Series, inherited, keepFor(settings.DeleteDelay, settings.UploadInterval))
	if len(img.RunningTopicRestores()) > 0 || len(img.RestoreHolds()) > 0 { // They read their backups until they are done.
		return
	}
	for _, e := range expired[:min(len(expired), maxExpired)] {
		err := w.s.o.Gate.Pass(e.key(), why, func() error { return w.s.o.Bucket.Delete(ctx, e.key()) })
		w.s.o.Jobs.Report(jobs.Job{Name: "backup_expiration", Item: e.key()}, err)
		if err != nil {
			w.s.o.Logger.Warn("failed to delete an expired backup; retrying after the next backup", "key", e.key(), "error", err)
			return
		}
	}
}
