package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

const (
	partitionFilters = "under-replicated-partitions unavailable-partitions under-min-isr-partitions at-min-isr-partitions"
	topicFlags       = connectionFlags + ` list create describe alter delete topic= partitions= replication-factor= config=*
		if-exists if-not-exists exclude-internal topics-with-overrides ` + partitionFilters
	offsetFlags = connectionFlags + " topic= time= exclude-internal-topics broker-list>bootstrap-server"
)

func manageTopics(c *call) error {
	action, err := c.oneOf("list", "create", "describe", "alter", "delete")
	if err != nil {
		return err
	}

	plan := map[string]struct {
		run              func(context.Context, *ops.Client) error
		required, others string
	}{
		"list":     {run: c.listTopics, others: "topic exclude-internal"},
		"create":   {run: c.createTopic, required: "topic", others: "partitions replication-factor config if-not-exists"},
		"describe": {run: c.describeTopics, others: "topic exclude-internal if-exists topics-with-overrides " + partitionFilters},
		"alter":    {run: c.addPartitions, required: "topic partitions", others: "exclude-internal if-exists"},
		"delete":   {run: c.deleteTopics, required: "topic", others: "exclude-internal if-exists"},
	}[action]
	if err := cmp.Or(c.only(action, plan.required+" "+plan.others), c.require(strings.Fields(plan.required)...)); err != nil {
		return err
	}

	err = c.admin(plan.run)
	if _, usage := errors.AsType[usageError](err); err == nil || usage || c.ctx.Err() != nil {
		return err
	}

	// Kafka prints the message on standard output, and logs the exception. Scripts search for both.
	c.Printf("Error while executing topic command : %v\n", err)
	if errors.As(err, new(topicExistsError)) {
		return fmt.Errorf("%w (TopicExistsException) To accept that, add --if-not-exists", err)
	}
	return err
}

// topicExistsError and missingTopicError have Kafka's texts.
type (
	topicExistsError  string
	missingTopicError string
)

func (e topicExistsError) Error() string { return "Topic '" + string(e) + "' already exists." }

func (e missingTopicError) Error() string {
	return "Topic '" + string(e) + "' does not exist as expected"
}

// matchingTopics returns the topics that --topic selects. As in Kafka, that is an expression in which a comma means "or".
func (c *call) matchingTopics(ctx context.Context, cl *ops.Client) ([]topics.Topic, error) {
	var expressions []string
	for _, text := range c.all("topic") {
		expressions = append(expressions, strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(text), `"'`))
	}
	pattern, err := topics.Compile(expressions...)
	if err != nil {
		return nil, err
	}

	all, err := topics.List(ctx, cl, !c.has("exclude-internal") && !c.has("exclude-internal-topics"))
	return pattern.Select(all), err
}

// existingTopics is matchingTopics for an action that needs a topic. Only a topic's exact name changes one that the cluster writes.
func (c *call) existingTopics(ctx context.Context, cl *ops.Client, changes bool) (names []string, err error) {
	found, err := c.matchingTopics(ctx, cl)
	for _, t := range found {
		if changes && t.Auxiliary() && t.Name != c.get("topic") {
			c.Sayf("warning: skipping the internal topic %s, which only its exact name selects", t.Name)
			continue
		}
		names = append(names, t.Name)
	}

	if err == nil && len(names) == 0 && c.get("topic") != "" && !c.has("if-exists") {
		err = missingTopicError(c.get("topic"))
	}
	return names, err
}

func (c *call) listTopics(ctx context.Context, cl *ops.Client) error {
	found, err := c.matchingTopics(ctx, cl)
	if err != nil {
		return err
	}

	for _, t := range found {
		c.Printf("%s\n", t.Name)
	}
	if len(found) == 0 {
		c.Printf("\n")
	}
	return nil
}

func (c *call) createTopic(ctx context.Context, cl *ops.Client) error {
	partitions, badPartitions := c.number("partitions", 32, -1)
	replicas, badReplicas := c.number("replication-factor", 16, -1)
	config, badConfig := c.pairs("config")
	if err := cmp.Or(badPartitions, badReplicas, badConfig); err != nil {
		return err
	}
	for key, value := range config {
		config[key] = strings.TrimSpace(value)
	}

	name := c.get("topic")
	_, err := topics.Create(ctx, cl, topics.Spec{Name: name, Partitions: int32(partitions), Replicas: int16(replicas), Config: config}, false)
	switch exists := errors.Is(err, kerr.TopicAlreadyExists); {
	case exists && c.has("if-not-exists"):
		return nil
	case exists:
		return topicExistsError(name)
	case err != nil:
		return err
	}

	c.warnOfNoEffect(settings.Topic(name), config)
	c.Printf("Created topic %s.\n", name)
	return nil
}

