package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func listTopics(ctx context.Context, c *ops.Client, r *Request) ([]topics.Topic, error) {
	internal, flagErr := r.flag("internal")
	pattern, err := topics.Compile(r.query["match"]...)
	if err = cmp.Or(flagErr, err); err != nil {
		return nil, err
	}
	all, err := topics.List(ctx, c, internal)
	return pattern.Select(all), err
}

func createTopic(ctx context.Context, c *ops.Client, r *Request) (topics.Topic, error) {
	spec := topics.Spec{Partitions: -1, Replicas: -1}
	if err := decode(r, &spec); err != nil {
		return topics.Topic{}, err
	}
	resource := settings.Topic(spec.Name)
	for _, given := range settings.Setters(spec.Config) {
		value, err := resource.Parse(given.Name, *given.Value)
		if err != nil {
			return topics.Topic{}, err
		}
		spec.Config[given.Name] = value
	}

	r.Warnings = cluster.SettingWarnings(ctx, c, resource, settings.Setters(spec.Config))
	if !r.dryRun {
		r.Status = http.StatusCreated
	}
	created, err := topics.Create(ctx, c, spec, r.dryRun)
	return created.Topic, err
}

// only returns the result of an operation on one name.
func only[T any](results []T, err error) (result T, _ error) {
	if err != nil {
		return result, err
	}
	return results[0], nil
}

func describeTopic(ctx context.Context, c *ops.Client, r *Request) (topics.Detail, error) {
	return only(topics.Describe(ctx, c, []string{r.topic}, topics.Include{Storage: true}))
}

func deleteTopic(ctx context.Context, c *ops.Client, r *Request) (topics.Loss, error) {
	loss, err := only(topics.PlanDelete(ctx, c, []string{r.topic}))
	if r.Incomplete = loss.Incomplete; err != nil || r.dryRun {
		return loss, err
	}
	if loss.Tiered() {
		r.adviseUndo(ctx, c, objects.DeletedTopic, r.topic)
	}
	return loss, topics.Delete(ctx, c, r.topic)
}

type partitionCount struct {
	Total int  `json:"total"`
	Force bool `json:"force,omitempty"`
}

func addPartitions(ctx context.Context, c *ops.Client, r *Request) (count partitionCount, err error) {
	if err := decode(r, &count); err != nil {
		return count, err
	}
	err = topics.SetPartitions(ctx, c, r.topic, topics.Growth{Total: count.Total, Force: count.Force, DryRun: r.dryRun})
	if errors.Is(err, topics.ErrStrandsKeys) {
		err = fmt.Errorf(`%w; copy the records to a new topic, or add "force": true`, err)
	}
	return count, err
}

func trimTopic(ctx context.Context, c *ops.Client, r *Request) ([]topics.Trim, error) {
	var body struct {
		To         string  `json:"to"`
		Partitions []int32 `json:"partitions"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.Partitions != nil && len(body.Partitions) == 0 {
		return nil, invalid("partitions is empty; omit it to trim all partitions")
	}
	to, err := offsets.ParseOne("to", body.To, time.Now())
	if err != nil {
		return nil, err
	}
	plan, err := topics.PlanTrim(ctx, c, r.topic, body.Partitions, to)
	r.Warnings = topics.TrimWarnings(ctx, c, plan)
	if err != nil || r.dryRun {
		return plan, err
	}
	r.adviseUndo(ctx, c, objects.DeletedRecords, topics.TieredIn(plan)...)

	affected, err := topics.ApplyTrim(ctx, c, plan)
	r.mayHaveDeleted = len(affected) > 0
	return plan, err
}
