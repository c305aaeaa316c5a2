package groupadmin

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/retry"
)

// Settings returns the settings in force for a group id. The group need not exist.
func (a Admin) Settings(ctx context.Context, group string) (kadm.ResourceConfig, error) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group},
	}}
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
					kadm.Config{Key: c.Name, Value: c.Value, Sensitive: c.IsSensitive, Source: c.Source})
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
	ext.NameAuthors(ctx, &req.Resources[0].UnknownTags, name) // The client drops the request's own tags when it routes the resources.
	return req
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
