package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
)

// topicCreate is what the flags of topic create say.
type topicCreate struct {
	form       string
	partitions int32
	replicas   int16
	settings   []string
	dryRun     bool
	ifMissing  bool
}

func (e *env) topicCreateCommand() *cobra.Command {
	var o topicCreate
	cmd := &cobra.Command{
		Use:   "create TOPIC...",
		Short: "Create topics",
		Example: `  sluice topic create orders
  sluice topic create orders payments -p 6
  sluice topic create state --config cleanup.policy=compact
  sluice topic create fast --config sluice.durability=relaxed
  sluice topic create orders.eu -c view.source=orders -c "view.filter=header('region') = 'eu'"`,
		Args:        e.minArgs(1, "a topic name"),
		Annotations: map[string]string{clientVerb: "yes"},
		RunE:        func(_ *cobra.Command, args []string) error { return e.topicCreate(o, args) },
	}
	outputFlag(cmd, &o.form, "")
	f := cmd.Flags()
	f.Int32VarP(&o.partitions, "partitions", "p", -1, "number of partitions (default: the broker's num.partitions)")
	f.Int16VarP(&o.replicas, "replicas", "r", -1, "replication factor (default: the broker's default.replication.factor)")
	f.StringArrayVarP(&o.settings, "config", "c", nil, "topic setting, as key=value; may be repeated")
	f.BoolVar(&o.dryRun, "dry-run", false, "validate the request without creating topics")
	f.BoolVar(&o.ifMissing, "if-not-exists", false, "succeed if the topic already exists")
	_ = cmd.RegisterFlagCompletionFunc("config", completeTopicKeys)
	return cmd
}

// topicConfig parses the values of --config.
func topicConfig(args []string) (map[string]string, error) {
	pairs, err := keyValues("--config", args)
	if err != nil {
		return nil, err
	}
	values := make(map[string]string)
	for _, p := range pairs {
		if values[p[0]], err = settings.Topic("").Parse(p[0], p[1]); err != nil {
			return nil, err
		}
	}
	return values, nil
}

func (e *env) topicCreate(o topicCreate, names []string) (err error) {
	spec := topics.Spec{Partitions: o.partitions, Replicas: o.replicas}
	if spec.Config, err = topicConfig(o.settings); err != nil {
		return err
	}
	return e.admin(func(ctx context.Context, c *client) error {
		var made []topics.Topic
		var errs []error
		for _, r := range topics.CreateAll(ctx, c.service(), spec, names, o.dryRun) {
			switch {
			case r.Err == nil:
				e.saidCreated(r, o.dryRun)
				made = append(made, r.Topic)
			case errors.Is(r.Err, kerr.TopicAlreadyExists) && o.ifMissing:
				e.say("topic %s already exists", r.Name)
			case errors.Is(r.Err, kerr.TopicAlreadyExists) && isUnlisted(ctx, c, r.Name): // The broker says why, as for a restore.
				errs = append(errs, r.Err)
			case errors.Is(r.Err, kerr.TopicAlreadyExists):
				errs = append(errs, failf(exitConflict, "topic %q already exists; pass --if-not-exists, or inspect "+
					"it with: sluice topic describe %s", r.Name, shellArg(r.Name)))
			default:
				errs = append(errs, r.Err)
			}
		}
		if len(made) > 0 {
			e.warnOfFilter(spec.Config[config.ViewSource], spec.Config[config.ViewFilter])
			e.warnOfSettings(c, settings.Topic(made[0].Name), settings.Setters(spec.Config))
		}
		return errors.Join(append(errs, show(e, o.form, topicListing(), made))...)
	})
}

// isUnlisted reports whether the metadata lacks a topic.
func isUnlisted(ctx context.Context, c *client, name string) bool {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	found, err := c.service().Admin.ListTopicsWithInternal(ctx, name)
	return err == nil && errors.Is(found[name].Err, kerr.UnknownTopicOrPartition)
}

func (e *env) saidCreated(r topics.Created, dryRun bool) {
	verb := "created"
	if dryRun {
		verb = "would create"
	}
	if r.Partitions < 0 { // a dry run without DescribeConfigs
		e.say("%s topic %s", verb, r.Name)
		return
	}
	e.say("%s topic %s: %s, %s", verb, r.Name, count(int64(r.Partitions), "partition"), count(int64(r.Replicas), "replica"))
	if _, ours := r.Response.Configs[durabilityKey]; ours && r.Replicas == 2 {
		e.say(twoReplicas)
	}
}

// durabilityKey is a setting that all topics have here, and none of Kafka's.
const durabilityKey = "sluice.durability"

// twoReplicas states when replication factor 2 tolerates a failure.
const twoReplicas = "note: replication factor 2 tolerates a broker failure only with three or more brokers, " +
	"min.insync.replicas=1 and sluice.two.replica.failover; \"sluice cluster health\" warns if it does not"
