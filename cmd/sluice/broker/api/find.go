package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/keyindex"
	search "github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/replica/engine"
)

// MethodFind is the method of transport.OpenStream by which a broker has the leader of partitions look for
// records: a records.Request, answered by a records.Response.
const MethodFind uint16 = 0x202

const (
	// findWithin bounds the work on one question, whatever the client would wait for.
	// Leaders are asked in parallel, so distance takes only a few round trips of it.
	findWithin = 10 * time.Second
	// findOverrun is how long after the deadline each remaining partition is still searched for one batch.
	// It limits a leader's own work, and findTransfer covers the round trip.
	findOverrun = 250 * time.Millisecond
	// findTransfer is how long after the deadline a leader that is alive may take to send its results, which can be
	// large. It is less than the 10 s that franz-go adds to a request's timeout by default.
	findTransfer = 7 * time.Second
	// findTries is how often a leader is asked that does not answer, or does not lead any more. Each try takes a
	// round trip, so the time for all of them grows with the distance.
	findTries = 5
	// findMost and findBytes bound the records of one answer.
	findMost  = 1000
	findBytes = 8 << 20
	// findsAtOnce bounds the searches that run side by side: producers need the processors as well.
	findsAtOnce = 4
)

// finding is the work on one question.
type finding struct {
	b        *Broker
	q        *records.Query
	topic    *Topic
	field    keyindex.Field
	below    records.Cursor // nil: all partitions from their ends on
	until    time.Time
	limit    int
	parts    []records.Found
	mu       sync.Mutex // guards parts while other brokers answer
	fromMs   int64      // of the latest record's search: older ones are of no interest
	held     int        // bytes of the records in parts, about
	covered  int        // see need
	peerFull bool       // another broker had no memory for its search

	searched bool // a local partition has made progress
}

// Find answers a question about records: from the partitions that this broker leads, and by asking the
// leaders of the others. An answer for which within was too short says where to go on. The answer
// stays charged to the memory.Hold of ctx.
func (b *Broker) Find(ctx context.Context, q records.Query, within time.Duration) (*records.Answer, error) {
	if b.draining.Load() {
		return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "this broker is stopping: try another broker")
	}
	return findWithinBudget(ctx, func(ctx context.Context) (*records.Answer, error) { return b.findAnywhere(ctx, q, within) })
}

func (b *Broker) findAnywhere(ctx context.Context, q records.Query, within time.Duration) (*records.Answer, error) {
	f, partitions, err := b.findWhat(&q, within)
	if err != nil {
		return nil, err
	}
	if q.Files != nil {
		return f.searchFiles(ctx)
	}
	for tries := 1; ; tries++ {
		if partitions = f.round(ctx, partitions); len(partitions) == 0 || f.peerFull || f.late(ctx) {
			break
		}
		for _, n := range partitions { // all of them are noted
			if b.electing(kafkaproto.PartitionID{Topic: f.topic.ID, Partition: n}) {
				tries = 0 // The winner gets all its tries, because it is known before it can serve.
			}
		}
		if tries >= findTries {
			break
		}
		task.Pause(b.Clock, electionLook, nil)
	}
	if f.peerFull {
		return nil, errLookupMemory
	}
	for _, n := range partitions {
		f.follow(ctx, n)
	}
	return f.answer(), nil
}

func findTime(asked time.Duration) time.Duration {
	if asked <= 0 {
		return findWithin
	}
	return min(asked, findWithin)
}

// viewLookupError rejects a lookup in a view. Its text does not name the source.
type viewLookupError struct {
	error
	source string
}

func (e viewLookupError) Unwrap() error { return e.error }

// ExplainLookup adds the source of a view to an error of Find, if the actor may describe the source.
func (b *Broker) ExplainLookup(actor audit.Actor, err error) error {
	if e, ok := errors.AsType[viewLookupError](err); ok && b.Authorizer.Permits(actor, acl.Describe, acl.Topic(e.source)) {
		return kafkaproto.Faultf(kerr.InvalidRequest, "%s, %s", *kafkaproto.Message(err), e.source)
	}
	return err
}

