package acked

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxInterval is the time between rounds unless log.retention.check.interval.ms is shorter.
const maxInterval = 5 * time.Second

// Feature is acked retention.
var Feature = host.Feature{Name: "acked retention", Metrics: []host.Family{lostMetric}, Start: start}

// Retention deletes finished records from the partitions that this broker leads. It runs one round at a
// time, and none while no topic has acked retention.
type Retention struct {
	host.Quiet
	env      *host.Env
	log      *slog.Logger
	rolls    map[kafkaproto.PartitionID]lastRoll  // used only by the loop
	marks    map[kafkaproto.PartitionID]startMark // likewise
	unproven unproven                             // likewise
	logged   loggedTrims                          // likewise
	delays   *delays                              // likewise, except for rewind
	lost     atomic.Pointer[map[string]int64]     // by topic
	blocked  atomic.Pointer[[]blockage]           // in the last round
	types    groupTypes
}

func start(env *host.Env) host.Part {
	r := &Retention{env: env, log: env.Logger.With("component", "retention"), unproven: make(unproven)}
	r.delays = loadDelays(env, r.log)
	r.lost.Store(new(map[string]int64))
	r.blocked.Store(new([]blockage))
	methodOffsets.Handle(env.Peers, r.serveOffsets)
	methodResume.Handle(env.Peers, r.serveResume)
	methodLowDisk.Handle(env.Peers, r.serveLowDisk)
	wake := env.Tasks.Loop(r.round)
	env.Controller.Subscribe(func(old, img *meta.Image) {
		for _, c := range meta.TopicChanges(old, img) {
			if len(r.groupsOf(c.Old))+len(r.groupsOf(c.New)) > 0 {
				wake(r.interval())
				return
			}
		}
	})
	return r
}

func (r *Retention) interval() time.Duration {
	return min(r.env.Config.Broker().RetentionInterval, maxInterval)
}

func (r *Retention) groupsOf(t *meta.Topic) []string {
	if t == nil {
		return nil
	}
	return t.Settings(r.env.Config).AckedGroups
}

// round reads the positions and deletes what they allow. The next round repeats whatever fails.
func (r *Retention) round(ctx context.Context) time.Duration {
	current, active := r.begin()
	current.lowDisks = r.findLowDisks(ctx, current)
	for _, p := range current.copies {
		if t := r.env.Controller.Image().TopicByID(p.ID().Topic); len(current.lowReplicas(t, p)) > 0 {
			current.add(p, r.groupsOf(t))
		}
	}
	current.readAll(ctx, r.read)
	r.warnOfConsumerGroups(current)
	if ctx.Err() == nil && len(r.deletions(current)) > 0 {
		if err := task.AwaitErr(ctx, r.env.Controller.Refresh); err != nil {
			r.log.Debug("failed to refresh the metadata; acked retention skips a round", "error", err)
		} else {
			r.trim(r.deletions(current)) // planned again with the new metadata (K3)
		}
	}
	r.delays.save()
	switch {
	case !active:
		return task.Idle
	case len(current.lowDisks) > 0:
		return min(r.interval(), lowDiskInterval)
	}
	return r.interval()
}

// begin rolls the local replicas that are due and lists the led ones that have records. It reports whether any topic has
// acked retention.
func (r *Retention) begin() (current *round, active bool) {
	r.countLosses()
	maps.DeleteFunc(r.unproven, func(k unprovenKey, _ kafkaproto.Offset) bool { return r.marks[k.partition].epoch != k.epoch })
	current, rolls := newRound(), make(map[kafkaproto.PartitionID]lastRoll, len(r.rolls))
	listed := make(map[string]bool)
	for t := range r.env.Controller.Image().Topics() {
		groups := r.groupsOf(t)
		if len(groups) == 0 {
			continue
		}
		active = true
		for _, group := range groups {
			listed[group] = true
		}
		for n := range t.Partitions {
			p := r.env.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)})
			if p == nil || p.Offline() != nil {
				continue
			}
			rolls[p.ID()] = r.roll(p)
			switch {
			case !p.Serving() || p.LogStart() >= p.LastStable():
			case !p.Log().Config().Mirrored:
				current.add(p, groups)
			case t.Settings(r.env.Config).AckedDelay > 0: // K10
				current.copies = append(current.copies, p)
			}
		}
	}
	r.rolls = rolls
	r.types.keep(listed)
	return current, active
}

