package console

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
)

func (r *request) topicLink() link { return to(r.topic(), topicURL(r.topic())) }

func createTopic(r *request) (*dialog, error) {
	d := &dialog{title: "Create topic", back: to("Topics", "/topics"), fields: []field{
		{Name: "name", Label: "Name", Required: true, Help: "Letters, digits, dots, underscores and hyphens."},
		{Name: "partitions", Label: "Partitions", Type: numeric, Example: "Broker default"},
		{Name: "replicas", Label: "Replication factor", Type: numeric, Example: "Broker default"},
		{Name: "policy", Label: "Cleanup policy", Choices: []choice{
			{"", "Broker default"}, {"delete", "Delete old records"}, {"compact", "Compact: keep the latest record of each key"},
			{"compact,delete", "Compact and delete"},
		}},
		{Name: "retention.ms", Label: "Retention time", Example: "Broker default", Help: "Such as 12h or 7d. -1 removes the limit."},
		{Name: "retention.bytes", Label: "Retention size of a partition", Example: "Broker default", Help: "Such as 500MB or 10GiB."},
		{Name: "index", Label: "Index keys", Type: checkbox, Help: "Key lookups use an index instead of scanning the log."},
		{Name: "settings", Label: "Other settings", Type: textarea, Example: "segment.ms=1d", Help: "One name=value per line."},
	}}
	d.plan = func() (*change, error) {
		values := map[string]string{}
		if r.has("policy") {
			values["cleanup.policy"] = r.get("policy")
		}
		if r.has("index") {
			values["index.keys"] = "key"
		}
		for _, name := range []string{"retention.ms", "retention.bytes"} {
			if value := strings.TrimSpace(r.get(name)); value != "" {
				values[name] = value
			}
		}
		spec, err := r.topicSpec(values)
		if err != nil {
			return nil, err
		}
		return creation(r, "topic", spec)
	}
	return d, nil
}

// topicSpec reads the fields name, partitions and replicas, and adds the field settings to the values.
func (r *request) topicSpec(values map[string]string) (topics.Spec, error) {
	partitions, partitionsErr := r.integer("partitions", -1, 1, math.MaxInt32)
	replicas, replicasErr := r.integer("replicas", -1, 1, math.MaxInt16)
	pairs, err := r.pairs("settings")
	for _, p := range pairs {
		name := strings.TrimSpace(p.Name)
		if _, repeated := values[name]; repeated {
			err = invalid("the setting %s is given twice", name)
		}
		values[name] = strings.TrimSpace(p.Value)
	}
	for name, value := range values {
		var malformed error
		values[name], malformed = settings.Topic("").RequireUnit(name, value)
		err = cmp.Or(err, malformed)
	}
	spec := topics.Spec{Name: r.get("name"), Partitions: int32(partitions), Replicas: int16(replicas), Config: values}
	return spec, cmp.Or(partitionsErr, replicasErr, err)
}

// creation has a preview only if there is a warning.
func creation(r *request, kind string, spec topics.Spec) (*change, error) {
	warnings := specWarnings(r, spec)
	if warning := r.decoder.Registry().FilterWarning(r.ctx, spec.Config[config.ViewSource], spec.Config[config.ViewFilter]); warning != "" {
		warnings = append(warnings, warning)
	}

	create := func(dryRun bool) error {
		_, err := topics.Create(r.ctx, r.client, spec, dryRun)
		return err
	}
	c := &change{
		warning: warningText(warnings), done: "Created " + kind + " " + spec.Name + ".", next: topicURL(spec.Name),
		apply: func() error { return create(false) },
	}
	if c.warning == "" {
		return c, nil
	}
	return c, create(true)
}

func specWarnings(r *request, spec topics.Spec) []string {
	return cluster.SettingWarnings(r.ctx, r.client, settings.Topic(spec.Name), settings.Setters(spec.Config))
}

func createView(r *request) (*dialog, error) {
	return &dialog{
		title: "Create view", back: r.topicLink(),
		about: "A view is a read-only topic with the matching records, past and future. It stores nothing, and any Kafka consumer can read it.",
		fields: []field{
			{Name: "name", Label: "Name", Required: true, Example: r.topic() + ".filtered"},
			{Name: "filter", Label: "Filter", Required: true, Mono: true, Help: "The filter cannot be changed later."},
		},
		plan: func() (*change, error) {
			return creation(r, "view", topics.ViewSpec(r.get("name"), r.topic(), r.get("filter")))
		},
	}, nil
}

