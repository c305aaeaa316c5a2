package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// Selection maps topics to partitions. An empty list selects the whole topic, and an empty Selection every topic.
type Selection map[string][]int32

func (s Selection) has(p ops.Partition) bool {
	numbers, ok := s[p.Topic]
	return len(s) == 0 || ok && (len(numbers) == 0 || slices.Contains(numbers, p.Number))
}

// ParseSelection parses the values of --topic: NAME or NAME:0,1.
func ParseSelection(args []string) (Selection, error) {
	selected := Selection{}
	for _, a := range args {
		name, list, some := strings.Cut(a, ":")
		numbers := selected[name]
		if some {
			for p := range strings.SplitSeq(list, ",") {
				n, err := strconv.ParseInt(strings.TrimSpace(p), 10, 32)
				if err != nil || n < 0 {
					return nil, ops.Errorf(ops.Invalid, "--topic %q: invalid partition %q", a, p)
				}
				numbers = append(numbers, int32(n))
			}
		}
		selected[name] = numbers
	}
	return selected, nil
}

// Seek describes an offset reset. Exactly one of To, By, ToGroup and ToOffsets must be set.
type Seek struct {
	Group  string
	Topics Selection // by default, the topics that have offsets
	Share  bool      // create a missing group as a share group

	To        *offsets.Position
	By        *int64
	ToGroup   string
	ToOffsets groupadmin.Positions
}

// Move is the change of one committed offset.
type Move struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from_offset"` // -1: none
	To        int64  `json:"to_offset"`
	End       int64  `json:"end_offset"`
	// start is the log start offset.
	start int64
}

// ErrNoOffsets marks a reset of all topics of a group that has none.
var ErrNoOffsets = errors.New("no committed offsets")

// SeekPlan is a resolved offset reset.
type SeekPlan struct {
	Moves []Move
	// to is the requested position, if it was one.
	to    offsets.Position
	group groupadmin.Group
	// committed are the group's offsets, and source those of another group or a file.
	committed, source groupadmin.Positions
}

// PlanSeek resolves a reset. An offset outside a log becomes the log's start or end offset.
func PlanSeek(ctx context.Context, c *ops.Client, s Seek) (plan SeekPlan, err error) {
	targets := []bool{s.To != nil, s.By != nil, s.ToGroup != "", s.ToOffsets != nil}
	if len(slices.DeleteFunc(targets, func(set bool) bool { return !set })) != 1 {
		return plan, ops.Errorf(ops.Invalid, "specify exactly one target: an offset, a distance or another group")
	}
	if plan.group, err = Lookup(ctx, c, s.Group, s.Share); err != nil {
		return plan, err
	}
	if err := RequireEmpty(ctx, c, plan.group, "seek"); err != nil {
		return plan, err
	}
	committed, err := c.Groups().Positions(ctx, plan.group)
	if err != nil {
		return plan, err
	}
	if s.Share {
		if err := c.Groups().CheckShareSupport(ctx); err != nil {
			return plan, err
		}
		plan.group.Type = groupadmin.Share
	}
	if err := s.selectPartitions(ctx, c, committed); err != nil {
		return plan, err
	}
	plan.Moves, err = s.moves(ctx, c, committed)
	plan.committed = committed
	plan.source = s.ToOffsets
	if s.To != nil {
		plan.to = *s.To
	}
	return plan, err
}

// metadataOf returns the source's metadata if its offset is copied unchanged. Kafka Streams keeps its stream time and
// the last emitted window there. Redrive's metadata is omitted, because it would finish dead letters.
func (p SeekPlan) metadataOf(m Move) string {
	at := p.source[ops.Partition{Topic: m.Topic, Number: m.Partition}]
	if at.Offset != m.To || p.group.Type == groupadmin.Share || finished.IsProgress(p.group.Name, at.Metadata) {
		return ""
	}
	return at.Metadata
}

// MetadataWarnings names the partitions whose metadata the reset erases, and those whose metadata it does not copy.
func (p SeekPlan) MetadataWarnings() (warnings []string) {
	var erased, omitted []string
	for _, m := range p.Moves {
		partition := ops.Partition{Topic: m.Topic, Number: m.Partition}
		switch name := fmt.Sprintf("%s/%d", m.Topic, m.Partition); {
		case p.metadataOf(m) != "":
		case offsets.HoldsState(p.source[partition].Metadata):
			omitted = append(omitted, name)
		case offsets.HoldsState(p.committed[partition].Metadata):
			erased = append(erased, name)
		}
	}

	if len(erased) > 0 {
		warnings = append(warnings, "the reset erases the offset metadata of "+wording.SomeOf(erased)+", in which a consumer may keep state")
	}
	if len(omitted) > 0 {
		warnings = append(warnings, "the offset metadata of "+wording.SomeOf(omitted)+" is not copied, "+
			"because the offset is outside the log, or the metadata does not apply to this group")
	}
	return warnings
}

