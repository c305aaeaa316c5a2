package tiering

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
)

// Status describes a tiered partition that this broker leads.
type Status struct {
	ID kafkaproto.PartitionID
	TP kafkaproto.TopicPartition
	// Pointer is the committed one. Pointer.Bytes is the remote size, and Pointer.End the uploaded end.
	Pointer              bucket.Pointer
	LogStart, LocalStart kafkaproto.Offset
	LocalBytes           int64
	// PendingBytes are not uploaded yet. PendingAge is the age of the oldest of them, or 0.
	PendingBytes int64
	PendingAge   time.Duration
	// LastUpload is when the newest manifest was written. It is zero until this leader has read or written one.
	LastUpload time.Time
	// Paused reports remote.log.copy.disable.
	Paused bool
	// Stale reports that compaction has overtaken the backup of a compacted topic.
	Stale bool
	// Stopped says why uploads need an operator, or is "".
	Stopped string
	// Failure is the error of the last attempt, or "" if it succeeded. The leader retries.
	Failure string
	// FailingFor is the time since the first of the attempts that failed in a row.
	FailingFor time.Duration
	// BadObjects are the keys of missing or corrupt objects that are not repaired.
	BadObjects []string
	// Expiry is set if the store will delete an object before the retention of its records ends.
	Expiry bucket.Expiry
}

// Counters count this broker's requests since its start.
type Counters struct {
	CopyRequests, CopyBytes, CopyErrors int64 // puts of objects and manifests
	DeleteRequests, DeleteErrors        int64
	Merges, Renewals, Repairs           int64
}

// report is the part of a Status that the machine knows.
type report struct {
	writtenMs    int64
	emptyAt      time.Duration
	stopped      string
	failure      error
	failingSince time.Duration
	bad          []bucket.Name
	// badManifest is a manifest on which a step fails.
	badManifest bucket.Name
	doubtedFrom kafkaproto.Offset
	// badDigest covers all bad objects. unchecked reports that there may be others, or that the manifest is lost.
	badDigest uint64
	unchecked bool
}

func (m *machine) report(f *facts) report {
	r := report{writtenMs: m.head.writtenMs, emptyAt: m.emptyAt, stopped: m.stopped, doubtedFrom: m.doubtedFrom(f)}
	if m.head.unreadable && f.rebuildable() {
		r.badManifest = m.head.Manifest
	}
	if f.conflicts() && r.stopped == "" {
		r.stopped = "compaction is stopped, because records may be only in object storage; set cleanup.policy=delete, " +
			"or give them up with remote.storage.enable=false and remote.log.delete.on.disable=true"
	}
	if len(m.retries) > 0 {
		r.failure, r.failingSince = m.retries[0].err, m.retries[0].since
	}
	for _, retry := range m.retries {
		if bad, ok := errors.AsType[*badObject](retry.err); ok && bad.manifest {
			r.badManifest = bad.name
		} else if errors.Is(retry.err, errCompacted) {
			r.stopped = retry.err.Error()
		}
	}
	r.badDigest = digest(m.inventory.bad, f.logStart)
	r.unchecked = m.inventory.unchecked || r.badManifest == f.committed.Manifest && r.badManifest != (bucket.Name{})
	for _, o := range m.inventory.bad[:min(len(m.inventory.bad), maxBad)] {
		r.bad = append(r.bad, o.Name)
	}
	return r
}

// Statuses returns the tiered partitions that this broker leads, by topic and partition.
func (s *Service) Statuses() []Status {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	var statuses []Status
	for _, p := range all {
		if status, ok := p.status(); ok {
			statuses = append(statuses, status)
		}
	}
	slices.SortFunc(statuses, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.TP.Topic, b.TP.Topic), cmp.Compare(a.TP.Partition, b.TP.Partition))
	})
	return statuses
}

// Status reports false unless the partition is tiered and led by this broker.
func (s *Service) Status(id kafkaproto.PartitionID) (Status, bool) {
	if s == nil {
		return Status{}, false
	}
	s.mu.Lock()
	p := s.byID[id]
	s.mu.Unlock()
	if p == nil {
		return Status{}, false
	}
	return p.status()
}

func (p *partition) status() (Status, bool) {
	l, lead, c := p.engine.Log(), p.engine.Leadership(), p.s.o.Clock
	pointer, tiering := l.Remote(), l.Config().Tiering
	if !lead.Leading || p.engine.Offline() != nil || !tiering.Enabled && pointer.State == bucket.Off {
		return Status{}, false
	}
	r := report{emptyAt: never}
	p.s.mu.Lock()
	if p.jobTerm == uint64(lead.Epoch) {
		r = p.report
	}
	running := p.cancel != nil
	p.s.mu.Unlock()
	if running && r.failure == nil {
		if silence := p.s.requests.silence(); silence >= stallLimit/2 { // the attempt fails only at the limit
			r.failure, r.failingSince = errStalled, c.Steady()-silence
		}
	}
	backlog, err := l.Backlog()
	status := Status{
		ID: p.engine.ID(), TP: p.engine.TP(), Pointer: pointer, LogStart: l.StartOffset(), LocalStart: l.LocalStart(), LocalBytes: l.Size(),
		PendingBytes: backlog.Bytes, Paused: tiering.CopyDisabled, Stale: pointer.State == bucket.Stale, Stopped: r.stopped,
	}
	if backlog.Bytes > 0 {
		status.PendingAge = pendingAge(c, backlog.FirstTimestamp, r.emptyAt)
	}
	if w := p.watchedObject(); w.isEarly(l) {
		status.Expiry = w.expiry
	}
	if r.writtenMs > 0 {
		status.LastUpload = time.UnixMilli(r.writtenMs)
	}
	if r.failure != nil {
		status.FailingFor = c.Steady() - r.failingSince
	}
	if err = cmp.Or(r.failure, err); err != nil {
		status.Failure = err.Error()
	}
	if r.badManifest == pointer.Manifest && r.badManifest != (bucket.Name{}) {
		status.BadObjects = append(status.BadObjects, p.key().ManifestKey(r.badManifest))
	}
	for _, name := range r.bad {
		status.BadObjects = append(status.BadObjects, p.key().DataKey(name))
	}
	return status, true
}

// pendingAge bounds the age of a record by the time since nothing was pending, because producers set timestamps.
func pendingAge(c clock.Clock, timestamp int64, emptyAt time.Duration) time.Duration {
	age := c.Now().Sub(time.UnixMilli(timestamp))
	plausible := timestamp > 0 && age >= 0
	switch {
	case emptyAt != never && plausible:
		return min(age, c.Steady()-emptyAt)
	case emptyAt != never:
		return c.Steady() - emptyAt
	case plausible:
		return age
	}
	return 0
}

// Counters returns the totals since the broker started.
func (s *Service) Counters() Counters {
	if s == nil {
		return Counters{}
	}
	r := s.requests
	return Counters{
		CopyRequests: r.puts.Load(), CopyBytes: r.putBytes.Load(), CopyErrors: r.putErrors.Load(),
		DeleteRequests: r.deletes.Load(), DeleteErrors: r.deleteErrors.Load(),
		Merges: s.merges.Load(), Renewals: s.renewals.Load(), Repairs: s.repairs.Load(),
	}
}
