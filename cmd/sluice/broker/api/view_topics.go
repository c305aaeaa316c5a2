package api

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
)

// A view topic is served by the leaders of its source: its partitions are the source's, and what is read from
// them goes through package view.

// openViews gives a topic its views of the source's partitions. A filter that does not compile was written by
// a later release: the topic is not served then.
func (b *Broker) openViews(t *Topic, filter string) bool {
	if old := b.topics.Load(); old != nil && old.byID[t.ID] != nil {
		t.filter = old.byID[t.ID].filter
	} else {
		var err error
		if t.filter, err = selector.Compile(filter); err != nil {
			b.Log.Error("failed to compile the view's filter; the view is unavailable on this broker; upgrade the broker",
				"topic", t.Name, "filter", filter, "error", err)
			return false
		}
	}
	t.views = make([]*view.Partition, len(t.Partitions))
	for n, p := range t.Partitions {
		if p != nil {
			id := kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}
			t.views[n] = b.Views.Open(id, t.filter, p.Log(), &t.Stats.View)
		}
	}
	return true
}

// keepViews has what is known of deleted views forgotten.
func (b *Broker) keepViews(old, next *topicTable) {
	if b.Views == nil || old != nil && !old.hasViews() && !next.hasViews() {
		return
	}
	b.Views.Keep(func(id kafkaproto.TopicID) bool {
		t := next.byID[id]
		return t != nil && t.views != nil
	})
}

func (t *topicTable) hasViews() bool {
	for _, x := range t.byID {
		if x.views != nil {
			return true
		}
	}
	return false
}

// ViewEnd is the end of partition n of a view, if this broker leads it and the budget reaches; isView is false for
// other topics.
func (b *Broker) ViewEnd(id kafkaproto.TopicID, n int32, budget *view.Budget) (end kafkaproto.Offset, known, isView bool) {
	t, err := b.topic("", id, true)
	if err != nil || t.views == nil {
		return 0, false, false
	}
	p, err := t.partition(n)
	if err != nil || p.Offline() != nil {
		return 0, false, true
	}
	end, known, err = t.views[n].End(false, sourceOf(p), budget)
	return end, known && err == nil, true
}

func sourceOf(p *engine.Partition) view.Source {
	hw := p.HighWatermark()
	return view.Source{HighWatermark: hw, LastStable: min(hw, p.LastStable())}
}

// scanning is what a fetch does with the views in it: one evaluation looks through so much, and while nothing
// was found another one follows.
type scanning struct {
	budget     *view.Budget // of the evaluation that runs
	unfinished bool
	pause      time.Duration // before the next evaluation
	bytes      int           // of the records found in this evaluation
	again      bool          // another evaluation is on its way
}

func (s *scanning) done() {
	if s.budget != nil {
		s.budget.Done()
		s.budget = nil
	}
}

// Between two looks of a fetch through a view; longer when others had all places.
const (
	scanPause    = time.Millisecond
	crowdedPause = 10 * time.Millisecond
	memoryPause  = 100 * time.Millisecond // when the records found did not fit in the memory budget
	schemaPause  = 250 * time.Millisecond // when a record names an unknown schema
)

// scanOn has a fetch that waits look on where it has stopped. The caller holds the op's lock.
func (op *fetchOp) scanOn() {
	if !op.scanning.unfinished || op.scanning.again || op.watch == nil {
		return
	}
	op.scanning.again = true
	op.b.Clock.AfterFunc(op.scanning.pause, func() {
		op.b.spawn(func() {
			op.mu.Lock()
			op.scanning.again = false
			op.mu.Unlock()
			op.evaluate(false)
		})
	})
}

