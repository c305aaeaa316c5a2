package pace

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// ErrStop ends background work early. It is not a failure.
var ErrStop = errors.New("stop")

// Pacer spreads reads and writes over time.
type Pacer struct {
	Clock clock.Clock
	Rate  atomic.Int64 // bytes per second; 0 means no limit
	Stop  <-chan struct{}
	free  time.Time // when all that was taken is paid for
}

// Take waits until n more bytes are within the rate. It returns ErrStop once Stop is closed.
func (p *Pacer) Take(n int) error {
	select {
	case <-p.Stop:
		return ErrStop
	default:
	}
	rate := p.Rate.Load()
	if rate <= 0 {
		return nil
	}
	now := p.Clock.Now()
	if p.free.Before(now) {
		p.free = now
	}
	p.free = p.free.Add(time.Duration(float64(n) / float64(rate) * float64(time.Second)))
	wait := p.free.Sub(now)
	if wait < 20*time.Millisecond { // not worth a sleep
		return nil
	}
	for ; wait > 0; wait = min(wait-time.Second, p.free.Sub(p.Clock.Now())) {
		if p.Rate.Load() != rate { // the remaining wait belongs to the old rate
			p.free = time.Time{}
			return nil
		}
		if err := p.sleep(min(wait, time.Second)); err != nil {
			return err
		}
	}
	return nil
}

// sleep waits for d, or until Stop is closed.
func (p *Pacer) sleep(d time.Duration) error {
	due := make(chan struct{})
	t := p.Clock.AfterFunc(d, func() { close(due) })
	defer t.Stop()
	select {
	case <-due:
		return nil
	case <-p.Stop:
		return ErrStop
	}
}
