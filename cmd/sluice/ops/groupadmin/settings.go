package groupadmin

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/limit"
)

// Settings returns the stored and inherited settings of a group id. The group need not exist.
func (a Admin) Settings(ctx context.Context, group string) (kadm.ResourceConfig, error) {
	return a.describeSettings(ctx, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group})
}

// SettingsInForce is Settings with each value clamped to the broker's bounds.
func (a Admin) SettingsInForce(ctx context.Context, group string) (kadm.ResourceConfig, error) {
	return a.describeSettings(ctx, calls.DescribeGroupInForce(group))
}

func (a Admin) describeSettings(ctx context.Context, resource kmsg.DescribeConfigsRequestResource) (kadm.ResourceConfig, error) {
	group := resource.ResourceName
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	return retry.Value(ctx, func() (kadm.ResourceConfig, error) {
		settings := kadm.ResourceConfig{Name: group}
		resp, err := req.RequestWith(ctx, a.cl)
		if err != nil {
			return settings, err
		}
		for _, r := range resp.Resources {
			err = cmp.Or(err, errorOf(group, r.ErrorCode, r.ErrorMessage))
			for _, c := range r.Configs {
				settings.Configs = append(settings.Configs,
					kadm.Config{Key: c.Name, Value: calls.ValueInForce(&c), Sensitive: c.IsSensitive, Source: c.Source})
			}
		}
		return settings, err
	})
}

var alterOps = map[kadm.IncrementalOp]kmsg.IncrementalAlterConfigOp{
	kadm.SetConfig: kmsg.IncrementalAlterConfigOpSet, kadm.DeleteConfig: kmsg.IncrementalAlterConfigOpDelete,
	kadm.AppendConfig: kmsg.IncrementalAlterConfigOpAppend, kadm.SubtractConfig: kmsg.IncrementalAlterConfigOpSubtract,
}

// AlterRequest returns the request that changes the settings of a topic or a group, with the context's authors.
func AlterRequest(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, changes []kadm.AlterConfig, validateOnly bool,
) *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, c := range changes {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Name, Op: alterOps[c.Op], Value: c.Value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly}
	req.Resources = append(req.Resources, resource)
	calls.NameAuthors(ctx, &req.Resources[0].UnknownTags, name) // The client drops the request's own tags when it routes the resources.
	if validateOnly && kind == kmsg.ConfigResourceTypeTopic && noteInTrial(ctx, name, changes) {
		calls.InTrial.Ask(&req.Resources[0].UnknownTags)
	}
	return req
}

// noteInTrial reports whether the context's trial judges a topic's new settings. A trial knows only values that are set.
func noteInTrial(ctx context.Context, topic string, changes []kadm.AlterConfig) bool {
	planned := limit.Planned{Name: topic, Config: make(map[string]string)}
	for _, c := range changes {
		if c.Op != kadm.SetConfig || c.Value == nil {
			return false
		}
		planned.Config[c.Name] = *c.Value
	}
	return prefixes.Note(ctx, planned)
}

// AlterSettings applies all changes or none.
func (a Admin) AlterSettings(ctx context.Context, group string, changes []kadm.AlterConfig, validateOnly bool) error {
	req := AlterRequest(ctx, kmsg.ConfigResourceTypeGroupConfig, group, changes, validateOnly)
	return a.retrying(ctx, func(a Admin) error {
		resp, err := req.RequestWith(ctx, a.cl)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			err = cmp.Or(err, errorOf(group, r.ErrorCode, r.ErrorMessage))
		}
		return err
	})
}
