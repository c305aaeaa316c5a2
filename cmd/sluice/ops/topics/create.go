package topics

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Spec describes a new topic. The value -1 selects the broker's default.
type Spec struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions,omitempty"`
	Replicas   int16             `json:"replicas,omitempty"`
	Config     map[string]string `json:"config,omitempty"`
}

// ViewSpec describes a view that shows the records of source that match a filter.
func ViewSpec(name, source, filter string) Spec {
	return Spec{name, -1, -1, map[string]string{config.ViewSource: source, config.ViewFilter: filter}}
}

// ViewObjection returns the reason why a broker would reject a view with a filter, or "". It is also "" if the caller may not
// create topics, or the broker does not respond soon.
func ViewObjection(ctx context.Context, c *ops.Client, source, filter string) string {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	if trial, _ := Create(ctx, c, ViewSpec(source+".new-view", source, filter), true); errors.Is(trial.Err, kerr.InvalidConfig) {
		return trial.Response.ErrMessage
	}
	return ""
}

// Created is the outcome for one topic.
type Created struct {
	Topic
	Response kadm.CreateTopicResponse
	Err      error
}

// Create creates one topic.
func Create(ctx context.Context, c *ops.Client, spec Spec, dryRun bool) (Created, error) {
	created := CreateAll(ctx, c, spec, []string{spec.Name}, dryRun)[0]
	return created, created.Err
}

// CreateAll creates topics that differ from spec only in name, and waits briefly for their leaders.
func CreateAll(ctx context.Context, c *ops.Client, spec Spec, names []string, dryRun bool) []Created {
	responses := kadm.CreateTopicResponses{}
	errs := retryEach(ctx, c, names, func(c *ops.Client, pending []string, errs map[string]error) error {
		specs := make([]Spec, len(pending))
		for i, name := range pending {
			specs[i] = spec
			specs[i].Name = name
		}
		got, err := create(ctx, c, specs, dryRun)
		for name, r := range got {
			responses[name], errs[name] = r, ops.Explain("create topic "+name, r.Err, r.ErrMessage)
		}
		return err
	})
	var all []Created
	var usable []string
	for _, name := range slices.Sorted(maps.Keys(errs)) {
		r := responses[name]
		t := Topic{Name: name, ID: kafkaproto.TopicID(r.ID).String(), Partitions: int(r.NumPartitions), Replicas: int(r.ReplicationFactor)}
		if all = append(all, Created{t, r, errs[name]}); errs[name] == nil && !dryRun {
			usable = append(usable, name)
		}
	}
	awaitLeaders(ctx, c, usable, func(t kmsg.MetadataResponseTopic) bool {
		// Without DescribeConfigs, only the metadata has the size of the topic.
		i := slices.IndexFunc(all, func(made Created) bool { return t.Topic != nil && made.Name == *t.Topic })
		if i >= 0 && all[i].Partitions < 0 && len(t.Partitions) > 0 {
			all[i].Partitions, all[i].Replicas = len(t.Partitions), len(t.Partitions[0].Replicas)
		}
		return hasLeaders(t)
	})
	return all
}

// CreateBatch sends one request for different topics, and waits briefly for their leaders. It returns the names of those that it
// has created, and of those that it may have created. Create retries or explains any other.
func CreateBatch(ctx context.Context, c *ops.Client, specs []Spec) (created, unsure []string) {
	responses, _ := create(ctx, c, specs, false) // After an error there are none.
	for _, spec := range specs {
		switch r, responded := responses[spec.Name]; {
		case !responded, errors.Is(r.Err, kerr.RequestTimedOut):
			unsure = append(unsure, spec.Name)
		case r.Err == nil:
			created = append(created, spec.Name)
		}
	}

	awaitLeaders(ctx, c, created, hasLeaders)
	return created, unsure
}

// create is kadm's CreateTopics with the context's authors.
func create(ctx context.Context, c *ops.Client, specs []Spec, dryRun bool) (kadm.CreateTopicResponses, error) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = dryRun
	if deadline, ok := ctx.Deadline(); ok {
		req.TimeoutMillis = int32(min(max(time.Until(deadline).Milliseconds(), 1), math.MaxInt32))
	}
	var names []string
	for _, spec := range specs {
		t := kmsg.CreateTopicsRequestTopic{Topic: spec.Name, NumPartitions: spec.Partitions, ReplicationFactor: spec.Replicas}
		for key, value := range spec.Config {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		req.Topics = append(req.Topics, t)
		names = append(names, spec.Name)
		if dryRun && prefixes.Note(ctx, limit.Planned(spec)) {
			calls.InTrial.Ask(&req.UnknownTags)
		}
	}
	calls.NameAuthors(ctx, &req.UnknownTags, names...)
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	all := kadm.CreateTopicResponses{}
	for _, t := range resp.Topics {
		all[t.Topic] = kadm.CreateTopicResponse{
			Topic: t.Topic, ID: t.TopicID, Err: kerr.ErrorForCode(t.ErrorCode), ErrMessage: *cmp.Or(t.ErrorMessage, new("")),
			NumPartitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor, Configs: make(map[string]kadm.Config),
		}
		for _, s := range t.Configs {
			all[t.Topic].Configs[s.Name] = kadm.Config{Key: s.Name, Value: s.Value, Source: kmsg.ConfigSource(s.Source), Sensitive: s.IsSensitive}
		}
	}
	return all, nil
}
