package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// sourceJobs chooses the authors of copied jobs. It asks the source for its jobs at most once.
type sourceJobs struct {
	r       *runner
	m       *meta.Mirror
	listing networkLock // held while calling list
	list    func() (jobList, error)
}

type jobList struct {
	jobs     map[[2]string]authors.Job // by kind and name
	complete bool                      // A source without an authorizer lists only the jobs that have authors.
}

func (r *runner) sourceJobs(ctx context.Context, m *meta.Mirror, q authors.JobQuery) sourceJobs {
	return sourceJobs{r, m, make(networkLock, 1), sync.OnceValues(func() (all jobList, err error) {
		resp, err := calls.JobsRequest(q).RequestWith(ctx, r.source)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		switch {
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return all, errors.New("its author is hidden; grant the mirror's login Describe on the source's cluster")
		case err != nil && !errors.Is(err, kerr.SecurityDisabled):
			return all, explain(err)
		case resp == nil || !calls.Jobs.Has(&resp.UnknownTags):
			return all, nil
		}
		all = jobList{make(map[[2]string]authors.Job), err == nil}
		report, err := calls.Jobs.Get(&resp.UnknownTags)
		for _, j := range report.Jobs {
			all.jobs[[2]string{string(j.Kind), j.Name}] = j
		}
		return all, err
	})}
}

// author returns the author for the copy of a job. Job.Stopped is set if the source has stopped the job.
func (s sourceJobs) author(img *meta.Image, j *authors.Job, current *meta.Author) (author *meta.Author, runs bool, err error) {
	s.listing.Lock()
	all, err := s.list()
	s.listing.Unlock()
	if source, ok := all.jobs[[2]string{string(j.Kind), j.Name}]; ok {
		*j = source
	} else if all.complete && j.Kind != authors.ShareFilter { // a filter is a job only under acked retention
		err = errors.New("the source does not report its author yet; try again")
	}
	if err != nil {
		return cmp.Or(current, s.m.Author()), true, err
	}
	if s.r.o.Authorizer == nil && j.Author == "" { // as for work that is set up by hand
		return nil, true, nil
	}
	author, runs = s.r.o.Authorizer.CopyAuthor(img, *j, current, s.m.Author())
	return author, runs, nil
}

// ofTopic returns the author for a view or a topic with acked retention, or nil. A view that would run here although it is
// not known to run on the source must not be created.
func (s sourceJobs) ofTopic(img *meta.Image, name string, settings map[string]string, found *notes) (author *meta.Author, create bool) {
	j, local := authors.Job{Kind: authors.View, Name: name, Target: settings[config.ViewSource]}, img.Topic(name)
	if j.Target == "" && settings[retentionPolicy] != acked {
		return nil, true
	} else if j.Target == "" {
		j.Kind = authors.AckedRetention
	}
	if local != nil {
		author = local.Author()
	}
	author, runs, err := s.author(img, &j, author)
	if img.FeatureLevel() < feature.Level6 {
		author, runs = nil, true
	}
	isNewView := local == nil && j.Kind == authors.View
	if j.Stopped != "" && runs && isNewView {
		err = fmt.Errorf("not copied, because the source has stopped this view: %s; delete it there, or %s", j.Stopped, authors.Remedy)
	} else if j.Stopped != "" {
		found.warnf(name, "", "on the source, %s", j.State())
	}
	found.fail(gapTopics, name, "", err)
	return author, err == nil || !isNewView
}

// ofGroup sets the authors of a change to a group's settings. If only an author differs, it repeats that setting.
func (s sourceJobs) ofGroup(img *meta.Image, change *meta.AlterResource, found *notes) error {
	for _, job := range []struct {
		kind    authors.JobKind
		key     string
		level   feature.Level
		current *meta.Author
		next    **meta.Author
	}{
		{authors.DeadLetters, config.DeadLetterTopicKey, feature.Level5, img.DeadLetterAuthor(change.Name), &change.DeadLetterAuthor},
		{authors.ShareFilter, config.ShareFilterKey, feature.Level6, img.FilterAuthor(change.Name), &change.Author},
	} {
		j := authors.Job{Kind: job.kind, Name: change.Name}
		at := slices.IndexFunc(change.Ops, func(op meta.AlterOp) bool { return op.Name == job.key })
		if at >= 0 && change.Ops[at].Value != nil {
			j.Target = *change.Ops[at].Value
		} else if at < 0 && slices.Contains(img.MirroredGroupSettings(j.Name), job.key) {
			j.Target = img.GroupConfig(j.Name)[job.key]
		}
		if j.Target == "" || img.FeatureLevel() < job.level {
			continue
		}
		repeat := meta.AlterOp{Name: job.key, Op: meta.OpSet, Value: new(j.Target)}
		author, _, err := s.author(img, &j, job.current)
		if err != nil {
			return err
		}
		if j.Stopped != "" {
			found.warnf("", j.Name, "on the source, %s", j.State())
		}
		if *job.next = author; at < 0 && !sameAuthor(author, job.current) {
			change.Ops = append(change.Ops, repeat)
		}
	}
	return nil
}

// sameAuthor reports whether next, which may be nil, leaves the current author in place.
func sameAuthor(next, current *meta.Author) bool {
	return next == nil || current != nil && *next == *current
}