// findWhat checks a question and says which partitions it is about.
func (b *Broker) findWhat(q *records.Query, within time.Duration) (*finding, []int32, error) {
	f := &finding{b: b, q: q, fromMs: q.FromMs, limit: q.Limit}
	f.until = b.Clock.Now().Add(findTime(within))
	var id kafkaproto.TopicID
	var err error
	if q.Topic == "" {
		if id, err = kafkaproto.ParseTopicID(q.TopicID); err != nil {
			return nil, nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
		}
	}
	if f.topic, err = b.topic(q.Topic, id, q.Topic == ""); err != nil {
		what := q.Topic
		if what == "" {
			what = "with id " + q.TopicID
		}
		return nil, nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "topic %s does not exist", what)
	}
	if f.topic.views != nil {
		return nil, nil, viewLookupError{
			kafkaproto.Faultf(kerr.InvalidRequest, "topic %s is a view: look up records in its source", f.topic.Name), f.topic.Config.ViewSource,
		}
	}
	if q.Field == "" && q.At == nil {
		q.Field = records.FieldKey
	}
	if q.At != nil {
		q.Partitions, q.Next = []int32{q.At.Partition}, ""
	} else if f.field, err = keyindex.ParseField(q.Field); err != nil {
		return nil, nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	}
	if f.field.NeedsSchema() {
		if err := b.Controller.Image().FeatureLevel().Require(feature.Level6, "A lookup by field"); err != nil {
			return nil, nil, kafkaproto.Faultf(kerr.InvalidRequest, "%s", *kafkaproto.Message(err))
		}
	}
	if f.limit <= 0 || f.limit > findMost {
		f.limit = findMost
	}
	if q.Latest {
		f.limit = 1
	}
	partitions, err := f.partitions()
	return f, partitions, err
}

// partitions are those to look at: of the latest record's search first the one that Kafka's producers choose
// for its key, since others need not be searched for older ones.
func (f *finding) partitions() ([]int32, error) {
	all := f.q.Partitions
	if len(all) == 0 {
		all = numbers(len(f.topic.Partitions))
	}
	all = withoutRepeats(slices.Clone(all), func(n *int32) int32 { return *n })
	for _, n := range all {
		if n < 0 || int(n) >= len(f.topic.Partitions) {
			return nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "topic %s has partitions 0 to %d, not %d",
				f.topic.Name, len(f.topic.Partitions)-1, n)
		}
	}
	if f.q.Next != "" {
		var err error
		if f.below, err = records.ParseCursor(f.q.Next); err != nil {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
		}
		for n := range f.below {
			if int(n) >= len(f.topic.Partitions) {
				return nil, kafkaproto.Faultf(kerr.InvalidRequest, "next: topic %s has no partition %d", f.topic.Name, n)
			}
		}
		all = slices.DeleteFunc(all, func(n int32) bool { _, ok := f.below[n]; return !ok })
	}
	if f.q.Latest && f.field == keyindex.Key {
		usual := kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: f.q.Value}, len(f.topic.Partitions))
		if i := slices.Index(all, int32(usual)); i > 0 {
			all[0], all[i] = all[i], all[0]
		}
	}
	return all, nil
}

// late tells whether the time is over.
func (f *finding) late(ctx context.Context) bool {
	return ctx.Err() != nil || f.b.draining.Load() || !f.b.Clock.Now().Before(f.until)
}

