package store

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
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

// jobFailure returns nil for a full disk and a closed gate. Health reports them already, and their end resumes the jobs.
func jobFailure(err error) error {
	if err == nil || vfs.IsNoSpace(err) || errors.Is(err, gate.ErrRejected) {
		return nil
	}
	return unlessGone(err)
}
