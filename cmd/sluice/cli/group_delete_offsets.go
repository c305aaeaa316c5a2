package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/retry"
)

func (e *env) groupDeleteOffsetsCommand() *cobra.Command {
	var yes, dryRun bool
	var topics []string
	cmd := &cobra.Command{
		Use:   "delete-offsets GROUP --topic TOPIC",
		Short: "Delete a group's committed offsets for the given topics",
		Example: `  sluice group delete-offsets billing --topic orders
  sluice group delete-offsets billing --topic orders:0,1 --yes
  sluice group delete-offsets billing --topic orders --dry-run`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(topics) == 0 {
				return usagef("--topic is required; to delete the group and all its offsets, run: sluice group delete %s", shellArg(args[0]))
			}
			return e.admin(func(ctx context.Context, c *client) error {
				g, found, err := groupPositions(ctx, c, args[0])
				if err != nil {
					return err
				}
				set, what, err := offsetLosses(g, found, topics)
				if err != nil {
					return err
				}
				if ok, err := e.confirm("delete", []string{what}, yes, dryRun); !ok {
					return err
				}
				return e.groupDeleteOffsets(c, g, set)
			})
		},
	}
	f := cmd.Flags()
	f.StringArrayVarP(&topics, "topic", "t", nil, "topic, or topic:0,1 for specific partitions; may be repeated")
	f.BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	_ = cmd.RegisterFlagCompletionFunc("topic", e.completeTopics)
	return cmd
}

// offsetLosses finds the offsets that are meant, and says what they are.
func offsetLosses(g groupadmin.Group, found groupadmin.Positions, args []string) (kadm.TopicsSet, string, error) {
	group := g.Name
	topics, only, err := seekTopics(args, found)
	if err != nil {
		return nil, "", err
	}
	if g.Type == groupadmin.Share && len(only) > 0 {
		return nil, "", usagef("the offsets of a share group can be deleted only for whole topics")
	}
	set, n := kadm.TopicsSet{}, 0
	for p := range found {
		if ps := only[p.Topic]; slices.Contains(topics, p.Topic) && (len(ps) == 0 || slices.Contains(ps, p.Number)) {
			set.Add(p.Topic, p.Number)
			n++
		}
	}
	if n == 0 {
		return nil, "", failf(exitNotFound, "group %q has no committed offsets for these partitions; "+
			"to list its offsets, run: sluice group offsets %s",
			group, shellArg(group))
	}
	return set, fmt.Sprintf("%s of group %s on %s", count(int64(n), "offset"), quoteText(group),
		count(int64(len(set)), "topic")), nil
}

func (e *env) groupDeleteOffsets(c *client, g groupadmin.Group, set kadm.TopicsSet) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	group := g.Name
	var res kadm.DeleteOffsetsResponses
	var err error
	if g.Type == groupadmin.Share {
		err = c.groups().DeleteShareOffsets(ctx, group, set.Topics())
	} else {
		res, err = retry.Value(ctx, func() (kadm.DeleteOffsetsResponses, error) { return c.adm.DeleteOffsets(ctx, group, set) })
	}
	if err != nil {
		return kafkaf("delete offsets of group "+quoteText(group), err, "")
	}
	var errs []error
	res.EachError(func(t string, p int32, err error) {
		if errors.Is(err, kerr.GroupSubscribedToTopic) {
			errs = append(errs, failf(exitConflict, "delete offsets of group %q: a member is subscribed to topic %s; "+
				"stop it first", group, t))
			return
		}
		errs = append(errs, kafkaf(fmt.Sprintf("delete the offset of %s/%d", t, p), err, ""))
	})
	if len(errs) == 0 {
		e.say("deleted offsets of group %s", group)
	}
	return errors.Join(errs...)
}
