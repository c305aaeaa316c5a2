package acked

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/authz"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// maxInterval is the time between rounds unless log.retention.check.interval.ms is shorter.
	maxInterval = 5 * time.Second
	// maxNamed is the number of blocking groups that Note names.
	maxNamed = 5
)

// Options are the surroundings of a Retention. All but Authorizer are required.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Config *config.Resolver
	Engine *engine.Engine
	Image  func() *meta.Image
	// Refresh calls done once Image contains everything that was committed before the call.
	Refresh    func(done func(error))
	Read       ReadFunc
	Authorizer *authz.Authorizer
}

// Retention deletes finished records from the partitions that this broker leads. It runs one round at a
// time, and none while no topic has acked retention.
type Retention struct {
	o        Options
	rolls    map[kafkaproto.PartitionID]lastRoll  // used only by the current step
	marks    map[kafkaproto.PartitionID]startMark // likewise
	unproven unproven                             // likewise
	lost     losses
	note     atomic.Pointer[string]
	steps    sync.WaitGroup

	mu     sync.Mutex
	topics int         // with acked retention
	timer  clock.Timer // of the most recent step; nil while idle
	closed bool
}

// New returns an idle Retention. Subscribe ImageChanged to the metadata to start it.
func New(o Options) *Retention { return &Retention{o: o, unproven: make(unproven)} }

// ImageChanged starts the rounds when the first topic gets acked retention.
func (r *Retention) ImageChanged(old, img *meta.Image) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range meta.TopicChanges(old, img) {
		if len(r.groupsOf(c.Old)) > 0 {
			r.topics--
		}
		if len(r.groupsOf(c.New)) > 0 {
			r.topics++
		}
	}
	if r.timer == nil {
		r.scheduleRoundLocked()
	}
}

// Note names the groups that blocked deletion in the last round, or returns "".
func (r *Retention) Note() string {
	if note := r.note.Load(); note != nil {
		return *note
	}
	return ""
}

// Close stops the rounds and waits for a running step.
func (r *Retention) Close() {
	r.mu.Lock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	r.steps.Wait()
}

func (r *Retention) groupsOf(t *meta.Topic) []string {
	if t == nil {
		return nil
	}
	return t.Settings(r.o.Config).AckedGroups
}

func (r *Retention) scheduleRoundLocked() {
	if r.topics == 0 {
		r.timer, r.marks = nil, nil
		r.note.Store(nil)
		return
	}
	r.scheduleLocked(min(r.o.Config.Broker().RetentionInterval, maxInterval), r.begin)
}

// scheduleLocked runs a step on a timer, where it may wait for the disk. Callbacks of coordinators may not.
func (r *Retention) scheduleLocked(delay time.Duration, step func()) {
	if r.closed {
		return
	}
	r.timer = r.o.Clock.AfterFunc(delay, func() {
		r.mu.Lock()
		if r.closed {
			r.mu.Unlock()
			return
		}
		r.steps.Add(1)
		r.mu.Unlock()
		defer r.steps.Done()
		step()
	})
}

func (r *Retention) continueWith(step func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.scheduleLocked(0, step)
}

// begin rolls the local replicas that are due and reads the positions for the led ones that have records.
func (r *Retention) begin() {
	r.countLosses()
	maps.DeleteFunc(r.unproven, func(k unprovenKey, _ kafkaproto.Offset) bool { return r.marks[k.partition].epoch != k.epoch })
	current, rolls := newRound(), make(map[kafkaproto.PartitionID]lastRoll, len(r.rolls))
	for t := range r.o.Image().Topics() {
		groups := r.groupsOf(t)
		if len(groups) == 0 {
			continue
		}
		for n := range t.Partitions {
			p := r.o.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)})
			if p == nil || p.Offline() != nil {
				continue
			}
			rolls[p.ID()] = r.roll(p)
			if leads(p) && p.LogStart() < p.LastStable() && !p.Log().Config().Mirrored { // a copy follows its source's log start
				current.add(p, groups)
			}
		}
	}
	r.rolls = rolls
	current.readAll(r.o.Read, func() { r.continueWith(func() { r.confirm(current) }) })
}