// round looks at the partitions that somebody leads, and gives the others.
func (f *finding) round(ctx context.Context, partitions []int32) (left []int32) {
	far := make(map[kafkaproto.NodeID][]int32)
	var here []int32
	for _, n := range partitions {
		lead, ok := f.b.knownLeader(kafkaproto.PartitionID{Topic: f.topic.ID, Partition: n})
		p := f.topic.Partitions[n]
		switch {
		case ok && lead.Node == f.b.NodeID && p != nil && p.Leadership().Ready:
			here = append(here, n)
		case ok && lead.Node != f.b.NodeID && f.b.Peers != nil:
			far[lead.Node] = append(far[lead.Node], n)
		default:
			left = append(left, n)
		}
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	for node, list := range far {
		wg.Go(func() {
			again := f.ask(ctx, node, list)
			mu.Lock()
			defer mu.Unlock()
			left = append(left, again...)
		})
	}
	for _, n := range here {
		f.search(ctx, n)
	}
	wg.Wait()
	return left
}

// search looks at a partition of which this broker has a replica.
func (f *finding) search(ctx context.Context, n int32) *records.Found {
	found, err := f.find(ctx, f.topic.Partitions[n])
	if err != nil {
		found = unsearched(err)
	}
	found.Partition.Partition, found.Broker = n, f.b.NodeID
	for i := range found.Records {
		r := &found.Records[i]
		r.ID.Topic, r.ID.Partition, r.Topic, r.Location.Broker = f.topic.ID, n, f.topic.Name, f.b.NodeID
	}
	return f.add(found)
}

// unsearched is what is known of a partition that could not be looked at.
func unsearched(err error) records.Found {
	return records.Found{Partition: records.Partition{
		Broker: -1, Indexed: []records.Range{}, Scanned: []records.Range{},
		Skipped: []records.Skip{{Range: records.Range{To: -1}, Reason: err.Error()}},
	}}
}

func (f *finding) find(ctx context.Context, p *engine.Partition) (records.Found, error) {
	if err := p.Offline(); err != nil {
		return records.Found{}, err
	}
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return records.Found{}, err
	}
	need := func(n int) error { return f.need(ctx, n) }
	if f.q.At != nil {
		return whenLoaded(ctx, f.b, f.until, func() (records.Found, error) {
			return p.Log().FindRecords(p.HighWatermark(), search.Question{
				At: &f.q.At.Offset, Uncommitted: f.q.Uncommitted, NoValues: f.q.NoValues, Need: need, Request: ctx,
			})
		})
	}
	if found, ok := f.postpone(p); ok {
		return found, nil
	}
	leave := f.b.enterFind(ctx)
	defer func() { leave() }()
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return records.Found{}, err
	}
	f.searched = true
	q := search.Question{
		Field: f.field, Value: f.q.Value, Window: f.q.Window, Below: f.below[p.ID().Partition],
		Uncommitted: f.q.Uncommitted, NoValues: f.q.NoValues, Limit: f.limit, MaxBytes: findBytes,
		Stop: func() bool { return f.late(ctx) }, Need: need, Request: ctx,
		Wait: func(pending *segment.PendingError) bool {
			leave()
			defer func() { leave = f.b.enterFind(ctx) }()
			return f.b.awaitLoad(ctx, pending, f.until) == nil
		},
	}
	f.mu.Lock()
	q.FromMs = f.fromMs
	f.mu.Unlock()
	return p.Log().FindRecords(p.HighWatermark(), q)
}

// enterFind waits for a place among the searches that run, or for the end of the context.
func (b *Broker) enterFind(ctx context.Context) (leave func()) {
	turn, _ := b.finds.ReserveContext(ctx, 1) // The search itself reports an ended context.
	return turn.Release
}

// postpone leaves a partition to the next request when this one is well past its deadline. A first search of a
// partition with an open transaction is not postponed, because later requests do not look for undecided records.
func (f *finding) postpone(p *engine.Partition) (records.Found, bool) {
	if !f.searched || f.b.Clock.Now().Before(f.until.Add(findOverrun)) {
		return records.Found{}, false
	}
	src, below := sourceOf(p), f.below[p.ID().Partition]
	if below == 0 && (f.q.Uncommitted || src.LastStable == src.HighWatermark) {
		below = src.HighWatermark
	}
	return records.Found{Below: below, Unfinished: true, Partition: records.Partition{
		LogStart: p.LogStart(), HighWatermark: src.HighWatermark, LastStable: src.LastStable,
		Indexed: []records.Range{}, Scanned: []records.Range{}, Skipped: []records.Skip{},
	}}, below > 0
}

// add takes in what a partition has given. Of many records only as many are kept as one answer holds.
func (f *finding) add(found records.Found) *records.Found {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.parts = append(f.parts, found)
	for i := range found.Records {
		f.held += found.Records[i].Bytes()
		if f.q.Latest {
			f.fromMs = max(f.fromMs, found.Records[i].Timestamp)
		}
	}
	if f.held > 2*findBytes {
		f.held = 0
		for _, r := range records.Trim(f.parts, f.limit, findBytes) {
			f.held += r.Bytes()
		}
	}
	return &f.parts[len(f.parts)-1]
}