func (r *Retention) roll(p *engine.Partition) lastRoll {
	now, end := r.env.Clock.Steady(), p.LogEnd()
	last, seen := r.rolls[p.ID()]
	if !seen {
		last.at = now
	}
	if !last.due(now, p.LogStart(), end, p.Size()) {
		return last
	}
	if p.Size() < tinyBytes && r.env.Engine.Full() {
		return last
	}

	err := p.Log().RollToShrink()
	if vfs.IsNoSpace(err) { // The store reports a full disk, and the next round tries again.
		return last
	}
	r.env.Jobs.Report(jobs.Job{Name: "segment_rolling", Partition: p.TP(), Item: "acked"}, err)
	if err != nil {
		r.log.Warn("failed to roll a segment; its deleted records stay on disk until a retry succeeds",
			"partition", p.TP().String(), "error", err)
		return last
	}
	return lastRoll{at: now, end: end}
}

type deletion struct {
	partition *engine.Partition
	before    kafkaproto.Offset
}

// deletions plans every partition of a round and publishes the blocking groups.
func (r *Retention) deletions(current *round) []deletion {
	var due []deletion
	var blocked []blockage
	r.delays.applyRewinds()
	img, letters := r.env.Controller.Image(), make(map[string]bool)
	for group := range img.ConfiguredGroups() {
		letters[img.GroupConfig(group)[config.DeadLetterTopicKey]] = true
	}
	for _, p := range current.partitions {
		t := img.TopicByID(p.ID().Topic)
		if t == nil || !p.Serving() || p.LogStart() >= p.LastStable() {
			continue
		}
		if r.env.Authorizer.TopicStop(img, t) != nil { // K4
			blocked = append(blocked, blockage{blocker{reason: reasonAuthor}, p.TP()})
			continue
		}
		log := logBounds{start: p.LogStart(), lastStable: p.LastStable(), highWatermark: p.HighWatermark()}
		log.cut = func(group string, at position) kafkaproto.Offset { return r.unproven.cut(p, group, at) }
		target, blockers := plan(p.ID(), log, r.groupsOf(t), current.readings)
		if current.knows(r.groupsOf(t)) {
			target = r.afterDelay(current, t, p, target)
		}
		if l := p.Log(); letters[t.Name] && l.Config().Tiering.Enabled && !l.Config().Tiering.CopyDisabled && !l.LowDisk() { // K6
			target = min(target, l.Remote().End)
		}
		if target > log.start && !t.Settings(r.env.Config).CleanupSuspended && p.Log().Gate().Allows(ruleFor(p)) {
			due = append(due, deletion{p, target})
		}
		for _, b := range blockers {
			if !p.Log().Config().Mirrored { // the source reports its own
				blocked = append(blocked, blockage{b, p.TP()})
			}
		}
	}
	r.publish(blocked)
	return due
}

// afterDelay notes that the records before an offset are finished, and returns the offset before which they may be deleted (K7).
func (r *Retention) afterDelay(current *round, t *meta.Topic, p *engine.Partition, finished kafkaproto.Offset) kafkaproto.Offset {
	delay := t.Settings(r.env.Config).AckedDelay
	if delay == 0 {
		return finished
	}
	if mark, seen := r.marks[p.ID()]; seen {
		mark.finished = finished
		r.marks[p.ID()] = mark
	}
	due := r.delays.observe(p, finished, delay)
	if low := current.lowReplicas(t, p); len(low) > 0 && due < finished && finished > p.LogStart() {
		r.delays.warnOfLowDisk(t.Name, low[0])
		return finished
	}
	return due
}

func ruleFor(p *engine.Partition) gate.Reason {
	if p.Log().Config().Mirrored {
		return p.Log().Gate().MirroredRule("retention.policy", p.TP().Topic)
	}
	return gate.Rule("retention.policy")
}

// trim moves the log starts.
func (r *Retention) trim(due []deletion) {
	for _, d := range due {
		if mark, seen := r.marks[d.partition.ID()]; seen {
			mark.start = max(mark.start, d.before)
			r.marks[d.partition.ID()] = mark
		}
		err := d.partition.Trim(d.before, ruleFor(d.partition).Because(r.settingToLog(d.partition)))
		r.env.Jobs.Report(jobs.Job{Name: "acked_retention", Partition: d.partition.TP()}, err)
		if err != nil {
			r.log.Warn("failed to delete acknowledged records; retrying", "partition", d.partition.TP().String(), "error", err)
		}
	}
}
