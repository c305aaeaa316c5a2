package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/redrive"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func progressGroup(topic string) string { return finished.GroupPrefix + topic }

// LetterTopic returns the dead-letter topic that a name stands for: the topic itself, or that of a queue or share group.
func LetterTopic(ctx context.Context, c *ops.Client, name string) (string, error) {
	if name == "" || strings.HasPrefix(name, defaultPrefix) {
		return name, nil
	}
	enabled, err := settings.Values(ctx, c, []settings.Resource{settings.Topic(name)}, enableKey)
	if err != nil || enabled[name] == "true" {
		return name, err
	}
	ofGroup, err := settings.Values(ctx, c, []settings.Resource{settings.Group(name)}, config.DeadLetterTopicKey)
	if err != nil || ofGroup[name] != "" {
		return ofGroup[name], err
	}
	if _, err := c.Topics(ctx, name); err != nil {
		return "", err
	}
	prefix, err := lettersName(ctx, c, "")
	if err != nil || strings.HasPrefix(name, prefix) {
		return name, err
	}
	if enabled[name] == "" {
		return "", ops.Errorf(ops.Denied, "cannot tell whether %s is a queue or a dead-letter topic without the permission "+
			"DescribeConfigs on it; the dead letters of a queue with that name are in %s", name, prefix+name)
	}
	return "", ops.Errorf(ops.Conflict, "%s is neither a dead-letter topic (%s=true) nor a queue whose group settings "+
		"you may describe", name, enableKey)
}

func withDefaults(o redrive.Options) redrive.Options {
	o.Group, o.Timeout = cmp.Or(o.Group, progressGroup(o.Topic)), cmp.Or(o.Timeout, 10*time.Second)
	return o
}

// Choice is a user's selection of dead letters. The zero value selects all.
type Choice struct {
	Partition *int32
	// Offsets is a list such as 3,7,10:20. The end of a range is exclusive.
	Offsets string
	Filter  string
}

// Selection validates a choice.
func (ch Choice) Selection(ctx context.Context, c *ops.Client, topic string) (s redrive.Selection, err error) {
	ranges, err := parseOffsets(ch.Offsets)
	if err != nil {
		return s, err
	}
	if ch.Filter != "" {
		filter, err := records.NewFilter(ch.Filter)
		if err != nil {
			return s, err
		}
		if inKey, inValue := filter.SchemaFields(); inKey || inValue { // an unknown schema would silently exclude a dead letter
			return s, ops.Errorf(ops.Invalid, "dead letters cannot be chosen with field() or key_field(); choose them by offset")
		}
		s.Match = filter.Match
	}
	if ch.Partition == nil && len(ranges) > 0 {
		found, err := c.Topics(ctx, topic)
		if err != nil {
			return s, err
		}
		if n := len(found[0].Partitions); n > 1 {
			return s, ops.Errorf(ops.Invalid, "topic %s has %d partitions; specify the partition of the offsets", topic, n)
		}
		ch.Partition = new(int32)
	}
	if ch.Partition != nil {
		s.Offsets = map[int32]finished.Ranges{*ch.Partition: ranges}
	}
	return s, nil
}

func parseOffsets(list string) (finished.Ranges, error) {
	if list == "" {
		return nil, nil
	}
	var all []finished.Range
	for item := range strings.SplitSeq(list, ",") {
		first, end, isRange := strings.Cut(strings.TrimSpace(item), ":")
		from, err := strconv.ParseUint(first, 10, 63)
		to := from + 1
		if isRange && err == nil {
			to, err = strconv.ParseUint(end, 10, 63)
		}
		if err != nil || to <= from || to > math.MaxInt64 {
			return nil, ops.Errorf(ops.Invalid, "invalid offset %.40q: expected a number, or a range such as 10:20 whose end is exclusive", item)
		}
		all = append(all, finished.Range{From: int64(from), To: int64(to)})
	}
	return finished.RangesOf(all...), nil
}

// Progress returns the state of each partition of a dead-letter topic.
func Progress(ctx context.Context, c *ops.Client, topic string) ([]redrive.Progress, error) {
	if _, err := c.Topics(ctx, topic); err != nil {
		return nil, err
	}
	return redrive.ReadProgress(ctx, c.Retrying(), topic, progressGroup(topic))
}

// Pending returns the number of dead letters that were neither redriven nor discarded.
func Pending(progress []redrive.Progress) (n int64) {
	for _, p := range progress {
		n += p.Pending().Count()
	}
	return n
}

