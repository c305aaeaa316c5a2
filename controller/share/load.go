package share

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/replica/engine"
)

// open returns a share partition, which may still be loading. With create, a group that has no state for the
// partition gets a start offset.
func (s *Service) open(key state.Key, create bool) (*partition, error) {
	if p := s.partitions.get(key); p != nil {
		return p, nil
	}
	topic, log, err := s.ledLog(key.ID)
	if err != nil {
		return nil, err
	}
	p := &partition{s: s, key: key, topic: topic.Name, log: log, epoch: log.LeaderEpoch(), rules: rulesOf(topic, s.settings(key.Group))}
	if p.reader, err = source.NewReader(log.Log(), p.rules, &s.partitions.cached); err != nil {
		return nil, err
	}
	p.waiting.watcher = engine.NewWatcher(p.wake)
	p.mu.Lock()
	defer p.mu.Unlock()
	if added, err := s.partitions.add(p); added != p {
		return added, err
	}
	log.Watch(p.waiting.watcher)
	latest := log.HighWatermark() // records produced while the state is being created are delivered
	p.request(state.Request{Op: state.Open, Head: state.Head{LeaderEpoch: p.epoch}}, func(resp state.Response) {
		if create && errors.Is(resp.Err, state.ErrNoState) {
			p.request(state.Request{Op: state.CheckGroup}, p.orDrop(func(state.Response) { p.create(latest) }))
		} else {
			p.orDrop(p.opened)(resp)
		}
	})
	return p, nil
}

// request sends a request about the partition and retries while its destination is unavailable. It calls then with
// the lock held, unless the partition has been dropped.
func (p *partition) request(r state.Request, then func(state.Response)) {
	r.Key = p.key
	p.s.router.Send(r, time.Second, func(resp state.Response) {
		p.whileOpen(func() {
			if route.Unavailable(resp.Err) {
				p.request(r, then)
			} else {
				then(resp)
			}
		})
	})
}

// orDrop wraps a response handler so that an error drops the partition instead.
func (p *partition) orDrop(then func(state.Response)) func(state.Response) {
	return func(resp state.Response) {
		switch {
		case resp.Err == nil:
			then(resp)
		case isFenced(resp.Err):
			p.drop(errReopen)
		case errors.Is(resp.Err, kerr.FencedLeaderEpoch):
			p.drop(kerr.NotLeaderForPartition)
		default:
			p.drop(resp.Err)
		}
	}
}

func isFenced(err error) bool {
	return errors.Is(err, kerr.FencedStateEpoch) || errors.Is(err, state.ErrNoState)
}

func (p *partition) create(latest kafkaproto.Offset) {
	head := state.Head{LeaderEpoch: p.epoch, Progress: state.Progress{Start: latest}, Partitions: p.s.partitionCount(p.key.ID.Topic)}
	switch settings := p.s.settings(p.key.Group); p.s.startOf(p.key, settings) {
	case config.ResetEarliest:
		head.Start = p.log.LogStart()
	case config.ResetByDuration:
		at, err := p.log.OffsetForTime(max(0, p.s.now().Wall-settings.ResetDuration.Milliseconds()), engine.ReadUncommitted)
		if pending := segment.AsPending(err); pending != nil {
			p.afterLoad(pending, func() { p.create(latest) })
			return
		}
		if err != nil {
			p.drop(err)
			return
		}
		if at.Found {
			head.Start = at.Offset
		}
	}
	p.request(state.Request{Op: state.Create, Head: head}, p.orDrop(p.opened))
}

func (p *partition) opened(resp state.Response) {
	if resp.Head.Start < resp.Head.Paged {
		p.readPages(resp.Head, nil)
	} else {
		p.restore(resp.Head, nil)
	}
}

func (p *partition) readPages(head state.Head, pages []state.Page) {
	r := state.Request{Op: state.ReadPages, Head: state.Head{StateEpoch: head.StateEpoch}}
	if len(pages) > 0 {
		r.Head.Start = pages[len(pages)-1].Base + 1
	}
	p.request(r, p.orDrop(func(resp state.Response) {
		if pages = append(pages, resp.Pages...); resp.More {
			p.readPages(head, pages)
		} else {
			p.restore(head, pages)
		}
	}))
}

func (p *partition) restore(head state.Head, pages []state.Page) {
	logEnd := p.log.LogEnd()
	if head.Sequence == 0 { // an operator may have set a start offset that the log has not reached yet
		logEnd = state.MaxOffset
	}
	w, err := window.Restore(head.Progress, pages, logEnd)
	if err != nil {
		p.drop(kafkaproto.Faultf(kerr.KafkaStorageError, "the stored share state is unreadable; reset the group's offset: %v", err))
		return
	}
	if p.window = w; head.Sequence == 0 { // a start offset below the log start is no loss
		w.Trim(p.log.LogStart())
	}
	p.writes = checkpoints{stateEpoch: head.StateEpoch, started: head.Sequence, stored: head.Sequence}
	p.refresh()
	p.wake()
}

// checkEpoch reopens the partition if its state was reset or deleted.
func (p *partition) checkEpoch(done func()) {
	p.mu.Lock()
	epoch := p.writes.stateEpoch
	p.mu.Unlock()
	if epoch == 0 { // still loading
		done()
		return
	}
	p.s.send(state.Request{Op: state.Write, Key: p.key, Head: state.Head{StateEpoch: epoch}}, func(resp state.Response) {
		if isFenced(resp.Err) {
			p.whileOpen(func() { p.drop(errReopen) })
		}
		done()
	})
}
