package share

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// open returns a share partition, which may still be loading. With create, a group that has no state for the
// partition gets a start offset.
func (s *Service) open(key state.Key, create bool) (*partition, error) {
	return s.openBy(nil, key, create)
}

func (s *Service) openBy(u *usage.User, key state.Key, create bool) (*partition, error) {
	if p := s.partitions.get(key); p != nil {
		return p, nil
	}
	topic, log, err := s.ledLog(key.ID)
	if err != nil {
		return nil, err
	}
	p := &partition{s: s, key: key, topic: topic.Name, log: log, epoch: log.LeaderEpoch(), rules: s.rulesOf(topic, key.Group, s.settings(key.Group))}
	if p.reader, err = source.NewReader(log.Log(), p.rules, &s.partitions.cached); err != nil {
		return nil, err
	}
	p.waiting.watcher, p.openedAt = engine.NewWatcher(p.wake), s.now().Steady
	p.mu.Lock()
	defer p.mu.Unlock()
	if added, err := s.partitions.add(p, u); added != p {
		return added, err
	}
	log.Watch(p.waiting.watcher)
	latest := log.HighWatermark() // records produced while the state is being created are delivered
	p.load(func() {
		if create {
			p.request(state.Request{Op: state.CheckGroup}, p.orDrop(func(state.Response) { p.create(latest) }))
		} else {
			p.drop(errReopen)
		}
	})
	return p, nil
}

// load reads the stored head, and opens it once it describes this log (Q6). If there is none, it calls missing.
func (p *partition) load(missing func()) {
	p.request(state.Peek(p.key), func(resp state.Response) {
		i, found := findEntry(resp.Entries, p.key.ID)
		switch {
		case resp.Err != nil && !errors.Is(resp.Err, state.ErrNoState):
			p.drop(resp.Err)
		case !found:
			missing()
		case resp.Entries[i].LeaderEpoch > p.epoch:
			p.restartIfLeading(resp.Entries[i].Head)
		case provenEnd(resp.Entries[i].Head, p.log) < resp.Entries[i].End:
			p.truncate(resp.Entries[i].LeaderEpoch)
		default:
			p.openIn(p.epoch, p.restore)
		}
	})
}

// reload is load for a state that is known to exist.
func (p *partition) reload() { p.load(func() { p.drop(errReopen) }) }

// request sends a request about the partition and retries while its destination is unavailable. It calls then with
// the lock held, unless the partition has been dropped. Its second only spaces the checks for that, and ends no call.
func (p *partition) request(r state.Request, then func(state.Response)) {
	if r.Op != state.List {
		r.Key = p.key
	}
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
		search := store.TimeSearch{Log: p.log.Log(), Request: &p.reader.Turn}
		at, err := search.OffsetForTime(max(0, p.s.now().Wall-settings.ResetDuration.Milliseconds()), p.log.HighWatermark())
		if p.afterMemory(func() { p.create(latest) }) {
			return
		}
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
	p.request(state.Request{Op: state.Create, Head: head}, p.orDrop(func(resp state.Response) {
		p.readPages(storedState{Head: resp.Head}, p.restore)
	}))
}

// storedState is an opened head with its pages.
type storedState struct {
	state.Head
	pages []state.Page
	// recovered is true if the coordinator's log may have lost pages.
	recovered bool
}

// openIn fences earlier writers, stores a leader epoch in the head, and reads the state.
func (p *partition) openIn(epoch kafkaproto.LeaderEpoch, then func(storedState)) {
	p.request(state.Request{Op: state.Open, Head: state.Head{LeaderEpoch: epoch}}, p.orDrop(func(resp state.Response) {
		p.readPages(storedState{Head: resp.Head}, then)
	}))
}

func (p *partition) readPages(s storedState, then func(storedState)) {
	if s.Start >= s.Paged {
		then(s)
		return
	}
	r := state.Request{Op: state.ReadPages, Head: state.Head{StateEpoch: s.StateEpoch}}
	if n := len(s.pages); n > 0 {
		r.Head.Start = s.pages[n-1].Base + 1
	}
	p.request(r, p.orDrop(func(resp state.Response) {
		if s.pages, s.recovered = append(s.pages, resp.Pages...), wasRecovered(resp.Head.LeaderEpoch); resp.More {
			p.readPages(s, then)
		} else {
			then(s)
		}
	}))
}

// windowOf returns a stored state without the offsets from end on. It drops the partition if it returns nil.
func (p *partition) windowOf(s storedState, end kafkaproto.Offset) *window.Window {
	if s.recovered && !window.Complete(s.Progress, s.pages) {
		p.warn(meta.ShareGroupState+" has lost a part of the group's state; finished records may be delivered again", "from", int64(s.Start))
		end = min(end, s.Start)
	}
	w, err := window.Restore(s.Progress, s.pages, end)
	if err != nil {
		p.drop(kafkaproto.Faultf(kerr.KafkaStorageError, "the stored share state is unreadable; reset the group's offset: %v", err))
	}
	return w
}

func (p *partition) restore(s storedState) {
	head, logEnd := s.Head, p.log.LogEnd()
	if head.Sequence == 0 { // an operator may have set a start offset that the log has not reached yet
		logEnd = state.MaxOffset
	}
	w := p.windowOf(s, logEnd)
	if w == nil {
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