// countPending returns nil if the number is unknown.
func countPending(ctx context.Context, c *ops.Client, topic string) *int64 {
	if topic == "" {
		return nil
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	progress, err := Progress(ctx, c, topic)
	if err != nil {
		return nil
	}
	return new(Pending(progress))
}

// Letters passes the selected pending dead letters from a position on to visit, until it returns false.
func Letters(ctx context.Context, c *ops.Client, o redrive.Options, partition int32, offset int64, visit func(redrive.Letter) bool) error {
	o = withDefaults(o)
	check, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if _, err := c.Topics(check, o.Topic); err != nil {
		return err
	}
	err := redrive.List(ctx, c.Retrying(), o, partition, offset, visit)
	if errors.Is(err, redrive.ErrNoLetter) {
		return ops.Errorf(ops.NotFound, "%w", err)
	}
	return err
}

// Redrive sends dead letters back to their topics, or discards them. The result is valid after an error too.
func Redrive(ctx context.Context, c *ops.Client, o redrive.Options) (redrive.Result, error) {
	o = withDefaults(o)
	if err := checkRedrive(ctx, c, o); err != nil {
		return redrive.Result{}, err
	}
	writer, err := c.With(redrive.ClientOptions(o.Group)...)
	if err != nil {
		return redrive.Result{}, err
	}
	defer writer.Close()
	result, err := redrive.Run(ctx, writer.Retrying(), o)
	if rejected, ok := errors.AsType[*redrive.WriteError](err); ok && errors.Is(err, kerr.PolicyViolation) {
		if mirrored := requireUnmirrored(ctx, c, o, rejected.Topic); mirrored != nil {
			return result, mirrored
		}
	}
	if o.DryRun {
		if mirrored := requireUnmirrored(ctx, c, o, slices.Sorted(maps.Keys(result.Records))...); mirrored != nil {
			return redrive.Result{}, mirrored
		}
	}
	switch {
	case errors.Is(err, redrive.ErrUnrecoverable), errors.Is(err, redrive.ErrNoDestination), errors.Is(err, redrive.ErrNoLetter):
		err = ops.Errorf(ops.NotFound, "%w", err)
	case errors.As(err, new(*redrive.UntrustedError)):
		err = ops.Errorf(ops.Conflict, "%w", err)
	case errors.Is(err, kerr.OffsetMetadataTooLarge):
		err = ops.Errorf(ops.Conflict, "the list of finished dead letters after the oldest pending one exceeds "+
			"offset.metadata.max.bytes; redrive or discard the oldest ones first, then repeat: %w", err)
	case err != nil:
		err = fmt.Errorf("redrive stopped, and can be repeated: %w", err)
	}
	return result, err
}

// requireUnmirrored has the kind and code of the broker's rejection, which names no reason.
func requireUnmirrored(ctx context.Context, c *ops.Client, o redrive.Options, destinations ...string) error {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	for _, topic := range destinations {
		if mirror := c.MirrorOf(ctx, topic); mirror != "" {
			return ops.Codef(ops.Denied, kerr.PolicyViolation,
				"topic %s is read-only until mirror %s is promoted; redrive its dead letters on the source, or after the promotion", topic, mirror)
		}
	}
	return nil
}

func checkRedrive(ctx context.Context, c *ops.Client, o redrive.Options) error {
	if o.Limit < 0 || o.To == o.Topic {
		return ops.Errorf(ops.Invalid, "the limit must not be negative, and the target must differ from the dead-letter topic")
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if _, err := c.Topics(ctx, slices.Compact([]string{o.Topic, cmp.Or(o.To, o.Topic)})...); err != nil {
		return err
	}
	if o.Match != nil || o.Offsets != nil { // Earlier releases would send the chosen dead letters again.
		if err := c.Groups().RequireLevel(ctx, feature.Level6, "Choosing dead letters"); err != nil {
			return err
		}
	}
	g, err := groups.Lookup(ctx, c, o.Group, false)
	if err != nil {
		return err
	}
	if g.Type == groupadmin.Share {
		return ops.Errorf(ops.Conflict, "share group %q cannot store the progress%s", o.Group,
			c.Style.Advice(ops.ShareProgressGroup, o.Group))
	}
	return groups.RequireEmpty(ctx, c, g, "store the progress in")
}