// selectPartitions replaces ToGroup by its offsets, and makes Topics explicit.
func (s *Seek) selectPartitions(ctx context.Context, c *ops.Client, committed groupadmin.Positions) error {
	if s.ToGroup != "" {
		_, source, err := positionsOf(ctx, c, s.ToGroup)
		if err != nil {
			return err
		}
		s.ToOffsets = groupadmin.Positions{} // not nil, even if the source has none
		maps.Copy(s.ToOffsets, source)
	}
	selected := Selection{}
	switch {
	case s.ToOffsets != nil:
		for p := range s.ToOffsets {
			if s.Topics.has(p) {
				selected[p.Topic] = append(selected[p.Topic], p.Number)
			}
		}
		if len(selected) < max(len(s.Topics), 1) {
			return ops.Errorf(ops.NotFound, "the source does not have offsets for every selected topic")
		}
	case len(s.Topics) > 0:
		return nil
	case len(committed) == 0:
		return ops.Errorf(ops.NotFound, "group %q has %w%s", s.Group, ErrNoOffsets, c.Style.Advice(ops.NoOffsets, s.Group))
	default:
		for p := range committed {
			selected[p.Topic] = nil
		}
	}
	s.Topics = selected
	return nil
}

func (s *Seek) moves(ctx context.Context, c *ops.Client, committed groupadmin.Positions) (moves []Move, err error) {
	q := offsets.Query{Topics: slices.Sorted(maps.Keys(s.Topics)), Only: s.Topics.has}
	if s.To != nil {
		q.Range.From = *s.To
	}
	spans, err := offsets.Resolve(ctx, c, q)
	if err != nil {
		return nil, err
	}
	for _, topic := range q.Topics {
		for _, n := range s.Topics[topic] {
			if _, ok := spans[ops.Partition{Topic: topic, Number: n}]; !ok {
				return nil, offsets.MissingPartition(topic, n)
			}
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(spans), groupadmin.ComparePartitions) {
		span := spans[p]
		m := Move{Topic: p.Topic, Partition: p.Number, From: -1, To: span.From, End: span.End, start: span.Start}
		if at, ok := committed[p]; ok {
			m.From = at.Offset
		}
		if s.By != nil {
			m.To = span.Clamp(max(m.From, span.Start), *s.By)
		} else if s.ToOffsets != nil {
			m.To = span.Clamp(0, s.ToOffsets[p].Offset)
		}
		if err := ProtectProgress("advance", s.Group, p.Topic); err != nil && m.To > max(m.From, span.Start) {
			return nil, err
		}
		moves = append(moves, m)
	}
	return moves, rejectTimestamp(q.Range.From, moves)
}

// rejectTimestamp catches a Unix time that was given as an offset, which would skip all unread records.
func rejectTimestamp(to offsets.Position, moves []Move) error {
	plausible := func(seconds int64) bool { return seconds >= 1.2e9 && seconds <= 2.1e9 } // 2008 to 2036
	if to.Whence != offsets.Exactly || !plausible(to.N) && !plausible(to.N/1000) ||
		slices.ContainsFunc(moves, func(m Move) bool { return m.End >= to.N }) {
		return nil
	}
	return ops.Errorf(ops.Invalid, "offset %d is after the end of every partition and looks like a timestamp; "+
		"use @%[1]d for a time, or end", to.N)
}

// Apply commits the planned offsets. The coordinator rejects them if a member has joined since.
func (p SeekPlan) Apply(ctx context.Context, c *ops.Client) error {
	moved := kadm.Offsets{}
	for _, m := range p.Moves {
		moved.Add(kadm.Offset{Topic: m.Topic, Partition: m.Partition, At: m.To, LeaderEpoch: -1, Metadata: p.metadataOf(m)})
	}
	if err := c.Groups().Reset(ctx, p.group, moved); err != nil {
		return fmt.Errorf("reset the offsets: %w", err)
	}
	return nil
}