func (c *call) warnOfNoEffect(r settings.Resource, values map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if warning := r.NoEffect(key, values[key]); warning != "" {
			c.Sayf("warning: %s", warning)
		}
	}
}

func (c *call) addPartitions(ctx context.Context, cl *ops.Client) error {
	total, err := c.number("partitions", 32, 0)
	if err != nil {
		return err
	}

	names, err := c.existingTopics(ctx, cl, true)
	for _, name := range names {
		growth := topics.Growth{Total: int(total)}
		failure := topics.SetPartitions(ctx, cl, name, growth)
		if errors.Is(failure, topics.ErrStrandsKeys) { // Kafka's tool has no flag to confirm with.
			c.Sayf("warning: %v", failure)
			growth.Force = true
			failure = topics.SetPartitions(ctx, cl, name, growth)
		}
		err = errors.Join(err, failure)
	}
	return err
}

func (c *call) deleteTopics(ctx context.Context, cl *ops.Client) error {
	names, err := c.existingTopics(ctx, cl, true)
	if len(names) == 0 {
		return err
	}

	outcomes := c.deleteWithAdvice(ctx, cl, names)
	for _, name := range names {
		err = errors.Join(err, outcomes[name])
	}
	return err
}

func (c *call) describeTopics(ctx context.Context, cl *ops.Client) error {
	names, err := c.existingTopics(ctx, cl, false)
	if err != nil {
		return err
	}
	details, err := topics.Describe(ctx, cl, names, topics.Include{Defaults: true})
	if err != nil {
		return err
	}

	filtered := slices.ContainsFunc(strings.Fields(partitionFilters), c.has)
	for _, t := range details {
		overrides, minISR := summarize(t.Config)
		if minISR == 0 && (c.has("under-min-isr-partitions") || c.has("at-min-isr-partitions")) {
			return fmt.Errorf("topic %s: its min.insync.replicas is unknown, which needs the DescribeConfigs permission", t.Name)
		}

		if !filtered && (overrides != "" || !c.has("topics-with-overrides")) {
			c.Printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n", t.Name, t.ID, t.Partitions, t.Replicas, overrides)
		}
		for _, p := range t.PartitionList {
			if !c.has("topics-with-overrides") && (!filtered || c.selects(p, minISR)) {
				c.printPartition(t.Name, p)
			}
		}
	}
	return nil
}

// summarize returns the settings that are not defaults, and min.insync.replicas or 0.
func summarize(all []topics.Setting) (overrides string, minISR int) {
	var pairs []string
	for _, s := range all {
		if s.Source != "default" {
			pairs = append(pairs, s.Name+"="+s.Value)
		}
		if s.Name == "min.insync.replicas" {
			minISR, _ = strconv.Atoi(s.Value) // The broker has validated it.
		}
	}

	slices.Sort(pairs)
	return strings.Join(pairs, ","), minISR
}

func (c *call) selects(p topics.Partition, minISR int) bool {
	offline := p.Leader < 0
	return c.has("unavailable-partitions") && offline ||
		c.has("under-replicated-partitions") && len(p.InSync) < len(p.Replicas) ||
		c.has("under-min-isr-partitions") && (offline || len(p.InSync) < minISR) ||
		c.has("at-min-isr-partitions") && len(p.InSync) == minISR
}

func (c *call) printPartition(topic string, p topics.Partition) {
	list := func(ids []int32) string { return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",") }
	leader := "none"
	if p.Leader >= 0 {
		leader = fmt.Sprint(p.Leader)
	}
	c.Printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: \tLastKnownElr: \n",
		topic, p.Partition, leader, list(p.Replicas), list(p.InSync))
}

func getOffsets(c *call) error {
	var from offsets.Position
	switch cmp.Or(c.get("time"), "latest") {
	case "latest", "-1":
		from.Whence = offsets.FromEnd
	case "earliest", "-2":
		from.Whence = offsets.FromStart
	default:
		return usagef("--time %s is not supported, only earliest and latest", c.get("time"))
	}

	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		names, err := c.existingTopics(ctx, cl, false)
		if err != nil {
			return err
		}
		spans, err := offsets.Resolve(ctx, cl, offsets.Query{Topics: names, Range: offsets.Range{From: from}})
		if err != nil {
			return err
		}

		for _, p := range slices.SortedFunc(maps.Keys(spans), groupadmin.ComparePartitions) {
			c.Printf("%s:%d:%d\n", p.Topic, p.Number, spans[p].From)
		}
		return nil
	})
}
