package tiering

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/replica/engine"
)

const day = 24 * time.Hour

// ruledBucket announces that data objects expire some days after the test began. It deletes none.
type ruledBucket struct {
	*remotetest.Bucket
	began       time.Time
	days, reads atomic.Int64
}

func (b *ruledBucket) expiry(key string) bucket.Expiry {
	days := time.Duration(b.days.Load())
	if days == 0 || !strings.HasSuffix(key, bucket.DataSuffix) {
		return bucket.Expiry{}
	}
	return bucket.Expiry{At: b.began.Add(days * day), Rule: "rule"}
}

func (b *ruledBucket) Put(ctx context.Context, key string, body bucket.Body) error {
	err := b.Bucket.Put(ctx, key, body)
	if err == nil && body.Announce != nil {
		body.Announce(b.expiry(key))
	}
	return err
}

func (b *ruledBucket) ExpiryOf(_ context.Context, key string) (bucket.Expiry, error) {
	b.reads.Add(1)
	if _, exists := b.Object(key); !exists {
		return bucket.Expiry{}, bucket.ErrNotFound
	}
	return b.expiry(key), nil
}

func (*ruledBucket) KeepsDeleted(context.Context) (string, error) { return "", nil }

// withRule runs a test on uploaded records, which a rule expires after 30 days.
func withRule(t *testing.T, tune, test func(*rig)) {
	t.Helper()
	withRig(t, func(r *rig) {
		r.rules = &ruledBucket{Bucket: r.bucket, began: time.Now()}
		r.rules.days.Store(30)
		tune(r)
	}, func(r *rig) {
		r.produce(5)
		time.Sleep(3 * interval)
		test(r)
	})
}

func (r *rig) firstUploader() *partition {
	r.service.mu.Lock()
	defer r.service.mu.Unlock()
	return r.service.all[0]
}

func (r *rig) wantExpiring(want bool, when string) {
	r.t.Helper()
	if s := r.status(); s.Expiry.Announced() != want || s.Pointer.End == 0 {
		r.t.Errorf("%s: expiring is %t: %+v", when, !want, s)
	}
}

func TestExpiryIsComparedWithRetention(t *testing.T) {
	for name, c := range map[string]struct {
		tune  func(*rig)
		early bool
	}{
		"shorter":          {func(r *rig) { r.config.RetentionAge = 29 * day }, false},
		"longer":           {func(r *rig) { r.config.RetentionAge = 31 * day }, true},
		"unlimited":        {func(*rig) {}, true},
		"only a size":      {func(r *rig) { r.config.RetentionBytes = 1 << 20 }, true},
		"compacted":        {func(r *rig) { r.config.Compact, r.config.RetentionAge = true, day }, true},
		"compact, deleted": {func(r *rig) { r.config.Compact, r.config.Delete, r.config.RetentionAge = true, true, day }, false},
	} {
		withRule(t, c.tune, func(r *rig) { r.wantExpiring(c.early, name) })
	}
}

func TestExpiryOfAnIdlePartition(t *testing.T) {
	withRule(t, func(r *rig) { r.config.RetentionAge = 7 * day }, func(r *rig) {
		if reads := r.rules.reads.Load(); reads != 0 {
			t.Errorf("%d reads, although the write has announced a harmless date", reads)
		}
		r.config.RetentionAge = 60 * day
		r.partition().SetConfig(r.config)
		r.wantExpiring(true, "with a longer retention")

		r.restart()
		time.Sleep(3 * interval)
		r.wantExpiring(true, "after a restart")

		r.rules.days.Store(0)
		time.Sleep(2 * interval)
		r.wantExpiring(false, "without the rule")

		p := r.firstUploader()
		if next := p.watchedObject().due - r.service.o.Clock.Steady(); next < expiryReadEvery-2*interval || next > expiryReadEvery {
			t.Errorf("the next look for a new rule is in %v", next)
		}
	})
}

func TestOneReadStandsForARule(t *testing.T) {
	withRule(t, func(r *rig) { r.partitions = 8 }, func(r *rig) {
		before := r.rules.reads.Load()
		time.Sleep(5 * interval)
		if reads := r.rules.reads.Load() - before; reads > 6 {
			t.Errorf("%d reads in 5 rounds", reads)
		}

		r.rules.days.Store(0)
		time.Sleep(2 * interval)
		for _, s := range r.service.Statuses() {
			if s.Expiry.Announced() {
				t.Errorf("without the rule: %+v", s)
			}
		}
	})
}

func (r *rig) countExpiring() (n int) {
	for _, s := range r.service.Statuses() {
		if s.Expiry.Announced() {
			n++
		}
	}
	return n
}

func TestObjectThatARuleHasDeletedIsBadAndNotExpiring(t *testing.T) {
	withRule(t, func(r *rig) { r.partitions = 4 }, func(r *rig) {
		first := r.firstUploader()
		key := first.key().DataKey(first.watchedObject().object.Name)
		r.bucket.SetObject(key, nil)
		r.rules.days.Store(0)

		r.await(3*interval, "the report or the repair of the object", func() bool {
			s, _ := first.status()
			return slices.Contains(s.BadObjects, key) || r.service.Counters().Repairs > 0
		})
		time.Sleep(2 * interval)
		if n := r.countExpiring(); n != 0 {
			t.Errorf("%d partitions are expiring without the rule", n)
		}

		before := r.rules.reads.Load()
		time.Sleep(5 * interval)
		if reads := r.rules.reads.Load() - before; reads != 0 {
			t.Errorf("%d further reads", reads)
		}
	})
}

// writeOne appends a record to the first partition alone, and waits for its upload and a round of reads.
func (r *rig) writeOne() {
	b, now := batch.NewBuilder(batch.BuilderOptions{}), clock.Millis(time.Now())
	b.Add(batch.Record{Value: []byte("v"), Timestamp: now})
	built, err := b.Build()
	r.must(err)
	_, err = r.partition().Append(built, engine.AppendOptions{NowMs: now})
	r.must(err)
	time.Sleep(4 * interval)
}

func TestWriteShowsANewRuleToIdlePartitions(t *testing.T) {
	withRule(t, func(r *rig) {
		r.partitions = 4
		r.rules.days.Store(0)
	}, func(r *rig) {
		for _, when := range []string{"a new rule", "a rule that is back"} {
			r.rules.days.Store(30)
			r.writeOne()
			if n := r.countExpiring(); n != 4 {
				t.Errorf("%s: %d of 4 partitions are expiring", when, n)
			}

			r.rules.days.Store(0)
			time.Sleep(2 * interval)
		}
	})
}

func TestWriteUnderAKnownRuleCausesNoRead(t *testing.T) {
	withRule(t, func(r *rig) { r.partitions, r.config.RetentionAge = 4, day }, func(r *rig) {
		before := r.rules.reads.Load()
		r.writeOne()
		if reads := r.rules.reads.Load() - before; reads != 0 {
			t.Errorf("%d reads", reads)
		}
	})
}
