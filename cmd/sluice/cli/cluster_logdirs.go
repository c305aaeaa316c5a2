package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
)

func (e *env) clusterLogDirsCommand() *cobra.Command {
	var form, by string
	cmd := &cobra.Command{
		Use:     "log-dirs [TOPIC...]",
		Aliases: []string{"logdirs"},
		Short:   "Show disk usage by broker, topic or replica",
		Long: `The size of a topic includes all its replicas on active brokers. Topics and replicas are sorted by size.
A sluice.wal.dir is described in a message below the table, and in the field "wal" of JSON.`,
		Example: `  sluice cluster log-dirs
  sluice cluster log-dirs --by topic
  sluice cluster log-dirs orders --by replica -o json`,
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if by != "broker" && by != "topic" && by != "replica" {
				return usagef("invalid --by %q: must be broker, topic or replica", by)
			}
			return e.admin(func(ctx context.Context, c *client) error {
				var failed error
				if len(args) > 1 {
					details := func(ctx context.Context, some []string) ([]kadm.TopicDetail, error) {
						return topicDetails(ctx, c, some)
					}
					if _, args, failed = forNames(e, args, details); len(args) == 0 {
						return failed
					}
				}
				switch dirs, err := logdirs.List(ctx, c.service(), args...); {
				case len(dirs) == 0:
					return errors.Join(err, failed)
				case by == "broker":
					logdirs.AddWAL(ctx, c.service(), dirs)
					return errors.Join(cmp.Or(e.showLogDirs(form, dirs), err), failed)
				default:
					return errors.Join(cmp.Or(e.showUsage(form, dirs, by == "replica"), err), failed)
				}
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().StringVar(&by, "by", "broker", "one row per broker, topic or replica")
	return cmd
}

// showLogDirs describes the separate write-ahead logs in messages, because scripts expect one row for each broker.
func (e *env) showLogDirs(form string, dirs []logdirs.Dir) error {
	if err := show(e, form, logDirListing(), dirs); err != nil || !isTable(form) {
		return err
	}

	for _, d := range dirs {
		if w := d.WAL; w != nil {
			e.say("broker %d has its write-ahead log in %s: size %s, free %s, capacity %s",
				d.Broker, w.Path, spaceText(w.SizeBytes), spaceText(w.FreeBytes), spaceText(w.TotalBytes))
		}
	}
	return nil
}

// spaceText formats a size, which is negative if it is unknown.
func spaceText(n int64) string {
	if n < 0 {
		return "-"
	}
	return bytesText(n)
}

func logDirListing() listing[logdirs.Dir] {
	return listing[logdirs.Dir]{
		name: func(d logdirs.Dir) string { return d.Path },
		columns: []column[logdirs.Dir]{
			{head: "BROKER", cell: func(d logdirs.Dir) string { return fmt.Sprint(d.Broker) }},
			{head: "REPLICAS", cell: func(d logdirs.Dir) string { return fmt.Sprint(len(d.Replicas)) }},
			{head: "SIZE", cell: func(d logdirs.Dir) string { return spaceText(d.SizeBytes) }},
			{head: "FREE", cell: func(d logdirs.Dir) string { return spaceText(d.FreeBytes) }},
			{head: "CAPACITY", cell: func(d logdirs.Dir) string { return spaceText(d.TotalBytes) }},
			{head: "DIRECTORY", cell: func(d logdirs.Dir) string { return d.Path }},
		},
	}
}

// usageRow is the size of a topic, or of one replica.
type usageRow struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition,omitempty"`
	Broker    *int32 `json:"broker,omitempty"`
	SizeBytes int64  `json:"size_bytes"`
}

func (e *env) showUsage(form string, dirs []logdirs.Dir, replicas bool) error {
	var rows []usageRow
	totals := make(map[string]int64)
	for _, d := range dirs {
		for _, r := range d.Replicas {
			if replicas {
				rows = append(rows, usageRow{r.Topic, &r.Partition, &d.Broker, r.SizeBytes})
			} else {
				totals[r.Topic] += r.SizeBytes
			}
		}
	}
	for topic, size := range totals {
		rows = append(rows, usageRow{Topic: topic, SizeBytes: size})
	}
	slices.SortStableFunc(rows, func(a, b usageRow) int {
		return cmp.Or(cmp.Compare(b.SizeBytes, a.SizeBytes), cmp.Compare(a.Topic, b.Topic))
	})
	name := func(r usageRow) string { return r.Topic }
	columns := []column[usageRow]{{head: "TOPIC", cell: name}, {head: "SIZE", cell: func(r usageRow) string { return bytesText(r.SizeBytes) }}}
	if replicas {
		columns = slices.Insert(columns, 1,
			column[usageRow]{head: "PARTITION", cell: func(r usageRow) string { return fmt.Sprint(*r.Partition) }},
			column[usageRow]{head: "BROKER", cell: func(r usageRow) string { return fmt.Sprint(*r.Broker) }})
	}
	return show(e, form, listing[usageRow]{name: name, columns: columns}, rows)
}
