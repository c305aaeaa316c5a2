package tiering

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	interval    = 20 * time.Second
	deleteDelay = time.Minute
)

// rig is a single broker with real logs, in virtual time.
type rig struct {
	t          *testing.T
	fs         vfs.FS
	bucket     *remotetest.Bucket
	config     store.Config
	partitions int
	reserve    int64
	remote     atomic.Pointer[config.Remote]
	foreign    atomic.Bool
	claims     atomic.Uint64
	detached   bool // the broker has no bucket
	level      feature.Level
	aged       func(kafkaproto.PartitionID) Aged
	refresh    func(done func(error))
	rules      *ruledBucket // wraps bucket, or is nil

	store     *store.Store
	engine    *engine.Engine
	reader    *remote.Reader
	service   *Service
	confirmer *Confirmer
}

var prefix = bucket.Partition{Topic: kafkaproto.TopicID{7}}

// withRig runs a test on a tiered topic with segments of 4 KiB.
func withRig(t *testing.T, tune func(*rig), test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, fs: vfs.Memory(), bucket: new(remotetest.Bucket), partitions: 1, level: feature.Level7}
		r.config = store.Config{SegmentBytes: 4 << 10, IndexBytes: 1 << 10, Tiering: store.Tiering{Enabled: true}}
		r.remote.Store(&config.Remote{UploadInterval: interval, DeleteDelay: deleteDelay})
		r.refresh = func(done func(error)) { done(nil) }
		if tune != nil {
			tune(r)
		}
		r.start()
		defer r.stop()
		test(r)
	})
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) start() {
	logger, owned := slog.New(slog.DiscardHandler), func() bool { return !r.foreign.Load() }
	reader := remote.NewReader(remote.Options{Store: r.bucket})
	level := func() feature.Level { return r.level }
	confirmer := NewConfirmer(ConfirmerOptions{
		Clock: clock.System, Logger: logger, Config: r.remote.Load, Store: r.bucket, Tenure: r.tenure, Level: level, Reader: reader,
	})
	s, err := store.Open(store.Options{
		FS: r.fs, Dir: "/data", Clock: clock.System, Logger: logger, RetentionInterval: 5 * time.Second, MayEvict: owned, WALBytes: -1,
		Cleaner: store.CleanerOptions{Enabled: r.config.Compact, Backoff: 5 * time.Second, DedupeBytes: 1 << 20},
		OnRemote: func(l *store.Log, p bucket.Pointer) {
			reader.Attach(l.Sources(), bucket.Partition{Topic: l.ID().Topic, Index: l.ID().Partition}, p)
			confirmer.Track(l, p)
		},
		ConfirmedEnd: confirmer.End, Reserve: r.reserve,
	})
	r.must(err)
	r.must(s.RaiseFormat(feature.Level6))
	o := Options{
		Clock: clock.System, Logger: logger, Config: r.remote.Load, Store: r.bucket, Owned: owned, Reader: reader, Confirmer: confirmer,
		Refresh: r.refresh, Level: level, Aged: r.aged,
	}
	if r.rules != nil {
		o.Store, o.Lifecycle = r.rules, r.rules
	}
	if r.detached {
		r.foreign.Store(true)
		o.Store, o.Reader = nil, nil
	}
	service := New(o)
	r.store, r.reader, r.service, r.confirmer = s, reader, service, confirmer
	r.engine = engine.New(engine.Options{
		Store: s, Clock: clock.System, Logger: logger, OnLeadership: func(p *engine.Partition, _ engine.Leadership) { service.Track(p) },
	})
	var specs []engine.Spec
	for i := range int32(r.partitions) {
		specs = append(specs, engine.Spec{
			ID: kafkaproto.PartitionID{Topic: prefix.Topic, Partition: i}, TP: kafkaproto.TopicPartition{Topic: "t", Partition: i}, Config: r.config,
		})
	}
	r.must(r.engine.Open(specs...))
}

func (r *rig) tenure() uint64 {
	if r.foreign.Load() {
		return 0
	}
	return 1 + r.claims.Load()
}

func (r *rig) stop() {
	r.service.Close()
	r.confirmer.Close()
	r.engine.Close()
	r.must(r.store.Close())
	r.reader.Close()
}

func (r *rig) restart() {
	r.stop()
	r.start()
}

func (r *rig) partition() *engine.Partition { return r.engine.Get("t", 0) }
func (r *rig) pointer() bucket.Pointer      { return r.partition().Log().Remote() }

func (r *rig) reconfigure(change func(*store.Tiering)) {
	change(&r.config.Tiering)
	r.partition().SetConfig(r.config)
	r.service.Track(r.partition())
}

func (r *rig) status() Status {
	status, _ := r.service.Status(r.partition().ID())
	return status
}

// produce appends n records of about 200 bytes, with five keys, to each partition.
func (r *rig) produce(n int) {
	r.t.Helper()
	for _, p := range r.engine.All() {
		for i := range n {
			b, now := batch.NewBuilder(batch.BuilderOptions{}), clock.Millis(time.Now())
			b.Add(batch.Record{Key: fmt.Append(nil, i%5), Value: make([]byte, 130), Timestamp: now})
			built, err := b.Build()
			r.must(err)
			_, err = p.Append(built, engine.AppendOptions{NowMs: now})
			r.must(err)
		}
	}
}

func (r *rig) await(limit time.Duration, what string, done func() bool) {
	r.t.Helper()
	for end := time.Now().Add(limit); !done(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			r.t.Fatalf("after %v, still waiting for %s: %+v", limit, what, r.status())
		}
	}
}

func (r *rig) awaitUpload(limit time.Duration) {
	r.t.Helper()
	r.await(limit, "the upload", func() bool { return r.pointer().End == r.partition().LogEnd() && r.pointer().State != bucket.Stale })
}

// manifest returns the committed manifest, after verifying its objects.
func (r *rig) manifest() *bucket.Manifest {
	r.t.Helper()
	m, err := remote.GetManifest(r.t.Context(), r.bucket, prefix, r.pointer())
	r.must(err)
	for _, o := range m.Objects {
		r.must(remote.VerifyObject(r.t.Context(), r.bucket, prefix, o))
	}
	return m
}

// awaitNoGarbage waits until the prefix has only the committed manifest and its objects.
func (r *rig) awaitNoGarbage() {
	r.t.Helper()
	r.await(3*deleteDelay, "the deletion of garbage", func() bool {
		m := r.manifest()
		want := []string{prefix.ManifestKey(m.Name)}
		for _, o := range m.Objects {
			want = append(want, prefix.DataKey(o.Name))
		}
		slices.Sort(want)
		return slices.Equal(want, r.bucket.Keys(prefix.Prefix()))
	})
}

// failPuts applies a fault to the puts of keys with a suffix.
func (r *rig) failPuts(suffix string, f remotetest.Fault) {
	r.bucket.SetFaults(func(op remotetest.Op, key string) remotetest.Fault {
		if op == remotetest.Put && strings.HasSuffix(key, suffix) {
			return f
		}
		return remotetest.Fault{}
	})
}

func (r *rig) requests() (n int) {
	for _, op := range []remotetest.Op{remotetest.Put, remotetest.Get, remotetest.List, remotetest.Delete} {
		n += r.bucket.Count(op)
	}
	return n
}
