package backup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// backupWorkers is how many backups a listing holds at once.
	backupWorkers = 4
	// maxLacking is how many topics an entry of the list names.
	maxLacking = 10
)

// browse serves the requests that help an operator to choose a backup.
func (s *Service) browse(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request) (report restore.Report, err error) {
	if !IsAuthor(img, actor) || req.Action == restore.List {
		if err := authorizeCluster(s.o.Authorizer, actor); err != nil {
			return report, err
		}
	}
	s.planning.Lock()
	defer s.planning.Unlock()

	backups, err := s.listBackups(ctx)
	if err != nil {
		return report, err
	}
	if req.Action == restore.List {
		report.Backups, err = s.describe(ctx, backups, actor)
		return report, err
	}

	switch own := img.LastBackup().Series; {
	case img.Restore() != nil:
		backups = backups.of(img.Restore().Series)
	case img.CheckEmpty() != nil:
		backups = backups.of(own)
	default:
		backups = backups.filter(func(e entry) bool { return e.series != own })
	}
	report.Backup, err = s.lastUntil(ctx, backups, req.TimeMs)
	return report, err
}

// readIfIntact returns nil for a backup that has expired meanwhile, or that this release cannot read.
func (s *Service) readIfIntact(ctx context.Context, n name) (f *file, err error) {
	err = s.retry(ctx, func() (err error) {
		if f, err = readBackup(ctx, s.watched(), n); unreadable(err) {
			return nil
		}
		return err
	})
	return f, err
}

// lastUntil searches one cluster's backups for the last one that was taken at or before a time.
func (s *Service) lastUntil(ctx context.Context, backups catalog, timeMs int64) (found restore.Backup, err error) {
	if _, err := backups.choose(0, ""); err != nil {
		return found, err
	}

	for len(backups) > 0 {
		middle := len(backups) / 2
		f, err := s.readIfIntact(ctx, backups[middle].name)
		switch {
		case err != nil:
			return found, err
		case f == nil:
			backups = slices.Concat(backups[:middle], backups[middle+1:])
		case f.timeMs <= timeMs:
			found = restore.Backup{Sequence: f.sequence, TimeMs: f.timeMs}
			backups = backups[middle+1:]
		default:
			backups = backups[:middle]
		}
	}
	if found.Sequence == 0 {
		return found, kafkaproto.Faultf(kerr.ResourceNotFound, "the bucket has no backup from %s or earlier; see sluice remote backups",
			time.UnixMilli(timeMs).UTC().Format(time.RFC3339))
	}
	return found, nil
}

