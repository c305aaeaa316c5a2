package share

import (
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/replica/engine"
)

// errReopen drops a partition that this broker can open again at once. Only acknowledgements in progress report it.
var errReopen = kafkaproto.Faultf(kerr.NotLeaderForPartition, "the leader, offsets or settings of the share partition changed")

// partition drives the window of one share partition during one leader epoch. Methods that do not take mu, directly
// or through whileOpen, require it.
type partition struct {
	s     *Service
	key   state.Key
	topic string
	log   *engine.Partition
	epoch kafkaproto.LeaderEpoch
	rules source.Rules

	openedAt int64 // monotonic

	mu       sync.Mutex
	dropped  error
	window   *window.Window // nil while loading and once dropped
	reader   *source.Reader
	writes   checkpoints
	waiting  waitingFetches
	letters  deadLetters
	expiry   expiry
	stall    stall
	wallLead *int64 // of the wall clock over the monotonic one; nil until the restored waits are limited
	bytes    int    // counted in partitions.bytes
	timer    clock.Timer
	timerAt  int64 // monotonic; 0 if the timer is not armed
}

func (s *Service) rulesOf(t *meta.Topic, group string, settings *config.ShareSettings) source.Rules {
	return source.Rules{
		ViewFilter: t.Config[config.ViewFilter], GroupFilter: settings.Filter,
		DelayHeader: settings.DelayHeader, KeyOrder: settings.KeyOrder, ReadCommitted: settings.ReadCommitted,
		Malformed:         malformedRule(t, group, settings),
		KeepFormerMatches: settings.Filter != "" && deletesFinished(t, group) && !s.o.Image().ExactFilter(group),
	}
}

// whileOpen runs f with the lock held, unless the partition is dropped, and then starts the work that f made necessary.
func (p *partition) whileOpen(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refresh(); p.dropped == nil {
		f()
		p.advance()
	}
}

// maintain applies the passage of time, retention and new settings.
func (p *partition) maintain() {
	p.whileOpen(func() {
		p.reader.Forget()
		p.planExpiry()
	})
}

// refresh brings the window up to date with the leadership, the settings, the log start offset and the clock.
func (p *partition) refresh() {
	if p.dropped != nil {
		return
	}
	gateClosed := p.gateClosed()
	settings := p.s.settings(p.key.Group)
	switch topic, log, err := p.s.ledLog(p.key.ID); {
	case err != nil:
		p.drop(err)
	case log != p.log || log.LeaderEpoch() != p.epoch || p.s.rulesOf(topic, p.key.Group, settings) != p.rules:
		p.drop(errReopen)
	case p.window != nil:
		p.hold(gateClosed, topic, settings)
		p.letters.kept = keepsFailed(topic, p.key.Group, settings)
		p.window.Policy = p.policy(settings)
		now, slack := p.s.now(), clock.MaxSkew.Milliseconds()
		if lead := now.Wall - now.Steady; p.wallLead == nil || lead < *p.wallLead-slack || lead > *p.wallLead+slack {
			p.wallLead = new(lead)
			p.window.LimitWaits(now.Wall, slack)
		}
		p.window.Expire(now)
		p.followRetention()
	}
}

func (p *partition) policy(settings *config.ShareSettings) window.Policy {
	return window.Policy{
		LockDuration: settings.LockDuration.Milliseconds(), MaxLocks: settings.MaxRecordLocks,
		Backoff: settings.Backoff.Milliseconds(), MaxBackoff: settings.MaxBackoff.Milliseconds(),
		DeliveryLimit: int16(settings.DeliveryLimit), DeadLetters: settings.DeadLetterTopic != "",
		HoldDead: p.letters.held || p.letters.kept, HoldKeys: p.rules.KeyOrder, StoreCauses: p.s.o.Image().FeatureLevel() >= feature.Level6,
	}
}

// advance starts checkpoints and dead letters, wakes fetches and arms the timer.
func (p *partition) advance() {
	if p.window == nil {
		return
	}
	p.account(p.window.Stats().Bytes)
	now := p.s.now()
	at := min(p.window.NextExpiry(), p.advanceExpiry(now), p.advanceLetters(now), p.advanceWrites(now), p.advanceFetches(now))
	if at == window.Never || p.timerAt != 0 && p.timerAt <= at {
		return
	}
	p.timerAt = at
	wait := units.Duration(at-now.Steady, time.Millisecond)
	if p.timer == nil {
		p.timer = p.s.tasks.After(wait, func() { p.whileOpen(func() { p.timerAt = 0 }) })
	} else {
		p.timer.Reset(wait)
	}
}

func (p *partition) account(bytes int) {
	p.s.partitions.bytes.Add(int64(bytes - p.bytes))
	p.bytes = bytes
}

// drop closes the partition permanently and fails what waits for it.
func (p *partition) drop(err error) {
	if p.dropped != nil {
		return
	}
	p.s.partitions.remove(p.key)
	if p.expiry.holder != "" { // the limits must wait for the next opening, also while the broker stops
		p.s.opening.hold(p.log, p.s.now().Steady)
	}
	if p.window != nil && errors.Is(err, errReopen) {
		p.s.router.Send(state.Request{Op: state.Load, Key: p.key}, 0, func(state.Response) {})
	}
	p.dropped, p.window = err, nil
	p.account(0)
	p.reader.Forget()
	p.releaseExpiry()
	p.log.Unwatch(p.waiting.watcher)
	if p.timer != nil {
		p.timer.Stop()
	}
	p.completeWaits(err, func(durableWait) bool { return true })
	p.wake()
}

// acknowledge applies valid acknowledgements. Unless it fails, it calls done later, once they are durable; fences
// then reports that a success also confirms this leader (Q2).
func (p *partition) acknowledge(member string, acks []window.Ack, deferred bool, done func(error)) (fences bool, err error) {
	err = errNotAcquired
	p.whileOpen(func() {
		if p.window == nil {
			return
		}
		if err = p.window.Acknowledge(p.s.now(), member, acks); err == nil {
			fences = p.window.Changed()
			p.whenDurable(deferred, done)
		}
	})
	return fences, err
}

var errNotAcquired = kafkaproto.Faultf(kerr.InvalidRecordState, "this member holds no acquisition locks on the current leader")

func (p *partition) releaseMember(member string, e *ending) {
	p.whileOpen(func() {
		takenOver := e != nil && e.takenOver.Load() // A new session sets it before it acquires records under mu.
		if p.window != nil && !takenOver {
			p.window.ReleaseMember(member)
		}
	})
}

func (p *partition) warn(message string, args ...any) {
	p.s.log.Warn(message, append([]any{"group", p.key.Group, "topic", p.topic, "partition", p.key.ID.Partition}, args...)...)
}