func addPartitions(r *request) (*dialog, error) {
	topic, err := describeTopic(r)
	if err != nil {
		return nil, err
	}
	d := &dialog{title: "Add partitions", back: r.topicLink(), submit: "Preview", fields: []field{{
		Name: "total", Label: "New total", Type: numeric, Required: true, Help: "The topic has " + plural(topic.Partitions, "partition") + ".",
	}}}
	d.plan = func() (*change, error) {
		total, err := r.integer("total", 0, 1, math.MaxInt32)
		if err != nil {
			return nil, err
		}
		c := &change{
			warning: "Partitions cannot be removed. Existing keys may map to other partitions, which breaks their order.",
			effect:  []block{stats{{Label: "Partitions now", Value: count(topic.Partitions)}, {Label: "Afterwards", Value: count(total)}}},
			done:    "The topic now has " + plural(total, "partition") + ".", next: topicURL(topic.Name) + "/partitions",
		}
		err = topics.SetPartitions(r.ctx, r.client, topic.Name, topics.Growth{Total: int(total), DryRun: true})
		force := errors.Is(err, topics.ErrStrandsKeys)
		if force {
			c.warning = sentence(err.Error()) + " Partitions cannot be removed."
			c.typed = topic.Name
			err = nil
		}
		c.apply = func() error {
			return topics.SetPartitions(r.ctx, r.client, topic.Name, topics.Growth{Total: int(total), Force: force})
		}
		return c, err
	}
	return d, nil
}

func deleteTopic(r *request) (*dialog, error) {
	return &dialog{title: "Delete topic", back: r.topicLink(), plan: func() (*change, error) {
		losses, err := topics.PlanDelete(r.ctx, r.client, []string{r.topic()})
		if err != nil {
			return nil, err
		}
		loss := losses[0]
		names := func(groups []string) cell { return long(cmp.Or(strings.Join(groups, ", "), "none")) }
		t := newTable("", "Topic", "Contents", "Active groups")
		isEmpty := loss.Records != nil && *loss.Records == 0
		state := fmt.Sprintf("%s %t %q", loss.ID, isEmpty, slices.Sorted(slices.Values(loss.ActiveGroups))) // Writes change the count.
		t.add(long(loss.Name), text(loss.Contents()).noting(plural(loss.Partitions, "partition")), names(loss.ActiveGroups))
		for _, view := range loss.Views {
			t.add(long(view.Name), text("a view of "+loss.Name), names(view.ActiveGroups))
			state += " " + view.Name
		}
		c := &change{
			warning: "This permanently deletes the following, with the offsets that groups have committed there.",
			effect:  []block{t}, typed: loss.Name, done: "Deleted topic " + loss.Name + ".", next: "/topics",
			apply: func() error { return topics.Delete(r.ctx, r.client, loss.Name) },
		}
		if loss.Tiered() {
			c.warning = "This deletes the following, with the offsets that groups have committed there."
			c.adviseUndo(r, objects.DeletedTopic, loss.Name)
		}
		if loss.Warning != "" {
			c.warning = "This is an internal topic. If you delete it, " + loss.Warning + "."
		}
		c.effect = append(c.effect, notice{info, "", strings.Join(topics.RecentClients(r.ctx, r.client, losses), " ")})
		if loss.Incomplete != nil {
			c.effect = append(c.effect, notice{warn, "Active groups may be missing.", errorText(loss.Incomplete)})
		}
		return c, unchanged(r, c, "topic", state)
	}}, nil
}

// adviseUndo adds how to get back the records that a change deletes from tiered topics.
func (c *change) adviseUndo(r *request, mistake objects.Mistake, tiered ...string) {
	advice := objects.DescribeUndoWindow(r.ctx, r.client, tiered[0]).Advice(r.now, tiered, mistake)
	advice = " To get the uploaded records back, " + advice + "."
	c.warning += advice
	c.done += advice
}
