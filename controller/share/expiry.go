package share

import (
	"fmt"
	"math"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
)

const expiryWarningMs = 60_000

// expiry accounts for the unfinished records that a time or size limit removes. In a group with delays and dead
// letters, the limit waits until the records that are not due yet have their letters:
//
//	planExpiry ► scan up to the target ► evict ► write the letters ► allow the deletion
//
// The limit does not wait for a step that fails, because it protects the disk.
type expiry struct {
	holder  string            // names the hold on the log; empty unless the group has delays and dead letters
	target  kafkaproto.Offset // the limit removes the records below it; 0 if nothing waits
	evicted bool

	total, unreported int64
	warnAt            int64 // monotonic
}

func (p *partition) releaseExpiry() {
	if e := &p.expiry; e.holder != "" {
		p.log.Log().ReleaseExpiry(e.holder)
		e.holder, e.target = "", 0
	}
}

// followRetention finishes the records that the log no longer has.
func (p *partition) followRetention() {
	if e := &p.expiry; p.rules.DelayHeader == "" || !p.window.Policy.DeadLetters {
		p.releaseExpiry()
	} else if e.holder == "" {
		e.holder = fmt.Sprint(p.writes.stateEpoch, " ", p.topic, " ", p.key.Group)
		p.log.Log().HoldExpiry(e.holder, 0)
	}
	n := p.window.Trim(p.log.LogStart())
	if n > 0 && p.s.o.Image().Mirrored(p.topic) != nil { // the log start follows the source, and the position trails it
		n = 0
	}
	p.countExpired(n)
}

func (p *partition) countExpired(n int64) {
	e := &p.expiry
	if e.total, e.unreported = e.total+n, e.unreported+n; e.unreported == 0 {
		return
	}
	if now := p.s.now().Steady; now >= e.warnAt {
		p.warn("retention or DeleteRecords removes records that the share group has not finished; "+
			"raise the topic's limits, or list the group in retention.acked.groups", "count", e.unreported)
		e.unreported, e.warnAt = 0, now+expiryWarningMs
	}
}

func (p *partition) planExpiry() {
	if e := &p.expiry; e.holder != "" && e.target == 0 {
		e.target, e.evicted = p.log.Log().HeldExpiry(e.holder), false
	}
}

// advanceExpiry returns the monotonic time at which it must run again.
func (p *partition) advanceExpiry(now coord.Now) int64 {
	e := &p.expiry
	if e.target == 0 {
		return window.Never
	}
	if !e.evicted {
		if from := p.window.NextScan(); from < e.target && p.canScan(now) {
			if p.scan(now, min(e.target, p.limit()), math.MaxInt/2); p.window.NextScan() > from {
				return now.Steady + 1
			}
		}
		if (p.stall.scanLoading || p.stall.awaitsMemory) && p.window.NextScan() < e.target {
			return window.Never
		}
		p.countExpired(p.window.Evict(e.target, now.Wall))
		e.evicted = true
	}
	if p.letters.failure.err != nil || p.letters.kept || !p.window.DeadBelow(e.target) {
		p.log.Log().HoldExpiry(e.holder, e.target)
		e.target = 0
	}
	return window.Never
}
