package remoteadmin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/replica/engine"
)

// Options are the parts of a broker. Without object storage, Ownership, Uploader and Reader are nil.
type Options struct {
	Node      kafkaproto.NodeID
	Clock     clock.Clock
	Config    *config.Resolver
	Image     func() *meta.Image
	Engine    *engine.Engine
	Ownership *ownership.Service
	Uploader  *tiering.Service
	Reader    *remote.Reader
	// Peers is nil on a single node.
	Peers            Peers
	ActiveController func() kafkaproto.NodeID
}

// Service describes and verifies a broker's object storage.
type Service struct {
	Options
	started   time.Time
	verifying chan struct{}
}

// New returns the service of a broker that is starting.
func New(o Options) *Service {
	return &Service{Options: o, started: o.Clock.Now(), verifying: make(chan struct{}, verifiers)}
}

// Enabled reports whether the broker has object storage. It is false for a nil Service.
func (s *Service) Enabled() bool { return s != nil && s.Ownership != nil }

// BackupAge is the time since the newest backup, or since the broker's start if that is shorter.
func (s *Service) BackupAge() time.Duration {
	now := s.Clock.Now()
	return max(min(now.Sub(s.started), now.Sub(time.UnixMilli(s.Image().LastBackup().TimeMs))), 0)
}

// Check returns the broker's view without topics and partitions.
func (s *Service) Check() remotestorage.Broker {
	img, settings := s.Image(), s.Config.Broker().Remote
	b := remotestorage.Broker{
		ID: int32(s.Node), URL: settings.URL, Ownership: remotestorage.NotConfigured, LeaseMs: settings.Lease().Milliseconds(),
		LastBackupMs: img.LastBackup().TimeMs,
	}
	add := func(kind, text string) {
		b.Problems = append(b.Problems, remotestorage.Problem{Kind: kind, Text: text})
	}
	for range img.Purges() {
		b.PendingPurges++
	}
	if !s.Enabled() {
		if img.RemoteOwner().Established && len(s.tieredTopics(nil)) > 0 {
			add("remote_unusable", "the cluster has tiered topics, but "+config.RemoteURLKey+" is not set; "+
				"records that are only in object storage cannot be read")
		}
		return b
	}
	status := s.Ownership.Status()
	b.LeaseMs = s.Ownership.FenceTime().Milliseconds()
	if b.Ownership = string(status.State); status.Problem != "" {
		add("remote_unusable", status.Problem)
	}
	late := 2*settings.UploadInterval + time.Minute
	if status.State == ownership.Owned && !img.Restoring() && s.BackupAge() > late+settings.Lease() {
		add("remote_backup_late", fmt.Sprintf("no backup of the metadata was written for over %v; see the active controller's log", late))
	}
	b.Problems = append(b.Problems, partitionProblems(s.Uploader.Statuses(), late)...)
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
	img, tiered := s.Image(), make(map[string]int32)
	add := func(t *meta.Topic) {
		if t != nil && t.Config[config.RemoteEnableKey] == "true" {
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

// partitionProblems returns one problem of each kind, with the reason of its first partition.
func partitionProblems(all []tiering.Status, late time.Duration) (problems []remotestorage.Problem) {
	for _, check := range []struct {
		kind, text string
		reason     func(*tiering.Status) string // "": not affected
	}{
		{"remote_bad_object", "with a missing or corrupt object", func(p *tiering.Status) string { return wording.SomeOf(p.BadObjects) }},
		{"remote_stopped", "with stopped uploads", func(p *tiering.Status) string { return p.Stopped }},
		{"remote_stale", "with a stale backup", func(p *tiering.Status) string { return onlyIf(p.Stale, cmp.Or(p.Failure, staleReason)) }},
		{"remote_upload_lag", fmt.Sprintf("with records that were not uploaded within %v", late), func(p *tiering.Status) string {
			return onlyIf(p.PendingAge > late && !p.Paused && p.Stopped == "",
				cmp.Or(p.Failure, "check the ownership, open transactions and the copy rate limit"))
		}},
	} {
		var names, reasons []string
		for i := range all {
			if reason := check.reason(&all[i]); reason != "" {
				names, reasons = append(names, fmt.Sprintf("%s/%d", all[i].TP.Topic, all[i].TP.Partition)), append(reasons, reason)
			}
		}
		if len(names) > 0 {
			problems = append(problems, remotestorage.Problem{Kind: check.kind, Partitions: names, Text: fmt.Sprintf("%s %s: %s (%s)",
				wording.Count(int64(len(names)), "partition"), check.text, wording.SomeOf(slices.Clone(names)), reasons[0])})
		}
	}
	return problems
}

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// Note joins the broker's problems, or returns "".
func (s *Service) Note() string {
	var texts []string
	for _, p := range s.Check().Problems {
		texts = append(texts, p.Text)
	}
	return strings.Join(texts, "; ")
}
