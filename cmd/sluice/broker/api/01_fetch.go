package api

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// fetch answers key 1, versions 4 to 18: byte ranges of batches below the high watermark, or
// below the last stable offset for read_committed.
//
// v5 brings the log start, v7 sessions, v9 leader epochs, v11 the rack and followers that serve (KIP-392),
// v12 diverging epochs, v13 topic ids; 15, 17 and 18 change replica fields only. A fetch that finds too
// little waits until enough came, an error shows, or its time is over (row 28). ACL: Read Topic.
func (b *Broker) fetch(r *Request) {
	req := r.Body.(*kmsg.FetchRequest)
	b.Stats.All.FetchRequests.Add(1)
	cfg := b.Config.Broker()
	fc, err := b.sessions.begin(req, b.Clock.Now(), cfg.FetchSessionSlots)
	if err == nil && fc.session != nil && len(req.Topics) > 0 {
		err = b.sessions.charge(r.sessionUser(), fc, b.Clock.Now())
	}
	if err != nil {
		resp := kmsg.NewPtrFetchResponse()
		resp.ErrorCode = kafkaproto.Code(err)
		r.Respond(resp)
		return
	}
	r.Info().sent.confirm(fc.parts)
	op := &fetchOp{b: b, r: r, fc: fc, iso: engine.Isolation(req.IsolationLevel)}
	op.maxBytes = min(int(req.MaxBytes), cfg.FetchMaxBytes, maxFetchBytes)
	op.minBytes = min(int(req.MinBytes), op.maxBytes) // more can never come
	op.sentByRack = cfg.SelectByRack && req.Rack != "" && req.Rack == cfg.Rack
	op.keepsReplica = cfg.SelectByRack && req.Rack != "" && r.referralClient().Is(referral.KeepsReplica)
	if req.Rack != "" && req.Rack != cfg.Rack {
		op.crossRack = b.crossRackCounter(cfg.Rack, req.Rack)
		if cfg.SelectByRack {
			op.near = op.candidates(req.Rack)
		}
	}
	if op.overQuota = r.overFetchQuota(); op.overQuota {
		op.maxBytes = 0
	}
	if op.overQuota || op.waitLeft() <= 0 || len(fc.parts) == 0 {
		op.evaluate(true)
		return
	}
	if op.evaluate(false) {
		return
	}
	op.park()
}

// maxFetchBytes bounds fetch.max.bytes, so that an answer stays below what a frame can hold.
const maxFetchBytes = 1 << 30

// fetchResult is one partition's part of an answer.
type fetchResult struct {
	part      *fetchPart
	topic     *Topic
	code      int16
	hw        kafkaproto.Offset
	lso       kafkaproto.Offset
	logStart  kafkaproto.Offset
	aborted   []store.AbortedTxn
	diverging *epochEnd
	leader    *leaderHint // set where the answer tells the leader (KIP-951)
	records   store.Range
	filtered  []byte             // of a view, in the place of records
	reserved  memory.Reservation // for filtered
	committed bool               // read_committed: the aborted list is sent
	remote    bool               // the error is a failure of object storage
	more      bool               // readable records follow in the next segment
	referred  bool               // this broker has nothing more for the consumer, and the response is paced
	preferred *kafkaproto.NodeID // whom to read from instead
}

var fetchResults slicePool[fetchResult]

type epochEnd struct {
	epoch kafkaproto.LeaderEpoch
	end   kafkaproto.Offset
}

func (r *fetchResult) size() int { return r.records.Len + len(r.filtered) }

// release frees the file range or the memory that holds the records.
func (r *fetchResult) release() {
	r.records.Release()
	r.reserved.Release()
	r.filtered = nil
}

// prefer sends the consumer to another replica, without records.
func (r *fetchResult) prefer(replica kafkaproto.NodeID, p *engine.Partition) {
	r.preferred, r.committed = &replica, false
	r.hw, r.lso, r.logStart = p.HighWatermark(), p.LastStable(), p.LogStart()
}

