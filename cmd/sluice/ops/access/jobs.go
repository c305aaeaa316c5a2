package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// ErrNoJobs means that the broker is Apache Kafka.
var ErrNoJobs = errors.New("the broker does not report authors")

// AskJobs sends one query to a broker.
func AskJobs(ctx context.Context, broker kmsg.Requestor, q authors.JobQuery) (authors.JobReport, error) {
	resp, err := calls.JobsRequest(q).RequestWith(ctx, broker)
	if err == nil && resp.ErrorCode != 0 && q.Block != "" {
		err = responseError("block a user", resp.ErrorCode, resp.ErrorMessage)
	}
	return reportOf(resp, err)
}

func reportOf(resp *kmsg.DescribeACLsResponse, failed error) (report authors.JobReport, err error) {
	if failed != nil {
		return report, failed
	}
	if err := responseError("list authors", resp.ErrorCode, resp.ErrorMessage); err != nil {
		return report, err
	}
	if !calls.Jobs.Has(&resp.UnknownTags) {
		return report, ErrNoJobs
	}
	return calls.Jobs.Get(&resp.UnknownTags)
}

// Jobs returns the views, acked retention, dead letters and mirrors with their authors.
func Jobs(ctx context.Context, c *ops.Client, q authors.JobQuery) (authors.JobReport, error) {
	return ops.Get(ctx, c, func(c *ops.Client) (authors.JobReport, error) { return AskJobs(ctx, c, q) })
}

// JobsToCopy is like Jobs, but also returns the authors that a broker without an authorizer stores.
func JobsToCopy(ctx context.Context, c *ops.Client) (authors.JobReport, error) {
	return ops.Get(ctx, c, func(c *ops.Client) (authors.JobReport, error) {
		resp, err := calls.JobsRequest(authors.JobQuery{}).RequestWith(ctx, c)
		if err == nil && resp.ErrorCode == kerr.SecurityDisabled.Code && calls.Jobs.Has(&resp.UnknownTags) {
			resp.ErrorCode = 0
		}
		return reportOf(resp, err)
	})
}

// ChecksNoAuthors reports whether an error of Jobs means that the broker has no authors to report.
func ChecksNoAuthors(err error) bool {
	return errors.Is(err, ErrNoJobs) || errors.Is(err, kerr.SecurityDisabled)
}

// WouldStop describes each running job that deleting ACLs or users stops. A failure is a line too, because it must
// not prevent a revocation.
func WouldStop(ctx context.Context, c *ops.Client, bindings []acl.Binding, users []string) (lines []string) {
	report, err := Jobs(ctx, c, authors.JobQuery{DeletedACLs: authors.Digests(bindings), DeletedUsers: users})
	for _, j := range report.Jobs {
		lines = append(lines, fmt.Sprintf("this stops %s: %s", j, j.Stopped))
	}
	if err != nil && !ChecksNoAuthors(err) {
		report.Incomplete = err.Error()
	}
	if report.Incomplete != "" {
		lines = append(lines, "cannot tell everything that this stops: "+report.Incomplete)
	}
	return lines
}

// setUp returns the setting that records the author of a job, with its current value, and the feature level that can store it.
func setUp(j authors.Job) (r settings.Resource, key, value string, level feature.Level) {
	switch j.Kind {
	case authors.View:
		return settings.Topic(j.Name), config.ViewSource, j.Target, feature.Level6
	case authors.AckedRetention:
		return settings.Topic(j.Name), config.RetentionPolicyKey, "acked", feature.Level6
	case authors.DeadLetters:
		return settings.Group(j.Name), config.DeadLetterTopicKey, j.Target, feature.Level5
	case authors.ShareFilter:
		return settings.Group(j.Name), config.ShareFilterKey, j.Target, feature.Level6
	case authors.SchemaFollowing:
		broker, _ := strconv.ParseInt(cmp.Or(j.Target, "-1"), 10, 32) // A broker has formatted it.
		return settings.Broker(int32(broker)), config.RegistryFollowKey, j.Name, feature.Level7
	}
	return r, "", "", 0
}

// CheckTakeOver rejects all jobs if one would not run as the client. They must come from a query with AsCaller.
func CheckTakeOver(jobs ...authors.Job) error {
	for _, j := range jobs {
		if j.Stopped != "" {
			return ops.Errorf(ops.Denied, "nothing was changed, because %s would not run as you: %s", j, j.Stopped)
		}
	}
	return nil
}

// TakeOver makes the client the author of a job, by setting it up again with the same value. A mirror has no dry run.
// Callers give each job its own timeout, so distance only slows a list of them.
func TakeOver(ctx context.Context, c *ops.Client, j authors.Job, dryRun bool) error {
	if j.Kind == authors.Mirror && dryRun {
		return nil
	} else if j.Kind == authors.Mirror {
		return c.Do(ctx, func(c *ops.Client) error {
			_, err := mirrors.Do(ctx, c, &mirrors.Request{Action: mirrors.Alter, Name: j.Name, Topics: &j.Target})
			return err
		})
	}
	r, key, value, level := setUp(j)
	if key == "" {
		return fmt.Errorf("this release cannot take over %s", j)
	}
	if err := c.Groups().RequireLevel(ctx, level, "Recording this author"); err != nil {
		return err
	}
	return settings.Alter(ctx, c, r, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}, dryRun)
}

// HandOver makes j.Author the author of a topic's or a group's job. A dry run needs neither the job nor its target.
func HandOver(ctx context.Context, c *ops.Client, j authors.Job, dryRun bool) error {
	if err := c.Groups().RequireLevel(ctx, feature.Level7, "Naming an author"); err != nil { // An older broker ignores the tag.
		return err
	}
	r, key, value, _ := setUp(j)
	kind, name, _ := r.Parts()
	req := groupadmin.AlterRequest(calls.WithAuthors(ctx, j), kind, name, nil, dryRun)
	if !dryRun {
		req.Resources[0].Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}
	}
	return c.Do(ctx, func(c *ops.Client) error {
		resp, err := req.RequestWith(ctx, c)
		if err != nil || len(resp.Resources) != 1 || dryRun && resp.Resources[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
			return err
		}
		return responseError("set the author of "+r.String(), resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
	})
}
