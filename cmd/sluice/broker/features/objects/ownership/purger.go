package ownership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
)

const (
	// secondPassAfter is the time until the pass that removes uploads which arrived late.
	secondPassAfter = 24 * time.Hour
	// purgeBatch bounds the keys in memory, and the topics in a command.
	purgeBatch = 1000
	// maxRefusals is the number of failed deletions that ends an attempt to purge a topic.
	maxRefusals = 100
	// listTimeout allows for the empty pages with which a store skips deleted versions.
	listTimeout = 10 * time.Minute
)

// purger deletes the objects of deleted topics (O5). It times each delay from when it first saw the purge, and relies
// on the age of a backup for the time before that.
type purger struct {
	o     *Options
	guard *Guard
	// backedUpAt is when this controller first saw a backup without the topic, by the monotonic clock.
	backedUpAt map[kafkaproto.TopicID]time.Duration
	failure    atomic.Value // string: the first failure of the last round
}

// PurgeFailure returns why this node has failed to delete the objects of a deleted topic, or "".
func (s *Service) PurgeFailure() string {
	failure, _ := s.purger.failure.Load().(string)
	return failure
}

func (p *purger) round(ctx context.Context) time.Duration {
	var failure string
	defer func() { p.failure.Store(failure) }()
	if !p.o.Active() {
		p.backedUpAt = nil
		return p.o.Settings.OwnerInterval
	}
	var c meta.ChangeRemote
	for _, purge := range p.due() {
		deleted, err := p.purge(ctx, purge)
		switch {
		case errors.Is(err, errTooRecent) || errors.Is(err, errPinned):
		case err == nil && deleted > 0 && purge.PurgedMs == 0:
			p.o.Logger.Info("purged the objects of a deleted topic", "topic_id", purge.Topic.String(), "objects", deleted)
			c.Purged = append(c.Purged, purge.Topic)
		case err == nil:
			c.Finished = append(c.Finished, purge.Topic)
		case ctx.Err() == nil && !errors.Is(err, bucket.ErrNotOwner):
			failure = cmp.Or(failure, err.Error())
			p.o.Logger.Warn("failed to purge the objects of a deleted topic; retrying", "topic_id", purge.Topic.String(), "error", err)
		}
		if !p.guard.Owned() || ctx.Err() != nil {
			break
		}
	}
	if len(c.Purged)+len(c.Finished) > 0 {
		c.TimeMs = clock.Stamp(p.o.Clock)
		ctx, done := task.WithTimeout(ctx, p.o.Clock, requestTimeout)
		defer done()
		if err := p.o.commit(ctx, c); err != nil {
			p.o.Logger.Debug("failed to record a purge, which will be repeated", "error", err)
		}
	}
	return p.o.Settings.OwnerInterval
}

// errTooRecent postpones a purge.
var errTooRecent = errors.New("the topic may have been created after the aged backup")

// errPinned postpones a purge until a restore has copied the objects.
var errPinned = errors.New("the topic is being restored")

// duePurge is a purge whose delay has passed.
type duePurge struct {
	meta.Purge
	// agedAt is the store's time of the backup that shows this. It is zero if the controller has waited itself.
	agedAt time.Time
}

// due returns the purges to run now. Without the lease there are none: a listing of the wrong bucket would finish them.
func (p *purger) due() (due []duePurge) {
	now, seen := p.o.Clock.Steady(), make(map[kafkaproto.TopicID]time.Duration)
	delay := p.o.Settings.DeleteDelay
	if p.o.DeleteDelay != nil {
		delay = p.o.DeleteDelay()
	}

	for purge := range p.o.Image().Purges() {
		if !p.o.BackedUp(purge.Version) {
			continue
		}
		since, ok := p.backedUpAt[purge.Topic]
		if !ok {
			since = now
		}
		seen[purge.Topic] = since

		sinceFirstPass := time.UnixMilli(clock.Stamp(p.o.Clock)).Sub(time.UnixMilli(purge.PurgedMs)).Abs()
		switch {
		case len(due) == purgeBatch || !p.guard.Owned() || sinceFirstPass < secondPassAfter:
		case purge.PurgedMs != 0 || now >= since+delay:
			due = append(due, duePurge{Purge: purge})
		case p.o.Aged != nil:
			if at, ok := p.o.Aged(purge); ok && !at.IsZero() {
				due = append(due, duePurge{Purge: purge, agedAt: at})
			}
		}
	}
	p.backedUpAt = seen
	return due
}

// purge continues after an object that the store refuses to delete, as it does under a hold, and returns the first refusal.
func (p *purger) purge(ctx context.Context, due duePurge) (deleted int, refusal error) {
	topic := due.Topic
	refused := make(map[string]bool)
	for {
		items, err := p.list(ctx, fmt.Sprintf("topics/%s/", topic), refused)
		if err != nil {
			return deleted, err
		}
		if deleted == 0 && !due.predates(items) {
			return 0, errTooRecent
		}

		for _, item := range items {
			key := item.Key
			if p.o.Image().TopicByID(topic) != nil { // a restore has created it again
				return 0, nil
			}
			if p.o.Image().KeptForRestore(topic) {
				return deleted, errPinned
			}
			ctx, done := task.WithTimeout(ctx, p.o.Clock, requestTimeout)
			err := p.o.Gate.Pass(key, gate.Command("DeleteTopics"), func() error { return p.guard.Delete(ctx, key) })
			unanswered := ctx.Err() != nil
			if done(); err == nil {
				deleted++
				continue
			}
			if refused[key], refusal = true, cmp.Or(refusal, err); unanswered || !p.guard.Owned() || len(refused) == maxRefusals {
				return deleted, refusal
			}
		}
		if len(items) < purgeBatch {
			return deleted, refusal
		}
	}
}

// predates reports whether some objects show that the topic existed before the backup that lacks it. The versions of
// the metadata do not, because they start again from an earlier one after a recovery.
func (d duePurge) predates(items []bucket.Item) bool {
	earlier := func(item bucket.Item) bool { return item.Modified.Before(d.agedAt) }
	return d.agedAt.IsZero() || len(items) == 0 || slices.ContainsFunc(items, earlier)
}

func (p *purger) list(ctx context.Context, prefix string, except map[string]bool) (items []bucket.Item, err error) {
	ctx, done := task.WithTimeout(ctx, p.o.Clock, listTimeout)
	defer done()
	err = p.guard.List(ctx, prefix, func(item bucket.Item) error {
		if except[item.Key] {
			return nil
		}
		if items = append(items, item); len(items) == purgeBatch {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return items, err
}
