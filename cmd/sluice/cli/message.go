package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func (e *env) messageCommand() *cobra.Command {
	var form foundForm
	var uncommitted bool
	cmd := &cobra.Command{
		Use:   "message ID",
		Short: "Print one record by its id, or by topic, partition and offset",
		Long: `ID is TOPIC/PARTITION@OFFSET, or a permanent record id as printed by "sluice get -o name":
<topic id>-<partition>-<offset>. Exits with 3, and prints the reason on stderr, if the record does not exist.`,
		Example: `  sluice message orders/0@17
  sluice message GKOxvo1UQKOYMzJbQbSBWQ-0-17
  sluice message orders/0@17 -o json                    # include its disk location`,
		Args:              e.exactArgs(1, "a record id or TOPIC/PARTITION@OFFSET"),
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			q, err := placeOf(args[0])
			if err != nil {
				return err
			}
			q.Uncommitted = uncommitted
			return e.find(&form, q, false, func(a *ask.Answer) error {
				return failf(exitNotFound, "%s: %s", args[0], a.Partitions[0].Note)
			})
		},
	}
	cmd.Flags().BoolVar(&uncommitted, "read-uncommitted", false, "include records of open and aborted transactions")
	form.flags(cmd)
	return cmd
}

// placeOf reads the argument of message.
func placeOf(s string) (ask.Query, error) {
	if id, err := ask.ParseID(s); err == nil {
		return ask.Query{TopicID: id.Topic.String(), At: &ask.At{Partition: id.Partition, Offset: id.Offset}, Latest: true}, nil
	}
	place, offset, ok := strings.Cut(s, "@")
	slash := strings.LastIndexByte(place, '/')
	if ok && slash > 0 {
		p, err := strconv.ParseUint(place[slash+1:], 10, 31)
		o, err2 := strconv.ParseUint(offset, 10, 63)
		if err == nil && err2 == nil {
			return ask.Query{Topic: place[:slash], At: &ask.At{Partition: int32(p), Offset: kafkaproto.Offset(o)}, Latest: true}, nil
		}
	}
	return ask.Query{}, usagef("invalid record %q: expected a record id or TOPIC/PARTITION@OFFSET, such as orders/0@17", s)
}
