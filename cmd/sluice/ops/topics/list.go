package topics

import (
	"context"
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Topic is the summary of a topic.
type Topic struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Internal   bool   `json:"internal"`
}

// Auxiliary reports whether the cluster itself writes the topic. Lists for people hide it by default. The schema
// registry's topic is not internal in Metadata, because mirrors must copy it.
func (t Topic) Auxiliary() bool { return t.Internal || t.Name == meta.SchemasTopic }

func topicOf(t kadm.TopicDetail) Topic {
	return Topic{
		Name: t.Topic, ID: kafkaproto.TopicID(t.ID).String(), Partitions: len(t.Partitions),
		Replicas: t.Partitions.NumReplicas(), Internal: t.IsInternal,
	}
}

// List returns the topics that the client may describe, sorted by name. It sends one request.
func List(ctx context.Context, c *ops.Client, internal bool) ([]Topic, error) {
	details, err := c.Topics(ctx)
	all := make([]Topic, 0, len(details))
	for _, t := range details {
		if internal || !t.IsInternal {
			all = append(all, topicOf(t))
		}
	}
	return all, err
}

// Pattern selects the topics whose whole name matches one of its expressions. An empty Pattern selects all.
type Pattern []*regexp.Regexp

// Compile parses RE2 expressions.
func Compile(expressions ...string) (Pattern, error) {
	var p Pattern
	for _, text := range expressions {
		re, err := regexp.Compile(text)
		if err != nil {
			return nil, ops.Errorf(ops.Invalid, "invalid topic pattern %q: %w", text, err)
		}
		re.Longest()
		p = append(p, re)
	}
	return p, nil
}

// Select removes the topics that do not match, in place.
func (p Pattern) Select(all []Topic) []Topic {
	return slices.DeleteFunc(all, func(t Topic) bool {
		return len(p) > 0 && !slices.ContainsFunc(p, func(re *regexp.Regexp) bool { return re.FindString(t.Name) == t.Name })
	})
}

// Views maps source topics to their views.
func Views(ctx context.Context, c *ops.Client) (map[string][]string, error) {
	all, err := List(ctx, c, false)
	if err != nil {
		return nil, err
	}
	var resources []settings.Resource
	for _, t := range all {
		resources = append(resources, settings.Topic(t.Name))
	}
	sources, err := settings.Values(ctx, c, resources, config.ViewSource)
	views := make(map[string][]string)
	for _, view := range slices.Sorted(maps.Keys(sources)) {
		views[sources[view]] = append(views[sources[view]], view)
	}
	return views, err
}
