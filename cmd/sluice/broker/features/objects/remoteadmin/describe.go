package remoteadmin

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// Options are the parts of a broker. Without object storage, Ownership, Reader and Backups are nil.
type Options struct {
	*host.Env
	Ownership *ownership.Service
	Uploader  *tiering.Service
	Reader    *remote.Reader
	Backups   *backup.Service
	// Lifecycle is also nil for a store without rules of its own.
	Lifecycle bucket.Lifecycle
}

// Service describes and verifies a broker's object storage.
type Service struct {
	Options
	started     time.Time
	verifying   chan struct{}
	controllers atomic.Pointer[[]health.Problem] // the last result of askControllers
}

// Start returns the service of a broker that is starting.
func Start(o Options) *Service {
	s := &Service{Options: o, started: o.Clock.Now(), verifying: make(chan struct{}, verifiers)}
	s.controllers.Store(new([]health.Problem))
	method.Handle(o.Peers, func(context.Context, kafkaproto.NodeID, struct{}) (attachment, error) { return s.attachment(), nil })
	if s.Enabled() && o.Peers.Clustered() {
		o.Tasks.Loop(func(ctx context.Context) time.Duration {
			s.askControllers(ctx)
			return askEvery
		})(0)
	}
	return s
}

// Close implements host.Part.
func (s *Service) Close() {
	if s.Backups != nil {
		s.Backups.Close()
	}
}

// Enabled reports whether the broker has object storage. It is false for a nil Service.
func (s *Service) Enabled() bool { return s != nil && s.Ownership != nil }

// BackupAge is the time since the newest backup, or since the broker's start if that is shorter.
func (s *Service) BackupAge() time.Duration {
	now := s.Clock.Now()
	return max(min(now.Sub(s.started), time.UnixMilli(clock.Stamp(s.Clock)).Sub(time.UnixMilli(s.Controller.Image().LastBackup().TimeMs))), 0)
}

// Check returns the broker's view without topics and partitions.
func (s *Service) Check() remotestorage.Broker {
	img, settings := s.Controller.Image(), s.Config.Broker().Remote
	b := remotestorage.Broker{
		ID: int32(s.Peers.Self()), URL: settings.URL, Ownership: remotestorage.NotConfigured, LeaseMs: settings.Lease().Milliseconds(),
		LastBackupMs: img.LastBackup().TimeMs, Problems: onWire(s.ownProblems()),
	}
	for range img.Purges() {
		b.PendingPurges++
	}
	if s.Enabled() {
		b.DeleteDelayMs = settings.DeleteDelay.Milliseconds()
		b.LeaseMs, b.Ownership = s.Ownership.FenceTime().Milliseconds(), string(s.Ownership.Status().State)
	}
	return b
}

// Describe returns the broker's view with the named topics, or with all.
func (s *Service) Describe(topics []string) remotestorage.Broker {
	b := s.Check()
	b.Topics = s.tieredTopics(topics)
	for _, p := range s.Uploader.Statuses() {
		if b.Topics[p.TP.Topic] > 0 {
			b.Partitions = append(b.Partitions, remotestorage.Partition{Topic: p.TP.Topic, Partition: p.TP.Partition, Leader: b.ID, Tier: tierOf(p)})
		}
	}
	return b
}

func (s *Service) tieredTopics(names []string) map[string]int32 {
	img, tiered := s.Controller.Image(), make(map[string]int32)
	add := func(t *meta.Topic) {
		if t != nil && t.Config[config.RemoteEnableKey] == "true" && !img.Seeding(t) {
			tiered[t.Name] = int32(len(t.Partitions))
		}
	}
	for _, name := range names {
		add(img.Topic(name))
	}
	if len(names) == 0 {
		for t := range img.Topics() {
			add(t)
		}
	}
	return tiered
}

const staleReason = "compaction has overtaken the backup, which will be renewed"

func tierOf(p tiering.Status) remotestorage.Tier {
	t := remotestorage.Tier{
		State: "ok", LocalStart: int64(p.LocalStart), UploadedEnd: int64(p.Pointer.End), LocalBytes: p.LocalBytes,
		RemoteBytes: p.Pointer.Bytes, PendingBytes: p.PendingBytes, LagMs: p.PendingAge.Milliseconds(),
	}
	switch {
	case len(p.BadObjects) > 0:
		t.State, t.Reason = "bad-objects", wording.SomeOf(p.BadObjects)
	case p.Stopped != "":
		t.State, t.Reason = "stopped", p.Stopped
	case p.Stale:
		t.State, t.Reason = "stale", cmp.Or(p.Failure, staleReason)
	case p.Failure != "":
		t.State, t.Reason = "retrying", p.Failure
	case p.Paused:
		t.State = "paused"
	}
	return t
}