// describe returns the state of each backup, oldest first.
func (s *Service) describe(ctx context.Context, backups catalog, actor audit.Actor) ([]restore.Listed, error) {
	remains, err := s.readRemains(ctx, topicsPrefix)
	if err != nil {
		return nil, err
	}
	settings := s.o.Config.Broker().Remote
	l := lister{
		remains: remains, delay: settings.DeleteDelay, keep: keepFor(settings.DeleteDelay, settings.UploadInterval),
		later: make(map[string]successor), names: make(map[kafkaproto.TopicID]string),
		mayDescribe: func(topic string) bool { return s.o.Authorizer.Permits(actor, acl.Describe, acl.Topic(topic)) },
	}

	listed := make([]restore.Listed, len(backups))
	for end := len(backups); end > 0; end -= backupWorkers {
		var indexes []int
		for n := end - 1; n >= max(end-backupWorkers, 0); n-- {
			indexes = append(indexes, n)
		}
		files := make([]*file, backupWorkers)
		err := inParallel(ctx, backupWorkers, indexes, func(n int) (err error) {
			files[n%backupWorkers], err = s.readIfIntact(ctx, backups[n].name)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, n := range indexes {
			listed[n] = l.describe(backups[n], files[n%backupWorkers])
		}
	}
	return listed, nil
}

// remainder is what the objects of a partition can still bring back.
type remainder struct {
	extent
	// newest is the last manifest whose objects all exist, with only its first object. It is nil if there is none.
	newest *bucket.Manifest
	// ages describe the objects, from the first to the one with the newest manifest's log start.
	ages []objectAge
}

type objectAge struct {
	next         kafkaproto.Offset
	maxTimestamp int64
}

func (r *remainder) has(h holding) bool { return r != nil && r.newest != nil && r.extent.has(h) }

// readRemains returns the remainder of each partition under a prefix.
func (s *Service) readRemains(ctx context.Context, prefix string) (map[bucket.Partition]*remainder, error) {
	found, err := s.listUnder(ctx, prefix)
	if err != nil {
		return nil, err
	}
	remains := make(map[bucket.Partition]*remainder)
	var tasks []bucket.Partition
	for id, partitions := range found {
		for index := range partitions {
			p := bucket.Partition{Topic: id, Index: index}
			remains[p] = new(remainder)
			tasks = append(tasks, p)
		}
	}

	return remains, inParallel(ctx, manifestWorkers, tasks, func(p bucket.Partition) (err error) {
		*remains[p], err = s.readRemainder(ctx, p, found[p.Topic][p.Index])
		return err
	})
}

// readRemainder joins a partition's manifests as the restore of its oldest backup would. A leader deletes old manifests
// together with their objects, so the oldest one names all deleted records that the bucket still has.
func (s *Service) readRemainder(ctx context.Context, p bucket.Partition, found *stored) (remainder, error) {
	names := found.currentManifests(p)
	oldest, err := s.firstComplete(ctx, p, found, names)
	if oldest == nil {
		return remainder{}, err
	}
	slices.Reverse(names)
	newest, err := s.firstComplete(ctx, p, found, names)
	if newest == nil {
		return remainder{}, err
	}

	found.readable = newest.Name
	all := upload{manifest: oldest.Name, start: oldest.Pointer(0).Start, end: oldest.End}
	j, err := s.join(ctx, found, newest, holding{upload: all, stated: true})
	if err != nil {
		return remainder{}, err
	}

	r := remainder{extent: j.extent(), newest: firstObjectOf(newest)}
	for _, o := range j.log.Objects {
		r.ages = append(r.ages, objectAge{next: o.Next, maxTimestamp: o.MaxTimestamp})
		if o.Next > newest.LogStart {
			break
		}
	}
	return r, nil
}

// firstComplete returns the first of some manifests whose objects all exist, or nil.
func (s *Service) firstComplete(ctx context.Context, p bucket.Partition, found *stored, names []bucket.Name) (*bucket.Manifest, error) {
	for _, name := range names {
		m, _, err := s.readManifest(ctx, p, name)
		if err != nil && !unreadable(err) {
			return nil, err
		}
		if err == nil && m.State != bucket.Off && found.holes(m) == 0 {
			return m, nil
		}
	}
	return nil, nil
}

// lister describes backups from the newest to the oldest.
type lister struct {
	remains     map[bucket.Partition]*remainder
	delay, keep time.Duration
	later       map[string]successor // by series
	names       map[kafkaproto.TopicID]string
	mayDescribe func(topic string) bool
}

// successor is the next backup of a series.
type successor struct {
	uploads uploads
	// keptMs is the last time at which the cluster is known to have had all those records.
	keptMs int64
}

// describe takes a nil file for an unreadable backup.
func (l *lister) describe(e entry, f *file) restore.Listed {
	if f == nil {
		return restore.Listed{Backup: restore.Backup{Sequence: e.sequence, TimeMs: e.modified.UnixMilli()}, State: restore.Unreadable}
	}
	listed := restore.Listed{Backup: restore.Backup{Sequence: f.sequence, TimeMs: f.timeMs}, State: restore.Intact}
	if f.version() < uploadVersion {
		if img, err := f.image(); err != nil || img.FeatureLevel() < feature.Level8 {
			listed.State = restore.Unknown
			return listed
		}
	}

	later := l.later[f.series]
	keptMs := max(later.keptMs, f.timeMs)
	lacking := make(map[kafkaproto.TopicID]bool)
	for id, u := range f.uploads {
		if u.first() >= u.end {
			continue
		}
		h, r := holding{upload: u, timeMs: f.timeMs, stated: true}, l.remains[bucket.Partition{Topic: id.Topic, Index: id.Partition}]
		next, continued := later.uploads[id]
		if !r.has(h) {
			lacking[id.Topic] = true
		}
		if lacking[id.Topic] || !continued || next.first() > u.first() || h.compactedIn(r.newest) {
			keptMs = f.timeMs
		}
	}
	l.later[f.series] = successor{uploads: f.uploads, keptMs: keptMs}

	if len(lacking) == 0 {
		listed.IntactUntilMs = min(keptMs+l.delay.Milliseconds(), f.timeMs+l.keep.Milliseconds())
		return listed
	}
	listed.State = restore.Incomplete
	for id := range lacking {
		if name := l.nameOf(id, f); l.mayDescribe(name) {
			listed.Lacking = append(listed.Lacking, name)
		} else {
			listed.LackingHidden++
		}
	}
	slices.Sort(listed.Lacking)
	listed.Lacking = listed.Lacking[:min(len(listed.Lacking), maxLacking)]
	return listed
}

func (l *lister) nameOf(id kafkaproto.TopicID, f *file) string {
	if l.names[id] == "" {
		if img, err := f.image(); err == nil {
			for t := range img.Topics() {
				l.names[t.ID] = t.Name
			}
		}
	}
	l.names[id] = cmp.Or(l.names[id], id.String())
	return l.names[id]
}
