package tiering

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

// A lifecycle rule of the bucket can delete the only copy of records. The store announces that in its response to a write
// or a read, so a leader watches one data object of each partition: the last that it wrote, or else the newest of the
// manifest. For example, a rule of 30 days is harmless with a retention of 7, and is reported as soon as that becomes 60.
// The leader also reads the object again, because an idle partition has no write that would show a new or removed rule.
const (
	expiryRoundEvery = time.Minute
	expiryRetryAfter = 10 * time.Minute
	expiryReadEvery  = 24 * time.Hour
)

// watchedObject is what the store has last announced for a data object. Its zero value watches none.
type watchedObject struct {
	object bucket.Object
	expiry bucket.Expiry
	due    time.Duration // of the next read, by the monotonic clock
}

// isEarly reports whether the object expires before the retention of its records ends. A limit of size promises no date.
func (w *watchedObject) isEarly(l *store.Log) bool {
	if !w.expiry.Announced() || w.object.Next <= l.StartOffset() {
		return false
	}

	c := l.Config()
	if !c.Delete || c.RetentionAge <= 0 {
		return true
	}
	newestMs := max(w.object.MaxTimestamp, w.object.WrittenMs)
	return w.expiry.At.UnixMilli() < units.Add(newestMs, c.RetentionAge.Milliseconds())
}

func (p *partition) watchedObject() watchedObject {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return p.watched
}

// watchWritten takes the announcement for an object that this leader has written. A new rule may cover the others too.
func (p *partition) watchWritten(o bucket.Object, expiry bucket.Expiry) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()

	now := p.s.o.Clock.Steady()
	if expiry.Announced() && !p.s.seenRules[expiry.Rule] {
		p.s.seenRules[expiry.Rule] = true
		for _, other := range p.s.all {
			other.watched.due = now
		}
	}
	p.watched = watchedObject{object: o, expiry: expiry, due: now + expiryReadEvery}
}

// watchListed changes to the newest object of a manifest, unless that lists the watched one.
func (p *partition) watchListed(m *bucket.Manifest) {
	if p.s.o.Lifecycle == nil {
		return
	}
	name := p.watchedObject().object.Name
	if slices.ContainsFunc(m.Objects, func(o bucket.Object) bool { return o.Name == name }) {
		return
	}

	next := watchedObject{due: p.s.o.Clock.Steady()}
	if n := len(m.Objects); n > 0 {
		next.object = m.Objects[n-1]
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.watched = next
}

// readExpiries reads the objects that are due, and those that expire early. One object that still does stands for its rule.
func (s *Service) readExpiries(ctx context.Context) time.Duration {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()

	standing := make(map[string]bool)
	for _, p := range all {
		w, l := p.watchedObject(), p.engine.Log()
		if ctx.Err() != nil || !s.o.Owned() || w.object.Name == (bucket.Name{}) {
			continue
		}

		isDue := s.o.Clock.Steady() >= w.due
		mayBeCleared := w.isEarly(l) && !standing[w.expiry.Rule]
		if !isDue && !mayBeCleared {
			continue
		}
		if w, read := p.readExpiry(ctx, w); read && w.isEarly(l) {
			standing[w.expiry.Rule] = true
		}
	}
	return min(s.o.Config().UploadInterval, expiryRoundEvery)
}

// readExpiry also reports whether the read has succeeded. An object that is gone announces nothing more, and asks for a
// survey, which reports it and every other missing one. After another failure, the announcement stays.
func (p *partition) readExpiry(ctx context.Context, w watchedObject) (watchedObject, bool) {
	o := &p.s.o
	ctx, done := task.WithTimeout(ctx, o.Clock, stallLimit)
	defer done()

	expiry, err := o.Lifecycle.ExpiryOf(ctx, p.key().DataKey(w.object.Name))
	isGone := errors.Is(err, bucket.ErrNotFound)
	ruleEnded := err == nil && w.expiry.Announced() && !expiry.Announced()
	formerRule := w.expiry.Rule
	if err == nil || isGone {
		w.expiry = expiry
		w.due = o.Clock.Steady() + expiryReadEvery
	} else {
		o.Logger.Debug("failed to read the expiry of an object", "partition", p.engine.TP().String(), "error", err)
		w.due = o.Clock.Steady() + expiryRetryAfter
	}

	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if ruleEnded { // It is new if it comes back.
		delete(p.s.seenRules, formerRule)
	}
	if p.watched.object.Name == w.object.Name {
		p.watched = w
	}
	if isGone {
		p.wantsSurvey.Store(true)
	}
	return w, err == nil
}
