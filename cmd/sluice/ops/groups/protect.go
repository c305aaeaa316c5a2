package groups

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
)

// The refusals for which a front end can offer a remedy.
var (
	// ErrSilentMembers marks a group with members that have stopped their heartbeats.
	ErrSilentMembers = errors.New("the group has silent members")
	// ErrQueue marks the deletion of the positions that tell a queue's finished jobs from its unfinished ones.
	ErrQueue = errors.New("the group belongs to a queue")
)

// refusal adds one of those marks to an error, and keeps its text and kind.
type refusal struct {
	error
	mark error
}

func (r refusal) Unwrap() error { return r.error }

func (r refusal) Is(target error) bool { return target == r.mark }

// IsQueue reports whether the group is a share group for which the topic of the same name keeps its records.
func (g *Detail) IsQueue() bool { return g.Type == string(groupadmin.Share) && g.listedBy[g.Name] }

// protectPositions rejects the deletion of positions that are part of a queue with jobs, or of the progress of redrive.
// It accepts a mirrored queue, because the mirror then copies the source's positions again.
func protectPositions(ctx context.Context, c *ops.Client, verb string, g groupadmin.Group, deleted groupadmin.Positions) error {
	if err := ProtectProgress(verb, g.Name, deleted.Topics()...); err != nil {
		return err
	}
	if g.Type != groupadmin.Share || !slices.Contains(deleted.Topics(), g.Name) {
		return nil
	}

	jobs, err := jobsOfQueue(ctx, c, g.Name, deleted)
	switch {
	case ops.KindOf(err) == ops.NotFound:
		return nil
	case err != nil:
		return ops.Errorf(ops.KindOf(err), "cannot %s group %q without checking whether it belongs to a queue: %w", verb, g.Name, err)
	case len(jobs) == 0 || c.MirrorOf(ctx, g.Name) != "":
		return nil
	}
	return refusal{ops.Errorf(ops.Conflict, "cannot %s group %q: queue %[2]s has %s; delete or replay the queue instead%s",
		verb, g.Name, strings.Join(jobs, ", and "), c.Style.Advice(ops.GroupOfQueue, g.Name)), ErrQueue}
}

// jobsOfQueue describes the jobs that a queue holds. It returns nothing unless IsQueue would be true.
func jobsOfQueue(ctx context.Context, c *ops.Client, name string, positions groupadmin.Positions) ([]string, error) {
	listed, err := settingOf(ctx, c, settings.Topic(name), ackedGroupsKey)
	if err != nil || !slices.Contains(strings.Split(listed, ","), name) {
		return nil, err
	}
	logs, err := offsets.Resolve(ctx, c, offsets.Query{Topics: []string{name}})
	if err != nil {
		return nil, err
	}

	var finished, unfinished int64
	for p, log := range logs {
		left := log.End - log.Clamp(0, positions[p].Offset)
		if at, known := positions[p]; known && at.Lag >= 0 {
			left = min(left, at.Lag)
		}
		unfinished += left
		finished += log.End - log.Start - left
	}

	var jobs []string
	if unfinished > 0 {
		jobs = append(jobs, wording.UpTo(unfinished, "unfinished record"))
	}
	if finished > 0 {
		jobs = append(jobs, wording.UpTo(finished, "finished job")+" that would run again")
	}
	return jobs, nil
}

// settingOf differs from settings.Values in that a denial is an error.
func settingOf(ctx context.Context, c *ops.Client, r settings.Resource, key string) (string, error) {
	all, err := settings.Describe(ctx, c, r)
	for _, s := range all {
		if s.Name == key && s.Value != nil {
			return *s.Value, nil
		}
	}
	return "", err
}
