package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/settings"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// ErrNoJobs means that the broker is Kafka or an older release.
var ErrNoJobs = errors.New("the broker does not report authors")

// AskJobs sends one query to a broker.
func AskJobs(ctx context.Context, broker kmsg.Requestor, q authz.JobQuery) (report authz.JobReport, err error) {
	req := kmsg.NewPtrDescribeACLsRequest() // A broker that ignores the tag finds few ACLs with this filter.
	req.ResourceType, req.Operation, req.PermissionType = kmsg.ACLResourceTypeCluster, kmsg.ACLOperationAll, kmsg.ACLPermissionTypeDeny
	ext.Jobs.PutQuery(&req.UnknownTags, q)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return report, err
	}
	if err := responseError("list authors", resp.ErrorCode, resp.ErrorMessage); err != nil {
		return report, err
	}
	if !ext.Jobs.Has(&resp.UnknownTags) {
		return report, ErrNoJobs
	}
	return ext.Jobs.Get(&resp.UnknownTags)
}

// Jobs returns the views, acked retention, dead letters and mirrors with their authors.
func Jobs(ctx context.Context, c *service.Client, q authz.JobQuery) (authz.JobReport, error) {
	return service.Get(ctx, c, func(c *service.Client) (authz.JobReport, error) { return AskJobs(ctx, c, q) })
}

// ChecksNoAuthors reports whether an error of Jobs means that the broker has no authors to report.
func ChecksNoAuthors(err error) bool {
	return errors.Is(err, ErrNoJobs) || errors.Is(err, kerr.SecurityDisabled)
}

// WouldStop describes each running job that deleting ACLs or users stops. A failure is a line too, because it must
// not prevent a revocation.
func WouldStop(ctx context.Context, c *service.Client, bindings []acl.Binding, users []string) (lines []string) {
	report, err := Jobs(ctx, c, authz.JobQuery{DeletedACLs: authz.Digests(bindings), DeletedUsers: users})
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

// TakeOver makes the client the author of a job, by setting it up again with the same value.
func TakeOver(ctx context.Context, c *service.Client, j authz.Job) error {
	set := func(level feature.Level, r settings.Resource, key, value string) error {
		if err := c.Groups().RequireLevel(ctx, level, "Recording this author"); err != nil {
			return err
		}
		return settings.Alter(ctx, c, r, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}, false)
	}
	switch j.Kind {
	case authz.View:
		return set(feature.Level6, settings.Topic(j.Name), config.ViewSource, j.Target)
	case authz.AckedRetention:
		return set(feature.Level6, settings.Topic(j.Name), config.RetentionPolicyKey, "acked")
	case authz.DeadLetters:
		return set(feature.Level5, settings.Group(j.Name), config.DeadLetterTopicKey, j.Target)
	case authz.ShareFilter:
		return set(feature.Level6, settings.Group(j.Name), config.ShareFilterKey, j.Target)
	case authz.Mirror:
		return c.Do(ctx, func(c *service.Client) error {
			_, err := mirrors.Do(ctx, c, &mirrors.Request{Action: mirrors.Alter, Name: j.Name, Topics: &j.Target})
			return err
		})
	}
	return fmt.Errorf("this release cannot take over %s", j)
}
