package store

import (
	"errors"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// Jobs returns the tracker of the store's background jobs. The other parts of a broker report to it too.
// A nil Store has none.
func (s *Store) Jobs() *jobs.Tracker {
	if s == nil {
		return nil
	}
	return s.jobs
}

// report records an attempt of a job that is repeated at a period of its own.
func (l *Log) report(name string, err error) {
	l.store.jobs.Report(jobs.Job{Name: name, Partition: l.tp}, jobFailure(err))
}

// retryInDir runs attempt, and lets the janitor repeat it under dirMu until it succeeds. The caller holds dirMu.
func (l *Log) retryInDir(job jobs.Job, attempt func() error) { l.reportInDir(job, attempt(), attempt) }

// reportInDir is retryInDir after a first attempt with the result err. The retries end when the log goes offline,
// because its directory may then belong to a newer replica.
func (l *Log) reportInDir(job jobs.Job, err error, attempt func() error) {
	job.Partition = l.tp
	if err == nil {
		l.store.jobs.Report(job, nil)
		return
	}

	l.store.janitor.retries.Report(job, err, func() error {
		l.dirMu.Lock()
		defer l.dirMu.Unlock()
		if l.Offline() != nil {
			return nil
		}
		return attempt()
	})
}

// removeRenamed unlinks a segment whose Delete has succeeded, so that no live file can have its names.
// A failure is retried. The caller holds dirMu.
func (l *Log) removeRenamed(seg *segment.Segment) {
	l.retryInDir(segmentRemoval(seg), func() error { return l.unlink(seg) })
}

func segmentRemoval(seg *segment.Segment) jobs.Job {
	return jobs.Job{Name: "segment_removal", Item: segmentName(seg.BaseOffset())}
}

func (l *Log) unlink(seg *segment.Segment) error {
	err := seg.Remove()
	if err != nil {
		l.store.log.Warn("failed to remove an obsolete segment; its disk space is not freed; retrying",
			"partition", l.tp.String(), "error", err)
	}
	return err
}

// discardSegment renames and unlinks a segment that has left the list. The caller holds dirMu.
func (l *Log) discardSegment(seg *segment.Segment) error {
	renameErr := seg.Delete()
	if renameErr == nil {
		l.removeRenamed(seg)
		return nil
	}

	err := seg.Remove()
	l.reportInDir(segmentRemoval(seg), err, func() error {
		sameNames := func(live *segment.Segment) bool { return live.BaseOffset() == seg.BaseOffset() }
		if slices.ContainsFunc(l.list.Local(), sameNames) { // a snapshot has replaced the files
			return nil
		}
		return l.unlink(seg)
	})
	return errors.Join(renameErr, err)
}

// jobFailure returns nil for a full disk and a closed gate. Health reports them already, and their end resumes the jobs.
func jobFailure(err error) error {
	if err == nil || vfs.IsNoSpace(err) || errors.Is(err, gate.ErrRejected) {
		return nil
	}
	return unlessGone(err)
}
