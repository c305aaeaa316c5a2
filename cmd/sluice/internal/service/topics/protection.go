package topics

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/retry"
	"github.com/sluicelog/sluice/controller/config"
)

// CheckSkipping fails if the topic is protected and holds records, which new settings of its acked group would skip.
func (d *Detail) CheckSkipping(group string) error {
	holdsRecords := slices.ContainsFunc(d.PartitionList, func(p Partition) bool { return p.Start >= 0 && p.End > p.Start })
	if !d.protected || !holdsRecords {
		return nil
	}
	return service.Codef(service.Denied, kerr.PolicyViolation, "topic %s is protected and holds records, so group %q cannot get a new %s or "+
		"stop copying dead letters; first set %s=false on the topic", d.Name, group, config.ShareFilterKey, config.ProtectionKey)
}

// requireUnprotected fails for a protected topic. The action is a past participle, such as "deleted".
//
// The controller rejects a deletion too. This check comes before a prompt, a dry run and the first of several steps.
func (d *Detail) requireUnprotected(action string) error {
	if !d.protected {
		return nil
	}
	return service.Codef(service.Denied, kerr.PolicyViolation,
		"topic %s cannot be %s, because it is protected; first set %s=false on it", d.Name, action, config.ProtectionKey)
}

// describeForTrim insists on the topic's settings, because no broker checks the protection for DeleteRecords. A client
// that may not read them can still trim, as it can with Kafka's tools.
func describeForTrim(ctx context.Context, c *service.Client, topic string) (Detail, error) {
	var details []Detail
	var describeErr error // Describe has retried it already
	err := retry.Do(ctx, func() error {
		details, describeErr = Describe(ctx, c, []string{topic}, Include{})
		if describeErr == nil && !errors.Is(details[0].settingsErr, kerr.TopicAuthorizationFailed) {
			return details[0].settingsErr
		}
		return nil
	})

	switch {
	case describeErr != nil:
		return Detail{}, describeErr
	case err != nil:
		return Detail{}, service.Explain("check "+config.ProtectionKey+" of topic "+topic, err, "")
	}
	return details[0], nil
}