func leads(p *engine.Partition) bool {
	lead := p.Leadership()
	return lead.Leading && lead.Ready && p.Offline() == nil
}

func (r *Retention) roll(p *engine.Partition) lastRoll {
	now, end := r.o.Clock.Steady(), p.LogEnd()
	last, seen := r.rolls[p.ID()]
	if !seen {
		last.at = now
	}
	if !last.due(now, p.LogStart(), end, p.Size()) {
		return last
	}
	if err := p.Roll(); err != nil {
		r.o.Logger.Warn("failed to roll a segment; its deleted records stay on disk until the next roll",
			"partition", p.TP().String(), "error", err)
	}
	return lastRoll{at: now, end: end}
}

// confirm refreshes the metadata if there is anything to delete, and then plans again with it (K3).
func (r *Retention) confirm(current *round) {
	if len(r.deletions(current)) == 0 {
		r.finish(nil)
		return
	}
	r.o.Refresh(func(err error) {
		r.continueWith(func() {
			if err != nil {
				r.o.Logger.Debug("failed to refresh the metadata; acked retention skips a round", "error", err)
				r.finish(nil)
				return
			}
			r.finish(r.deletions(current))
		})
	})
}

type deletion struct {
	partition *engine.Partition
	before    kafkaproto.Offset
}

// deletions plans every partition of a round and publishes the blocking groups.
func (r *Retention) deletions(current *round) []deletion {
	var due []deletion
	var blocked []string
	note := func(format string, args ...any) {
		if len(blocked) > maxNamed {
			return
		}
		if text := fmt.Sprintf(format, args...); !slices.Contains(blocked, text) {
			blocked = append(blocked, text)
		}
	}
	img, letters := r.o.Image(), make(map[string]bool)
	for group := range img.ConfiguredGroups() {
		letters[img.GroupConfig(group)[config.DeadLetterTopicKey]] = true
	}
	for _, p := range current.partitions {
		if !leads(p) {
			continue
		}
		t := img.TopicByID(p.ID().Topic)
		if r.o.Authorizer.TopicStop(img, t) != nil { // K4. The note is public, so it does not name the author.
			note("the author of the acked retention of topic %s may not delete from it (%s)", t.Name, authz.Remedy)
			continue
		}
		log := logBounds{start: p.LogStart(), lastStable: p.LastStable(), highWatermark: p.HighWatermark()}
		log.cut = func(group string, at position) kafkaproto.Offset { return r.unproven.cut(p, group, at) }
		target, blockers := plan(p.ID(), log, r.groupsOf(t), current.readings)
		if l := p.Log(); letters[t.Name] && l.Config().Tiering.Enabled && !l.Config().Tiering.CopyDisabled && !l.LowDisk() { // K6
			target = min(target, l.Remote().End)
		}
		if target > log.start && p.Log().Gate().Allows(ackedRule) {
			due = append(due, deletion{p, target})
		}
		for _, b := range blockers {
			note("group %.200q blocks deletion from topic %s: %s", b.group, p.TP().Topic, b.reason)
		}
	}
	r.publish(blocked)
	return due
}

func (r *Retention) publish(blocked []string) {
	if len(blocked) > maxNamed {
		blocked[maxNamed] = "see sluice cluster health for more"
	}
	note := strings.Join(blocked, "; ")
	if note != "" && note != r.Note() {
		r.o.Logger.Warn("acked retention is blocked; start a blocking group or remove it from retention.acked.groups", "cause", note)
	}
	r.note.Store(&note)
}

var ackedRule = gate.Rule("retention.policy")

// finish moves the log starts and schedules the next round, which repeats any move that fails.
func (r *Retention) finish(due []deletion) {
	for _, d := range due {
		if mark, seen := r.marks[d.partition.ID()]; seen {
			r.marks[d.partition.ID()] = startMark{mark.epoch, max(mark.start, d.before)}
		}
		if err := d.partition.Trim(d.before, ackedRule); err != nil {
			r.o.Logger.Warn("failed to delete acknowledged records; retrying", "partition", d.partition.TP().String(), "error", err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.scheduleRoundLocked()
}