// fetchOp is one fetch on its way; when it is parked it watches its partitions.
type fetchOp struct {
	b                  *Broker
	r                  *Request
	fc                 *fetchContext
	minBytes, maxBytes int
	overQuota          bool // the response has no records
	sentByRack         bool // a leader may have sent the consumer to this broker
	keepsReplica       bool // the consumer may stay at this broker after it has stopped
	iso                engine.Isolation
	near               []kafkaproto.NodeID // the brokers in the consumer's rack, where it is to be sent there
	crossRack          *atomic.Int64       // counts the response, if the consumer is in another rack

	mu       sync.Mutex // one evaluation at a time
	done     bool
	results  []fetchResult // of the evaluation that runs; its memory serves the next one
	electing bool          // a partition is about to be led by another broker
	judging  bool          // this evaluation checks that the followers are current
	scanning scanning      // of views
	loads    fetchLoads
	checked  uint64      // the session's marks before the last check of all partitions
	watch    *fetchWatch // set once it is parked; no longer its own when it is done
	timer    clock.Timer
	deadline time.Duration // of the timer, by Clock.Steady
}

// park registers with every partition, then looks once more so that no move is missed (E4). The
// wait ends when there is enough, at its deadline, or with the connection.
func (op *fetchOp) park() {
	op.mu.Lock()
	if !op.fc.full {
		op.watch = op.fc.session.watch.take()
	}
	if op.watch == nil {
		op.watch = &fetchWatch{}
	}
	op.mu.Unlock()
	op.r.Info().park(op)
	if op.b.draining.Load() { // Drain says so first, and then looks for who waits
		op.evaluate(true)
		return
	}
	if op.r.place.postponed && op.r.isOrphaned() { // Broker.Closed may have looked before it parked.
		op.abandon()
		return
	}
	op.mu.Lock()
	if op.done { // by Drain
		op.mu.Unlock()
		return
	}
	op.watch.attach(op)
	wait := max(op.waitLeft(), 0)
	op.deadline = op.b.Clock.Steady() + wait
	op.timer = op.b.Clock.AfterFunc(wait, func() { op.evaluate(true) })
	op.mu.Unlock()
	op.evaluate(false)
}

// evaluate reads all partitions and answers if that is enough or final; it reports whether the
// request is answered.
func (op *fetchOp) evaluate(final bool) bool {
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.done {
		return true
	}
	if op.r.metering != nil {
		defer op.r.chargeTime(op.b.Clock.Steady())
	}
	enough := op.readAll(final)
	if op.electing && !final {
		enough = false
		op.b.Clock.AfterFunc(electionLook, func() { op.evaluate(false) })
	}
	if !enough && !final {
		op.scanOn()
	}
	if !enough && !final {
		for i := range op.results {
			op.results[i].release()
		}
		return false
	}
	op.endLocked()
	if op.dismiss() {
		return true
	}
	op.respond(op.fc.filter(op.results))
	return true
}

// abandon ends a wait whose connection is gone: nobody reads the answer.
func (op *fetchOp) abandon() {
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.done {
		op.endLocked()
		op.r.Nothing()
	}
}

// endLocked takes the wait apart; the caller answers.
func (op *fetchOp) endLocked() {
	op.done = true
	if op.watch == nil {
		return
	}
	op.r.Info().unpark(op)
	if op.timer != nil {
		op.timer.Stop()
	}
	if op.loads.backoff != nil {
		op.loads.backoff.Stop()
	}
	op.watch.detach(op)
}

