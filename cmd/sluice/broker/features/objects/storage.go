package objects

import (
	"path"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

// Storage is a broker's object storage. It is a host.Part, so that the features find it. Its zero value has no bucket.
type Storage struct {
	host.Quiet
	Store     atomic.Pointer[store.Store] // nil until it is open
	Reader    *remote.Reader              // nil without a bucket; the broker closes it after the store
	Uploader  atomic.Pointer[tiering.Service]
	Ownership atomic.Pointer[ownership.Service] // nil without a bucket
	Backups   atomic.Pointer[backup.Service]    // nil without a bucket

	guard     *ownership.Guard
	lifecycle bucket.Lifecycle // nil for a directory
	confirmer *tiering.Confirmer
	restored  atomic.Bool
	applied   atomic.Pointer[meta.Image] // by StopTopicSeeding
}

// Attach lets the logs of a store read their objects, and delete uploaded segments that they have found in the cluster's prefix.
func (s *Storage) Attach(to bucket.Store, o *store.Options, settings *config.Resolver, level func() feature.Level, scheduler task.Scheduler) {
	s.guard = ownership.NewGuard(to, o.Clock)
	s.lifecycle, _ = to.(bucket.Lifecycle)
	ro := remote.Options{
		Store: s.guard, Clock: o.Clock, Logger: o.Logger.With("component", "remote"), Dir: path.Join(o.Dir, remote.CacheDir),
	}
	if o.FS != nil {
		ro.FS = cacheFS{FS: o.FS, store: &s.Store}
	}
	if scheduler != nil {
		ro.Go = scheduler.Go
	}
	s.Reader = remote.NewReader(ro)
	s.confirmer = tiering.NewConfirmer(tiering.ConfirmerOptions{
		Clock: o.Clock, Logger: o.Logger.With("component", "tiering"), Random: o.Random, Scheduler: scheduler,
		Config: remoteSettings(settings), Store: s.guard, Tenure: s.guard.Tenure, Level: level, Reader: s.Reader,
	})
	o.MayEvict, o.ConfirmedEnd = s.guard.Owned, s.confirmer.End
	o.OnRemote = func(l *store.Log, to bucket.Pointer) {
		s.Reader.Attach(l.Sources(), bucket.Partition{Topic: l.ID().Topic, Index: l.ID().Partition}, to)
		s.confirmer.Track(l, to)
	}
}

// MayReplace implements engine.Options.MayReplace.
func (s *Storage) MayReplace(l *store.Log, m *store.Manifest) bool {
	return s.confirmer == nil || s.confirmer.MayReplace(l, m)
}

func remoteSettings(r *config.Resolver) func() *config.Remote {
	return func() *config.Remote { return &r.Broker().Remote }
}

// StopSeeding hands the logs of a finished restore over to the engine. It also applies to a backup service that starts
// later, which may first see an older image.
func (s *Storage) StopSeeding() {
	s.restored.Store(true)
	if b := s.Backups.Load(); b != nil {
		b.StopSeeding()
	}
}

// StopTopicSeeding is StopSeeding for the topics that an image no longer restores.
func (s *Storage) StopTopicSeeding(img *meta.Image) {
	s.applied.Store(img)
	if b := s.Backups.Load(); b != nil {
		b.StopTopicSeeding(img)
	}
}

// Close implements host.Part.
func (s *Storage) Close() { s.confirmer.Close() }
