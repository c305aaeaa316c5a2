package console

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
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
			if value := strings.TrimSpace(r.get(name)); value != "" && strings.Trim(value, "+0123456789") == "" {
				return nil, invalid("the retention %.40s needs a unit, as in 7d or 10GiB", value) // The labels name none.
			} else if value != "" {
				values[name] = value
			}
		}
		spec, err := r.topicSpec(values)
		return creation(r, "topic", spec), err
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
		values[name], malformed = settings.Topic("").WithoutUnit(name, value)
		err = cmp.Or(err, malformed)
	}
	spec := topics.Spec{Name: strings.TrimSpace(r.get("name")), Partitions: int32(partitions), Replicas: int16(replicas), Config: values}
	return spec, cmp.Or(partitionsErr, replicasErr, err)
}

func creation(r *request, kind string, spec topics.Spec) *change {
	warning := strings.TrimSpace(noEffect(spec) + " " + settings.DeprecatedGroups(r.ctx, r.client, spec.Config[config.AckedGroupsKey]))
	return &change{warning: warning, done: "Created " + kind + " " + spec.Name + ".", next: topicURL(spec.Name), apply: func() error {
		_, err := topics.Create(r.ctx, r.client, spec, false)
		return err
	}}
}

// noEffect warns of the settings of a new topic that Sluice ignores.
func noEffect(spec topics.Spec) (text string) {
	for _, name := range slices.Sorted(maps.Keys(spec.Config)) {
		if warning := settings.Topic(spec.Name).NoEffect(name, spec.Config[name]); warning != "" {
			text += " The setting " + warning + "."
		}
	}
	return strings.TrimSpace(text)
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
			c := creation(r, "view", topics.ViewSpec(strings.TrimSpace(r.get("name")), r.topic(), r.get("filter")))
			if warning := r.decoder.Registry().FilterWarning(r.ctx, r.topic(), r.get("filter")); warning != "" {
				c.warning = sentence(warning)
			}
			return c, nil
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
		total, err := r.integer("total", 0, int64(topic.Partitions)+1, math.MaxInt32)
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

func purgeTopic(r *request) (*dialog, error) {
	type purge struct {
		TopicID string
		Trims   []topics.Trim
	}
	topic, err := describeTopic(r)
	return &dialog{title: "Purge topic", back: r.topicLink(), plan: func() (*change, error) {
		trims, err := topics.PlanTrim(r.ctx, r.client, topic.Name, nil, offsets.Position{Whence: offsets.FromEnd})
		if err = cmp.Or(err, notMirrored(r, topic.Name)); err != nil {
			return nil, err
		}
		c := &change{typed: topic.Name}
		shown, err := pin(r, c, purge{topic.ID, trims})
		if shown.TopicID != topic.ID {
			return nil, cmp.Or(err, errChanged("topic"))
		}
		t, total := newTable("", "Partition", "Start now", "New start", "Records deleted"), int64(0)
		for _, trim := range shown.Trims {
			t.add(text(digits(trim.Partition)), knownOffset(trim.From), knownOffset(trim.To), number(count(trim.To-trim.From)))
			total += trim.To - trim.From
		}
		c.warning = "This permanently deletes " + plural(total, "record") + ". Records that arrive after this preview are kept."
		c.effect, c.done = []block{t}, "Deleted "+plural(total, "record")+"."
		c.apply = func() error {
			_, err := topics.ApplyTrim(r.ctx, r.client, shown.Trims) // After a failure the page repeats the warning, with its advice.
			return err
		}
		if topic.Tiered() {
			c.warning = "This deletes " + plural(total, "record") + ". Records that arrive after this preview are kept."
			c.adviseUndo(r, objects.DeletedRecords, topic.Name)
		}
		return c, err
	}}, err
}

func deleteTopic(r *request) (*dialog, error) {
	return &dialog{title: "Delete topic", back: r.topicLink(), plan: func() (*change, error) {
		losses, err := topics.PlanDelete(r.ctx, r.client, []string{r.topic()})
		if err != nil {
			return nil, err
		}
		loss := losses[0]
		names := func(groups []string) cell { return long(cmp.Or(strings.Join(groups, ", "), "none")) }
		t, state := newTable("", "Topic", "Contents", "Active groups"), loss.ID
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
