package removals

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	checkInterval = time.Minute
	// maxBatch bounds the size of one command.
	maxBatch = 1000
)

// Feature completes removals.
var Feature = host.Feature{Name: "the delay of removed settings", Start: start}

type watcher struct {
	host.Quiet
	env    *host.Env
	future clock.Future[removal.Ref] // only the loop uses it
}

func start(env *host.Env) host.Part {
	w := &watcher{env: env}
	wake := env.Tasks.Loop(w.completeDue)
	env.Controller.Subscribe(func(old, img *meta.Image) {
		if w.logNewRemovals(old, img) {
			wake(checkInterval)
		}
	})
	return w
}

// logNewRemovals reports whether there are any.
func (w *watcher) logNewRemovals(old, img *meta.Image) bool {
	found := false
	note := func(resource string, before, now *removal.Settings) {
		if now == nil || (before != nil && before.AtMs == now.AtMs) {
			return
		}
		found = true
		w.env.Logger.Info("a client removed settings; they still keep records for a day",
			"resource", resource, "settings", now.String(), "until", deadline(now.AtMs))
	}

	for _, c := range meta.TopicChanges(old, img) {
		switch {
		case c.New == nil:
		case c.Old == nil:
			note("Topic:"+c.New.Name, nil, c.New.Removal())
		default:
			note("Topic:"+c.New.Name, c.Old.Removal(), c.New.Removal())
		}
	}
	note("Cluster", old.BrokerRemoval(""), img.BrokerRemoval(""))
	note("Broker:"+w.self(), old.BrokerRemoval(w.self()), img.BrokerRemoval(w.self()))
	return found
}

func (w *watcher) self() string { return strconv.Itoa(int(w.env.Controller.NodeID())) }

func (w *watcher) completeDue(ctx context.Context) time.Duration {
	waiting := w.env.Controller.Image().Removals()
	nowMs, steadyMs := clock.Earliest(w.env.Clock), w.env.Clock.Steady().Milliseconds()

	var due []removal.Ref
	for _, ref := range waiting {
		atMs := w.future.Limit(ref, ref.AtMs, nowMs, steadyMs)
		if nowMs > 0 && nowMs-atMs >= removal.Delay.Milliseconds() && len(due) < maxBatch {
			due = append(due, ref)
		}
	}
	w.future.Sweep()

	var err error
	if len(due) > 0 {
		_, err = task.Await(ctx, func(done func(meta.Result, error)) { w.env.Controller.Submit(meta.AlterConfigs{Complete: due}, done) })
	}
	backoff := w.env.Jobs.Report(jobs.Job{Name: "completing_removals"}, err)
	if len(waiting) == 0 {
		return task.Idle
	}
	return max(checkInterval, backoff)
}

// Problems implements host.Part. Topics that have lost the same settings share a problem, with the earliest of their times.
func (w *watcher) Problems() []health.Problem {
	img := w.env.Controller.Image()
	cluster, broker := img.BrokerRemoval(""), img.BrokerRemoval(w.self())

	type loss struct {
		settings string
		atMs     int64
		topics   []string
	}
	var losses []*loss
	bySettings := make(map[string]*loss)
	for t := range img.Topics() {
		if (t.Removal() == nil && cluster == nil && broker == nil) || t.IsView() || !t.Settings(w.env.Config).DeletionDelayed {
			continue
		}

		settings, atMs := describe(t.Removal(), broker, cluster)
		l := bySettings[settings]
		if l == nil {
			l = &loss{settings: settings, atMs: atMs}
			bySettings[settings] = l
			losses = append(losses, l)
		}
		l.atMs = min(l.atMs, atMs)
		l.topics = append(l.topics, t.Name)
	}

	all := w.heldDeleteDelay(cluster)
	for _, l := range losses {
		all = append(all, health.Problem{
			Kind: "deletion_delayed", Topics: l.topics,
			Text: fmt.Sprintf("a client removed %.500s, so more records are deleted from %s", l.settings, deadline(l.atMs)),
			Remedy: "to keep the records, set those values again, also in the tool that removed them; any other explicit value of those settings deletes by that value at once, " +
				"and a protection does not prolong the delay",
		})
	}
	return all
}

// heldDeleteDelay reports a removed delete delay that still keeps objects.
func (w *watcher) heldDeleteDelay(cluster *removal.Settings) []health.Problem {
	delay := w.env.Config.Layers().HeldDeleteDelay()
	if cluster == nil || delay == 0 || w.env.Config.Broker().Remote.URL == "" {
		return nil
	}

	return []health.Problem{{
		Kind: "deletion_delayed",
		Text: fmt.Sprintf("a client removed %s=%d, so a restore can undo fewer deletions from %s",
			config.DeleteDelayKey, delay.Milliseconds(), deadline(cluster.AtMs)),
		Remedy: "to keep the objects, set that value again, also in the tool that removed it; any other explicit value acts at once",
	}}
}

// describe returns the settings and the earliest time of the removals that are not nil.
func describe(removals ...*removal.Settings) (settings string, atMs int64) {
	var lists []string
	for _, r := range removals {
		if r == nil {
			continue
		}
		if len(lists) == 0 || r.AtMs < atMs {
			atMs = r.AtMs
		}
		lists = append(lists, r.String())
	}
	return strings.Join(lists, ", "), atMs
}

func deadline(atMs int64) string {
	return time.UnixMilli(atMs).Add(removal.Delay).UTC().Format(time.RFC3339)
}
