package objects

import (
	"context"
	"net/url"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/remoteadmin"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

var (
	// Uploads also runs without a bucket, because such a broker can lead tiered partitions too.
	Uploads = host.Feature{Name: "uploads", Phase: host.BeforePartitions, Start: startUploads}
	// Backups has the problems and metrics of all object storage. Its part is a *remoteadmin.Service.
	Backups = host.Feature{Name: "backups", Metrics: remoteadmin.Metrics, Start: startBackups}
)

type uploads struct {
	host.Quiet
	*tiering.Service
	storage *Storage
}

// Close ends the lease last, because the others write under it.
func (u uploads) Close() {
	u.Service.Close()
	u.storage.Close()
	if owner := u.storage.Ownership.Load(); owner != nil {
		owner.Close()
	}
}

func startUploads(env *host.Env) host.Part {
	s, ctl := host.Find[*Storage](env.Parts), env.Controller
	o := tiering.Options{
		Clock: env.Clock, Logger: env.Logger.With("component", "tiering"), Scheduler: env.Scheduler, Config: remoteSettings(env.Config),
		Store: s.guard, Owned: s.guard.Owned, Lifecycle: s.lifecycle, Reader: s.Reader, Confirmer: s.confirmer, Refresh: ctl.Refresh,
		Level:    func() feature.Level { return ctl.Image().FeatureLevel() },
		KeepFrom: func(id kafkaproto.PartitionID) kafkaproto.Offset { return s.Backups.Load().KeepFrom(ctl.Image(), id) },
		Aged:     func(id kafkaproto.PartitionID) tiering.Aged { return s.Backups.Load().AgedPartition(ctl.Image(), id) },
		Pinned:   func(id kafkaproto.TopicID) bool { return ctl.Image().KeptForRestore(id) },
	}
	if s.guard != nil {
		o.Random = env.Random
		s.Ownership.Store(ownership.Start(s.guard, ownership.Options{
			Clock: env.Clock, Logger: env.Logger.With("component", "ownership"), Random: env.Random, Scheduler: env.Scheduler,
			Gate: env.Gate, Settings: env.Config.Broker().Remote, Image: ctl.Image, Submit: ctl.Submit, Refresh: ctl.Refresh,
			Active:      func() bool { return ctl.Leadership().Ready },
			DeleteDelay: func() time.Duration { return env.Config.Broker().Remote.DeleteDelay },
			Mounted:     func() error { return requireMount(env.Config.Broker().Remote.URL) },
			BackedUp: func(version int64) bool {
				img := ctl.Image()
				return !img.Restoring() && img.LastBackup().Version > version
			},
			Aged: func(p meta.Purge) (time.Time, bool) { return s.Backups.Load().AgedPurge(ctl.Image(), p) },
		}))
	}
	uploader := tiering.New(o)
	s.Uploader.Store(uploader)
	exchangeFindings(env, uploader, s.confirmer)
	return uploads{Service: uploader, storage: s}
}

func startBackups(env *host.Env) host.Part {
	s := host.Find[*Storage](env.Parts)
	if owner := s.Ownership.Load(); owner != nil {
		env.Logger = env.Logger.With("component", "backup")
		b := backup.New(backup.Options{
			Env: *env, Bucket: s.guard, Paced: s.Uploader.Load().Store(), Ownership: owner.Status, FenceTime: owner.FenceTime,
			Claim: func(ctx context.Context) error {
				_, err := owner.Claim(ctx)
				return err
			},
		})
		if s.Backups.Store(b); s.restored.Load() {
			b.StopSeeding()
		}
		if img := s.applied.Load(); img != nil {
			b.StopTopicSeeding(img)
		}
		b.Start()
	}
	return remoteadmin.Start(remoteadmin.Options{
		Env: env, Ownership: s.Ownership.Load(), Uploader: s.Uploader.Load(), Reader: s.Reader, Backups: s.Backups.Load(),
		Lifecycle: s.lifecycle,
	})
}

// requireMount fails for a file:// URL below a mount point that is not mounted.
func requireMount(bucketURL string) error {
	if u, err := url.Parse(bucketURL); err == nil && u.Scheme == "file" {
		return datadir.RequireMount(u.Path)
	}
	return nil
}