// readView reads one partition of a view. What it waits for is counted as filtered.
func (op *fetchOp) readView(res *fetchResult, t *Topic, p *engine.Partition, left int, first bool) error {
	if err := p.Offline(); err != nil {
		return err
	}
	// A new leader's high watermark may still be low, and the consumer would be told that it is at the end.
	if _, err := t.partition(res.part.partition); err != nil {
		return err
	}
	if op.scanning.budget == nil {
		op.scanning.budget = op.b.Views.Budget()
		op.scanning.budget.Request = op.r.Conn.Context()
	}
	a, err := t.views[res.part.partition].Fetch(view.Query{
		Offset: res.part.offset, Committed: op.iso == engine.ReadCommitted,
		MaxBytes: max(min(left, int(res.part.maxBytes)), 0), MinOne: first,
	}, sourceOf(p), op.scanning.budget)
	if err != nil {
		return err
	}
	res.hw, res.lso, res.logStart = a.HighWatermark, a.LastStable, a.Start
	switch s := &op.scanning; {
	case a.Pending != nil:
		op.awaitLoad(res.part, a.Pending)
		op.failed(t, res.part, errLoading)
	case a.Unfinished && s.budget.AwaitsSchema():
		s.retryAfter(schemaPause)
	case a.Unfinished && s.budget.Crowded():
		s.retryAfter(crowdedPause)
	case a.Unfinished:
		s.retryAfter(scanPause)
	case !s.reserve(res, len(a.Records)):
		s.retryAfter(memoryPause)
		op.failed(t, res.part, errNoMemory)
	default:
		res.filtered, res.more = a.Records, a.More
	}
	return nil
}

func (s *scanning) retryAfter(pause time.Duration) { s.unfinished, s.pause = true, max(s.pause, pause) }

// reserve charges n bytes of a view's records to the memory budget. Unlike a file range they stay in memory until the
// client has read them. As in any fetch response, the first maxInlined bytes are free.
func (s *scanning) reserve(res *fetchResult, n int) (ok bool) {
	if s.bytes += n; n == 0 || s.bytes <= maxInlined {
		return true
	}
	// The cap lets a batch of any size through, even though the request holds a reservation of its own.
	res.reserved, ok = memory.Requests.TryReserve(min(n, memory.MaxDecoded()/2))
	return ok
}

// viewPatience is how long ListOffsets waits until a view was looked through. Clients ask again then.
const viewPatience = 5 * time.Second

// namesView tells whether one of the topics asked for is a view: its end may have to be looked for.
func (b *Broker) namesView(req *kmsg.ListOffsetsRequest) bool {
	for i := range req.Topics {
		if t, err := b.topic(req.Topics[i].Topic, kafkaproto.TopicID{}, false); err == nil && t.views != nil {
			return true
		}
	}
	return false
}

// listView is listOne for a view. An end is told when it is known, and not before: a reader that goes by one
// that is too low would leave records out.
func (b *Broker) listView(
	rp *kmsg.ListOffsetsResponseTopicPartition, v *view.Partition, p *engine.Partition, timestamp int64,
	iso engine.Isolation, budget *view.Budget,
) error {
	if budget == nil { // the view was created after the request arrived
		return view.ErrUnfinished
	}
	committed, epoch := iso == engine.ReadCommitted, p.LeaderEpoch()
	found := func(o view.Found, err error) error {
		if err == nil && o.Found {
			rp.Offset, rp.Timestamp, rp.LeaderEpoch = int64(o.Offset), o.Timestamp, int32(o.Epoch)
		}
		return err
	}
	switch timestamp {
	case listLatest:
		end, known, err := v.End(committed, sourceOf(p), budget)
		if err == nil && !known {
			err = view.ErrUnfinished
		}
		if err != nil {
			return err
		}
		rp.Offset, rp.LeaderEpoch = int64(end), int32(epoch)
	case listEarliest, listEarliestLocal:
		start, err := v.StartWithin(budget)
		if err != nil {
			return err
		}
		rp.Offset, rp.LeaderEpoch = int64(start), int32(p.Log().EpochOf(start))
	case listLastTiered, listEarliestUpload:
	case listMaxTimestamp:
		return found(v.MaxTimestamp(committed, sourceOf(p), budget))
	default:
		return found(v.OffsetForTime(timestamp, committed, sourceOf(p), budget))
	}
	return nil
}

// notYet is the answer of a leader that does not know the end that was asked for (KIP-207): who gets it asks
// again.
func notYet(version int16) error {
	if version < 5 {
		return kerr.LeaderNotAvailable
	}
	return kerr.OffsetNotAvailable
}

// viewFault returns the error code for an unfinished lookup. One that waits for object storage times out, as on the
// source topic. It does not wait for the download to fail, which would delay the other topics of the request.
func viewFault(err error, version int16, budget *view.Budget) error {
	switch {
	case !errors.Is(err, view.ErrUnfinished):
		return err
	case budget != nil && budget.Stalled():
		return kerr.RequestTimedOut
	}
	return notYet(version)
}