// readAll reads each partition in the session's order within the byte limits, and says whether
// that is an answer: at once when there are min_bytes, when a partition is in error, has diverged,
// or goes on in another segment, where waiting would bring nothing. A partition that is not known
// does not end the wait beside one that is (docs/contributing/behaviour.md, row 28).
func (op *fetchOp) readAll(final bool) (enough bool) {
	if op.results == nil {
		op.results = fetchResults.get(op.fc.named)
	}
	op.results, op.electing, op.loads.pending = op.results[:0], false, false
	op.scanning.unfinished, op.scanning.pause, op.scanning.bytes = false, 0, 0
	defer op.scanning.done()
	left, total, unknown := op.maxBytes, 0, 0
	op.judging = op.judgementDue(final)
	maySkip := op.maySkip()
	onlyMarked := maySkip && op.trustMarks(final)
	mostlyIdle := op.fc.full && op.near == nil && op.isValid()
	var topics readableTopics
	for _, part := range op.fc.parts {
		if onlyMarked && part.slot.marked.Load() <= op.checked {
			continue
		}
		t, err := topics.lookup(op, part)
		if maySkip {
			if err == nil && op.unchanged(t, part) {
				continue
			}
			op.fc.session.mark(part.slot) // for the next evaluation
		}
		op.results = append(op.results, fetchResult{}) // A literal with values would be built first, and then copied.
		res := &op.results[len(op.results)-1]
		res.part = part
		res.hw, res.lso, res.logStart = -1, -1, -1
		res.committed = op.iso == engine.ReadCommitted
		if mostlyIdle && err == nil && op.readIdle(res, t) {
			continue
		}
		op.readOne(res, t, err, left, total == 0 && !op.overQuota)
		n := res.size()
		if left -= n; !isEmptyBatch(res.records) {
			total += n
		}
		switch {
		case res.unknown():
			unknown++
		case res.referred:
			op.endWaitAfter(referralPause)
		case res.remote:
			op.backOff()
		case res.code != 0 || res.diverging != nil || res.more || res.preferred != nil:
			enough = true
		}
	}
	// Another evaluation would spend its scan budget on the same records again.
	enough = enough || total > 0 && op.scanning.unfinished
	return enough || total >= op.minBytes && (total > 0 || !op.loads.pending) || unknown == len(op.fc.parts)
}

// unknown reports whether the partition is not known here, or hidden from the client.
func (r *fetchResult) unknown() bool {
	return r.code == kerr.UnknownTopicOrPartition.Code || r.code == kerr.UnknownTopicID.Code ||
		r.code == kerr.TopicAuthorizationFailed.Code
}

// readOne reads one partition. The first that has records gives one whole batch even above all
// limits (KIP-74); a later one that cannot fit a batch gives none. t and err are the result of its authorization.
func (op *fetchOp) readOne(res *fetchResult, t *Topic, err error, left int, first bool) {
	if err == nil {
		res.topic = t
		err = op.refer(res, t, op.readPartition(res, t, left, first))
	}
	if op.r.Version >= 16 && err != nil {
		res.leader = op.b.currentLeader(op.r.referralClient(), t, res.part.partition, err)
	}
	if t != nil && errors.Is(err, kerr.NotLeaderForPartition) && !op.asBroker() &&
		op.b.electing(t.PartitionID(res.part.partition)) {
		op.electing = true
	}
	if err != nil && t != nil {
		op.failed(t, res.part, err)
	} else if err == nil && res.records.Len+len(res.filtered) > 0 {
		op.b.failures.forget(readAt(t, res.part))
	}
	res.code, res.remote = retriedCode(kmsg.Fetch, kafkaproto.Code(err)), errors.Is(err, segment.ErrUnavailable)
}

// asBroker reports whether who asks calls itself a broker.
func (op *fetchOp) asBroker() bool {
	req, ok := op.r.Body.(*kmsg.FetchRequest)
	return ok && (req.ReplicaID >= 0 || req.ReplicaState.ID >= 0)
}

