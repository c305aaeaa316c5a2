package assembly

import (
	"path"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

// objectStorage is the parts that read and write the objects of partitions.
type objectStorage struct {
	reader    *remote.Reader                  // nil without a bucket
	confirmer *tiering.Confirmer              // nil without a bucket
	uploader  atomic.Pointer[tiering.Service] // set by Start
}

// attachBucket lets the logs of a store read their objects, and delete uploaded segments that they have found in the cluster's prefix.
func (b *Broker) attachBucket(o *store.Options) {
	if b.guard == nil {
		return
	}
	ro := remote.Options{
		Store: b.guard, Clock: b.o.Clock, Logger: b.o.Logger.With("component", "remote"),
		FS: b.o.FS, Dir: path.Join(b.o.Dir, remote.CacheDir),
	}
	co := tiering.ConfirmerOptions{
		Clock: b.o.Clock, Logger: b.o.Logger.With("component", "tiering"), Config: b.remoteSettings, Store: b.guard, Tenure: b.guard.Tenure,
		Random: b.o.Random, Level: b.featureLevel,
	}
	if b.o.Simulation != nil {
		ro.Go, co.Scheduler = b.o.Simulation.Tasks.Go, b.o.Simulation.Tasks
	}
	if b.peers != nil {
		wake := b.handlers.Loop(b.reportFindings)
		co.OnFindings = func() { wake(200 * time.Millisecond) }
	}
	co.Reader = remote.NewReader(ro)
	reader, confirmer := co.Reader, tiering.NewConfirmer(co)
	b.objects.reader, b.objects.confirmer = reader, confirmer
	o.MayEvict, o.ConfirmedEnd = b.guard.Owned, confirmer.End
	o.OnRemote = func(l *store.Log, to bucket.Pointer) {
		reader.Attach(l.Sources(), bucket.Partition{Topic: l.ID().Topic, Index: l.ID().Partition}, to)
		confirmer.Track(l, to)
	}
}

func (b *Broker) remoteSettings() *config.Remote { return &b.o.Config.Broker().Remote }

func (b *Broker) featureLevel() feature.Level { return b.Controller.Image().FeatureLevel() }

// startTiering precedes the first partition. A broker without a bucket can lead tiered partitions too.
func (b *Broker) startTiering() {
	o := tiering.Options{
		Clock: b.o.Clock, Logger: b.o.Logger.With("component", "tiering"),
		Config: b.remoteSettings, Store: b.guard, Owned: b.guard.Owned, Reader: b.objects.reader, Refresh: b.Controller.Refresh,
		Confirmer: b.objects.confirmer, Level: b.featureLevel,
	}
	if b.guard != nil {
		o.Random = b.o.Random
	}
	if b.o.Simulation != nil {
		o.Scheduler = b.o.Simulation.Tasks
	} else {
		o.KeepFrom = func(id kafkaproto.PartitionID) kafkaproto.Offset {
			return b.backups.Load().KeepFrom(b.Controller.Image(), id)
		}
	}
	b.objects.uploader.Store(tiering.New(o))
	b.parts.Add("uploads", uploads{Service: b.Tiering()})
}

// uploads lets features find the uploader.
type uploads struct {
	host.Quiet
	*tiering.Service
}

func (uploads) Close() {}

func (s *objectStorage) applySettings(cfg *config.Remote) {
	if s.reader != nil {
		s.reader.SetLimits(remote.Limits{FetchBytesPerSec: cfg.FetchRate, IndexCacheBytes: cfg.IndexCacheBytes})
	}
}

func (s *objectStorage) closeReader() {
	if s.reader != nil {
		s.reader.Close()
	}
}

// Tiering returns the uploader. It is nil, which is usable, before Start.
func (b *Broker) Tiering() *tiering.Service { return b.objects.uploader.Load() }

// RemoteReader returns nil without object storage and before Recover.
func (b *Broker) RemoteReader() *remote.Reader { return b.objects.reader }
