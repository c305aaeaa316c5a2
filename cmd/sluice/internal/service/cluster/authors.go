package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/access"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// maxStoppedJobs is the number of stopped jobs that a report names.
const maxStoppedJobs = 20

// addAuthors adds the jobs that are stopped or have no author. Stuck queues cover the record copies that are denied.
func (r *HealthReport) addAuthors(ctx context.Context, broker kmsg.Requestor) {
	report, err := access.AskJobs(ctx, broker, authz.JobQuery{MetadataOnly: true})
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		r.Notes = append(r.Notes, "the authors of views, queues and mirrors are not checked without the Describe permission on the cluster")
	} else if err != nil && !access.ChecksNoAuthors(err) {
		r.Notes = append(r.Notes, fmt.Sprintf("the authors of views, queues and mirrors are not checked: %v", err))
	}
	symptom := func(kind, text string) Symptom {
		return Symptom{Kind: kind, Text: text, Brokers: []int32{}, Partitions: []string{}}
	}
	var unchecked []string
	stopped := 0
	for _, j := range report.Jobs {
		if j.Stopped != "" {
			if stopped++; stopped <= maxStoppedJobs {
				r.Degraded = append(r.Degraded, symptom("author_denied", j.State()))
			}
		} else if j.Author == "" {
			unchecked = append(unchecked, j.String())
		}
	}
	if more := stopped - maxStoppedJobs; more > 0 {
		r.Degraded = append(r.Degraded, symptom("author_denied", fmt.Sprintf("%d more are stopped; see sluice acl authors", more)))
	}
	if stopped > 0 {
		r.Healthy, r.Todo = false, append(r.Todo, authz.Remedy)
	}
	if len(unchecked) > 0 {
		r.Warnings = append(r.Warnings, symptom("no_author", fmt.Sprintf("no author is recorded for %s, so no revocation stops that work; "+
			"record one with sluice acl take-over --no-author", wording.SomeOf(unchecked))))
	}
}