// readPartition fills in a result. A new check needs its counterpart in idle.
func (op *fetchOp) readPartition(res *fetchResult, t *Topic, left int, first bool) error {
	part := res.part
	p, err := t.readable(part.partition, op.r.Version)
	if err != nil {
		return err
	}
	if op.asBroker() {
		return kafkaproto.Faultf(kerr.NotLeaderForPartition, "replica fetches of %s are not supported: brokers "+
			"replicate over peer connections", p.TP())
	}
	if op.iso != engine.ReadUncommitted && op.iso != engine.ReadCommitted {
		return kafkaproto.Faultf(kerr.InvalidRequest, "invalid isolation level %d", op.iso)
	}
	if part.maxBytes < 0 || op.maxBytes < 0 {
		return kafkaproto.Faultf(kerr.InvalidRequest, "negative byte limit")
	}
	if err := p.CheckEpoch(part.currentEpoch); err != nil {
		return err
	}
	if leader, ok := op.leaderBeforeStop(t, p, part); ok {
		res.prefer(leader, p)
		return nil
	}
	if op.exhaustsReplica(p, part) {
		return errOutdatedReplica
	}
	if part.offset > p.LogEnd() && !p.Leadership().Ready {
		return notHere(p, part)
	}
	// A view is served by the leaders alone. Below the log start, a follower would send the client back here.
	mayRedirect := op.near != nil && t.views == nil && part.offset >= p.LogStart()
	if mayRedirect {
		if n, ok := p.Nearest(op.near, part.offset); ok {
			res.prefer(n, p)
			return nil // and nothing is read here
		}
	}
	if part.lastEpoch >= 0 {
		if err := diverged(p, part, res); err != nil || res.diverging != nil {
			return err
		}
	}
	if mayRedirect && p.NearestIsDue(op.near, part.offset) {
		op.endWaitAfter(nearestLook)
		res.hw, res.lso, res.logStart = p.HighWatermark(), p.LastStable(), p.LogStart()
		return nil
	}
	if t.views != nil {
		return op.readView(res, t, p, left, first)
	}
	rd, err := op.readOrSkip(t, p, part.offset, max(min(left, int(part.maxBytes)), 0), first)
	if pending := segment.AsPending(err); pending != nil {
		op.awaitLoad(part, pending)
		op.failed(t, part, errLoading)
		rd.More = false // set if only the aborted transactions were missing
	} else if err != nil {
		return err
	}
	res.records, res.hw, res.lso, res.logStart = rd.Range, rd.HighWatermark, rd.LastStable, rd.LogStart
	res.aborted, res.more = rd.Aborted, rd.More
	return nil
}

// notHere is a follower's answer for what it has not got yet, or never will: it cannot tell. Nor can a leader that is
// not ready: it may be elected while its full disk holds up what others have written and shown. Kafka's followers say
// OFFSET_OUT_OF_RANGE, at which a consumer that takes them for the leader begins anew elsewhere.
func notHere(p *engine.Partition, part *fetchPart) error {
	return kafkaproto.Faultf(kerr.OffsetNotAvailable, "offset %d of %s is not on this replica yet, whose log ends at %d",
		part.offset, p.TP(), p.LogEnd())
}

// diverged compares the epoch of the last record the client has with our log: where that epoch
// ended here before the fetch offset, the client's tail is not ours (row 35).
func diverged(p *engine.Partition, part *fetchPart, res *fetchResult) error {
	epoch, end := p.EpochEnd(part.lastEpoch)
	if epoch == kafkaproto.NoEpoch || end < 0 {
		if !p.Leadership().Ready {
			return notHere(p, part)
		}
		return kafkaproto.Faultf(kerr.OffsetOutOfRange,
			"last fetched epoch %d of %s is above the current one", part.lastEpoch, p.TP())
	}
	if epoch < part.lastEpoch || end < part.offset {
		res.diverging = &epochEnd{epoch, end}
		hw := p.HighWatermark()
		res.hw, res.lso, res.logStart = hw, p.LastStable(), p.LogStart()
	}
	return nil
}
