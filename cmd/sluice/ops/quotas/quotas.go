package quotas

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/quota"
)

// Op sets or removes one quota.
type Op = kmsg.AlterClientQuotasRequestEntryOp

// Rules are the quotas of a cluster.
type Rules []quota.Rule

// Quota implements quota.Store.
func (rules Rules) Quota(entity quota.Entity) *quota.Rule {
	for i := range rules {
		if rules[i].Entity == entity {
			return &rules[i]
		}
	}
	return nil
}

// askController prefers the controller, so that a command sees the changes of the previous one.
func askController(ctx context.Context, c *ops.Client, req kmsg.Request) (kmsg.Response, error) {
	if cluster, err := c.Admin.BrokerMetadata(ctx); err == nil {
		if resp, err := c.Broker(int(cluster.Controller)).Request(ctx, req); err == nil {
			return resp, nil
		}
	}
	return c.Request(ctx, req)
}

// List returns all quotas.
func List(ctx context.Context, c *ops.Client) (Rules, error) {
	const action = "describe quotas"
	raw, err := ops.Get(ctx, c, func(c *ops.Client) (kmsg.Response, error) {
		return askController(ctx, c, kmsg.NewPtrDescribeClientQuotasRequest())
	})
	if err != nil {
		return nil, ops.Explain(action, err, "")
	}
	resp := raw.(*kmsg.DescribeClientQuotasResponse)
	rules := make(Rules, len(resp.Entries))
	err = kerr.ErrorForCode(resp.ErrorCode)
	for i, entry := range resp.Entries {
		for _, part := range entry.Entity {
			err = cmp.Or(err, rules[i].Entity.Add(part.Type, part.Name))
		}
		for _, v := range entry.Values {
			err = cmp.Or(err, rules[i].Limits.Set(rules[i].Entity, v.Key, new(Format(v.Value))))
		}
	}
	return rules, ops.Explain(action, err, ops.Missing(err, "DescribeConfigs", "cluster"))
}

// Alter changes the quotas of an entity atomically.
func Alter(ctx context.Context, c *ops.Client, entity quota.Entity, ops []Op) error {
	return alter(ctx, c, entity, ops, false)
}

// Validate returns the error that Alter would return, and changes nothing.
func Validate(ctx context.Context, c *ops.Client, entity quota.Entity, ops []Op) error {
	return alter(ctx, c, entity, ops, true)
}

func alter(ctx context.Context, c *ops.Client, entity quota.Entity, edits []Op, dryRun bool) error {
	if err := checkSettable(ctx, c, entity); err != nil {
		return err
	}

	entry := kmsg.AlterClientQuotasRequestEntry{Ops: edits}
	for entityType, name := range entity.Parts() {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: entityType, Name: name})
	}
	var message string
	err := c.Do(ctx, func(c *ops.Client) error {
		resp, err := askController(ctx, c, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: dryRun})
		if err != nil {
			return err
		}
		results := resp.(*kmsg.AlterClientQuotasResponse).Entries
		if len(results) != 1 {
			return fmt.Errorf("the broker returned %d results", len(results))
		}
		message = *cmp.Or(results[0].ErrorMessage, new(""))
		return kerr.ErrorForCode(results[0].ErrorCode)
	})
	return ops.Explain("alter the quotas of "+entity.String(), err, cmp.Or(ops.Missing(err, "AlterConfigs", "cluster"), message))
}
