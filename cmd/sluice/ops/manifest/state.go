package manifest

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/controller/meta"
)

// Cluster is the target of Compare and the source of Export.
type Cluster struct {
	Client *ops.Client
	// Registry returns the cluster's schema registry. It is called only for the section schemas.
	Registry func() (*schemas.Registry, error)
	// Environ has the variables of password_env, as NAME=VALUE.
	Environ []string
	// Timeout bounds each step, because the number of steps depends on the file.
	Timeout time.Duration
	// Unattended is set at a broker's start, when the file may be older than an operator's changes. Compare then rejects
	// what would delete records, and keeps the partitions and replicas of an existing topic rather than failing.
	Unattended bool
	// Partial leaves out the resources that fail, and applies the others. Only Startup reports their errors.
	Partial bool
}

type step func(context.Context, *ops.Client) error

func (c Cluster) run(ctx context.Context, s step) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return s(ctx, c.Client)
}

// runFresh runs a step with a new client, whose metadata cache cannot predate the earlier steps.
func runFresh(ctx context.Context, c *ops.Client, s step) error {
	fresh, err := c.With()
	if err != nil {
		return err
	}
	defer fresh.Close()
	return s(ctx, fresh)
}

// topics returns the topics and views that the client may describe, without their settings.
func (c Cluster) topics(ctx context.Context) (map[string]*topic, error) {
	all := make(map[string]*topic)
	return all, c.run(ctx, func(ctx context.Context, c *ops.Client) error {
		details, err := c.Topics(ctx)
		for _, d := range details {
			t := &topic{Name: d.Topic, Partitions: int32(len(d.Partitions))}
			for _, p := range d.Partitions { // A partition lists more replicas while it is reassigned.
				if n := int16(len(p.Replicas)); t.Replicas == 0 || n < t.Replicas {
					t.Replicas = n
				}
			}
			if !d.IsInternal && t.Name != meta.SchemasTopic {
				all[t.Name] = t
			}
		}
		return err
	})
}

// loadSettings reads the overrides of those of the named topics that exist. An unreadable topic is an error.
func (c Cluster) loadSettings(ctx context.Context, all map[string]*topic, names []string) error {
	const batch = 500
	names = slices.DeleteFunc(names, func(name string) bool { return all[name] == nil })
	for some := range slices.Chunk(names, batch) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		err := c.run(ctx, func(ctx context.Context, c *ops.Client) error {
			return c.Do(ctx, func(c *ops.Client) error {
				resp, err := req.RequestWith(ctx, c)
				if err != nil {
					return err
				}
				return storeSettings(all, resp)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func storeSettings(all map[string]*topic, resp *kmsg.DescribeConfigsResponse) error {
	var errs []error
	for _, r := range resp.Resources {
		t := all[r.ResourceName]
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil && len(errs) < maxErrors {
			errs = append(errs, ops.Explain("settings of topic "+r.ResourceName, err, ops.Missing(err, "DescribeConfigs", "topic")))
		}
		if t == nil {
			continue
		}
		t.Config = make(map[string]string)
		for _, s := range r.Configs {
			if s.Source == kmsg.ConfigSourceDynamicTopicConfig && s.Value != nil {
				t.Config[s.Name] = *s.Value
			}
		}
	}
	return errors.Join(errs...)
}