// follow looks at a partition for which no leader has returned results: a follower shows what it has.
func (f *finding) follow(ctx context.Context, n int32) {
	none := fmt.Errorf("%s-%d has no leader", f.topic.Name, n)
	if lead, ok := f.b.knownLeader(f.topic.PartitionID(n)); ok && lead.Node != f.b.NodeID {
		none = fmt.Errorf("the request to broker %d, which leads %s-%d, failed or timed out", lead.Node, f.topic.Name, n)
	}
	if p := f.topic.Partitions[n]; p == nil || p.Offline() != nil {
		found := unsearched(none)
		found.Partition.Partition = n
		f.add(found)
		return
	}
	found := f.search(ctx, n)
	f.mu.Lock()
	defer f.mu.Unlock()
	found.Follower = true
	found.Skipped = append(found.Skipped, records.Skip{
		Range: records.Range{From: found.HighWatermark, To: -1}, Reason: none.Error() + "; the results come from a follower and may be incomplete",
	})
}

func (f *finding) answer() *records.Answer {
	a := records.Merge(f.parts, f.q.Latest, f.limit, findBytes)
	a.Topic, a.TopicID, a.Field = f.topic.Name, f.topic.ID.String(), f.q.Field
	return a
}

// ask has another broker look at partitions that it leads, and gives those that it does not.
func (f *finding) ask(ctx context.Context, node kafkaproto.NodeID, partitions []int32) (left []int32) {
	answer, err := f.askOne(ctx, node, partitions)
	if err != nil {
		f.b.Log.Debug("record lookup on another broker failed", "node", int32(node), "topic", f.topic.Name, "error", err)
		return partitions
	}
	next, err := records.ParseCursor(answer.Next)
	if err != nil {
		return partitions
	}
	for _, p := range answer.Partitions {
		if p.Broker < 0 { // it does not lead it any more
			left = append(left, p.Partition)
			continue
		}
		below, more := next[p.Partition]
		found := records.Found{Partition: p, Below: below, Unfinished: more && answer.Unfinished}
		for _, r := range answer.Records {
			if r.ID.Partition == p.Partition {
				found.Records = append(found.Records, r)
			}
		}
		f.add(found)
	}
	return left
}

func (f *finding) askOne(ctx context.Context, node kafkaproto.NodeID, partitions []int32) (*records.Answer, error) {
	left := f.until.Sub(f.b.Clock.Now())
	ctx, cancel := context.WithTimeout(ctx, left+findTransfer)
	defer cancel()
	overdue := f.b.Clock.AfterFunc(left+time.Second, func() {
		if !f.b.up(node) {
			cancel()
		}
	})
	defer overdue.Stop()
	req := records.Request{TimeoutMillis: int32(max(left.Milliseconds(), 1)), Query: *f.q}
	req.Query.Partitions, req.Query.Limit = partitions, f.limit
	if f.below != nil {
		next := make(records.Cursor)
		for _, n := range partitions {
			next[n] = f.below[n]
		}
		req.Query.Next = next.String()
	}
	r, err := f.b.Peers.OpenStream(ctx, node, MethodFind, req.AppendTo(nil))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	resp, err := readPeerResponse(ctx, r)
	if err != nil {
		return nil, err
	}
	if resp.ErrorMessage != nil && *resp.ErrorMessage == memory.ErrFull.Error() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.peerFull = true
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil || resp.Answer == nil {
		return nil, fmt.Errorf("remote lookup failed: %w", errors.Join(err, errNoAnswer))
	}
	return resp.Answer, nil
}

var errNoAnswer = errors.New("no response")

// findLed searches the partitions that this broker leads, and no others.
func (b *Broker) findLed(ctx context.Context, q records.Query, within time.Duration) (*records.Answer, error) {
	f, partitions, err := b.findWhat(&q, within)
	if err != nil {
		return nil, err
	}
	for _, n := range partitions {
		if p := f.topic.Partitions[n]; p != nil && p.Leadership().Leading && p.Leadership().Ready {
			f.search(ctx, n)
			continue
		}
		found := unsearched(kerr.NotLeaderForPartition)
		found.Partition.Partition = n
		f.add(found)
	}
	return f.answer(), nil
}
