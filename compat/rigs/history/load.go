package history

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// Options say which clients run. The topics exist already.
type Options struct {
	// Seeds are addresses of brokers. With more than one, clients wait for a broker that does not answer
	// for a second or two and no longer.
	Seeds []string
	// Places are the partitions that are written, and read from their first offset on.
	Places []Place
	// Seed decides what is sent and when.
	Seed uint64
	// Writers are idempotent producers. FirstWriter numbers them: who writes to a topic that was made
	// anew must not be taken for who wrote to the one before.
	Writers     int
	FirstWriter int32
	// Rate is how many records a second each writer sends at most; 0: as many as are taken.
	Rate int
	// Members read everything as one group and commit what they have read. Readers read everything, each
	// by itself.
	Members, Readers int
}

// Group is the consumer group of the members.
const Group = "members"

// Load is all the clients of a run.
type Load struct {
	o Options
	r *recorder

	writing  context.Context // ends the writers
	reading  context.Context // ends members and auditors
	stopping []context.CancelFunc
	writers  sync.WaitGroup
	readers  sync.WaitGroup

	mu   sync.Mutex
	errs []error
}

// Start starts writers, members and auditors. Stop ends them.
func Start(o Options) *Load {
	l := &Load{o: o, r: newRecorder()}
	var stopWriting, stopReading context.CancelFunc
	l.writing, stopWriting = context.WithCancel(context.Background())
	l.reading, stopReading = context.WithCancel(context.Background())
	l.stopping = []context.CancelFunc{stopWriting, stopReading}
	for i := range o.Writers {
		id := o.FirstWriter + int32(i)
		w := &writer{l: l, id: id, rng: rand.New(rand.NewPCG(o.Seed, uint64(id))), next: map[Place]int64{}}
		if i == 0 {
			w.life = 300
		}
		l.writers.Go(w.run)
	}
	for range o.Members {
		l.readers.Go((&member{l: l, sessions: map[Place]*Session{}}).run)
	}
	for range o.Readers {
		l.readers.Go(l.read)
	}
	if o.Members > 0 {
		l.readers.Go(l.auditCommitted)
	}
	l.readers.Go(l.auditLatest)
	return l
}

// StopWriters ends the writers and waits until every record has its answer.
func (l *Load) StopWriters() {
	l.stopping[0]()
	l.writers.Wait()
}

// Stop ends everything and returns what the clients failed with.
func (l *Load) Stop() []error {
	l.StopWriters()
	l.stopping[1]()
	l.readers.Wait()
	return l.errs
}

// Acked is how many records were acknowledged.
func (l *Load) Acked() int64 { return l.r.acked.Load() }

// InFlight is how many records wait for their answer.
func (l *Load) InFlight() int {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	return l.r.pending
}

// Moment is now, for Silent.
func (l *Load) Moment() int64 { return l.r.tick() }

// Silent are the places of which no write was acknowledged that began after a moment.
func (l *Load) Silent(since int64) []Place {
	return l.behind(func(r reached) bool { return r.begun <= since })
}

// LastAcked is when the last write to each place was acknowledged, the earliest of them and its place.
func (l *Load) LastAcked() (time.Time, Place) {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	var earliest Place
	var at time.Time
	for i, p := range l.o.Places {
		if acked := l.r.reached[p].acked; i == 0 || acked.Before(at) {
			earliest, at = p, acked
		}
	}
	return at, earliest
}

// Unread are the places whose members have not committed all that was acknowledged.
func (l *Load) Unread() []Place {
	return l.behind(func(r reached) bool { return r.committed < r.end })
}

func (l *Load) behind(is func(reached) bool) []Place {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	var all []Place
	for _, p := range l.o.Places {
		if is(l.r.reached[p]) {
			all = append(all, p)
		}
	}
	return all
}

func (l *Load) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.errs) < 20 {
		l.errs = append(l.errs, fmt.Errorf(format, args...))
	}
}

// client makes a franz-go client that comes back quickly after a crash of the broker.
func (l *Load) client(o ...kgo.Opt) (*kgo.Client, error) {
	if len(l.o.Seeds) > 1 {
		// A broker that is paused or cut off keeps its connections: who waits for it goes on after this.
		o = append(o, kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second),
			kgo.DialTimeout(time.Second))
	}
	return process.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(l.o.Seeds...),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryTimeout(30 * time.Second),
		kgo.AlwaysRetryEOF(), // a broker that was killed as it took the connection is no wrong configuration
	}, o...)...)
}

// writer is an idempotent producer to all places. With a life it takes a new client, and with it a
// new producer id, after so many records.
type writer struct {
	l    *Load
	id   int32
	life int
	rng  *rand.Rand
	next map[Place]int64
}

func (w *writer) run() {
	for w.l.writing.Err() == nil {
		if err := w.live(); err != nil {
			w.l.fail("writer %d: %w", w.id, err)
			return
		}
	}
}

// live is the life of one client. Records wait in it while the broker is away; Produce blocks once
// MaxBufferedRecords do.
func (w *writer) live() error {
	cl, err := w.l.client(
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(2000), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(200), kgo.UnknownTopicRetries(-1),
		kgo.RequiredAcks(kgo.AllISRAcks()),
	)
	if err != nil {
		return err
	}
	defer cl.Close()
	for n := 0; w.l.writing.Err() == nil && (w.life == 0 || n < w.life); n++ {
		p := w.l.o.Places[w.rng.IntN(len(w.l.o.Places))]
		id := ID{w.id, w.next[p]}
		w.next[p]++
		noted := w.l.r.sending(p, id)
		cl.Produce(context.Background(), &kgo.Record{
			Topic: p.Topic, Partition: p.Partition,
			Key: fmt.Appendf(nil, "%d/%d", id.Writer, id.Seq), Value: encode(p, id, 20+w.rng.IntN(380)),
		}, func(r *kgo.Record, err error) {
			w.l.r.sent(noted, r.Offset, err)
			if err != nil {
				w.l.fail("writer %d: record %d of %s: %w", w.id, id.Seq, p, err)
			}
		})
		w.rest()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return cl.Flush(ctx)
}

// rest waits now and then, for so long that the rate is kept.
func (w *writer) rest() {
	if w.rng.IntN(8) > 0 {
		return
	}
	most := 12 * time.Millisecond
	if w.l.o.Rate > 0 {
		most = 16 * time.Second / time.Duration(w.l.o.Rate)
	}
	time.Sleep(time.Duration(w.rng.Int64N(int64(most))))
}

// member reads in the group and commits what it read, a poll at a time. Its sessions are its
// goroutine's alone: the client calls back for a rebalance only between polls.
type member struct {
	l        *Load
	sessions map[Place]*Session
	attempts commitAttempts
}

func (m *member) run() {
	topics := map[string]bool{}
	for _, p := range m.l.o.Places {
		topics[p.Topic] = true
	}
	names := make([]string, 0, len(topics))
	for t := range topics {
		names = append(names, t)
	}
	cl, err := m.l.client(
		kgo.ConsumerGroup(Group), kgo.ConsumeTopics(names...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.WithHooks(&m.attempts),
		kgo.SessionTimeout(10*time.Second), kgo.HeartbeatInterval(500*time.Millisecond),
		kgo.FetchMaxWait(200*time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
			each(got, func(p Place) { m.sessions[p] = m.l.r.session(p) })
		}),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
			each(gone, func(p Place) { delete(m.sessions, p) })
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
			each(gone, func(p Place) { delete(m.sessions, p) })
		}),
	)
	if err != nil {
		m.l.fail("member: %w", err)
		return
	}
	defer cl.CloseAllowingRebalance()
	for m.l.reading.Err() == nil {
		fetches := cl.PollRecords(m.l.reading, 500)
		offsets := m.read(fetches)
		if len(offsets) > 0 {
			m.commit(cl, offsets)
		}
		cl.AllowRebalance()
	}
}

func each(of map[string][]int32, f func(Place)) {
	for topic, partitions := range of {
		for _, p := range partitions {
			f(Place{topic, p})
		}
	}
}

// read notes the records of a poll and returns the offsets to commit.
func (m *member) read(fetches kgo.Fetches) map[string]map[int32]kgo.EpochOffset {
	offsets := map[string]map[int32]kgo.EpochOffset{}
	m.l.r.mu.Lock()
	defer m.l.r.mu.Unlock()
	fetches.EachRecord(func(r *kgo.Record) {
		p := Place{r.Topic, r.Partition}
		s := m.sessions[p]
		if s == nil {
			m.l.fail("member: a record of %s, which it does not own", p)
			return
		}
		s.Entries = append(s.Entries, decode(p, r.Offset, r.Value))
		if offsets[r.Topic] == nil {
			offsets[r.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[r.Topic][r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
	})
	return offsets
}

// commit sends the offsets and notes what became of each.
func (m *member) commit(cl *kgo.Client, offsets map[string]map[int32]kgo.EpochOffset) {
	start := m.l.r.tick()
	stored := map[Place]bool{}
	m.attempts.open.Store(0)
	ctx, cancel := context.WithTimeout(m.l.reading, 20*time.Second)
	defer cancel()
	cl.CommitOffsetsSync(ctx, offsets, storedIn(stored))
	end := m.l.r.tick()
	var commits []Commit
	for topic, partitions := range offsets {
		for partition, o := range partitions {
			p := Place{topic, partition}
			commits = append(commits, Commit{p, o.Offset, start, end, stored[p], m.attempts.open.Load() > 0})
		}
	}
	m.l.r.committed(commits...)
}

// read is a reader's life: all places from their first offset on.
func (l *Load) read() {
	cl, err := l.client(kgo.ConsumePartitions(l.fromStart()), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		l.fail("reader: %w", err)
		return
	}
	defer cl.Close()
	r := &member{l: l, sessions: map[Place]*Session{}}
	for _, p := range l.o.Places {
		r.sessions[p] = l.r.session(p)
		l.r.readsAlone(r.sessions[p])
	}
	for l.reading.Err() == nil {
		r.read(cl.PollRecords(l.reading, 500))
	}
}

// auditCommitted asks for the group's committed offsets, again and again.
func (l *Load) auditCommitted() {
	l.audit("committed offsets", &l.r.history.Committed, func(ctx context.Context, a *kadm.Client, told func(Place, int64)) error {
		offsets, err := a.FetchOffsets(ctx, Group)
		if err != nil {
			return err
		}
		if _, unnamed := offsets[""]; unnamed { // the client's lookup of a topic id failed
			return offsets.Error()
		}
		for _, p := range l.o.Places {
			at := int64(-1)
			if o, ok := offsets.Lookup(p.Topic, p.Partition); ok {
				if o.Err != nil {
					continue
				}
				at = o.At
			}
			told(p, at)
		}
		return nil
	})
}

// auditLatest asks for the ends of the places, again and again.
func (l *Load) auditLatest() {
	l.audit("latest offsets", &l.r.history.Latest, func(ctx context.Context, a *kadm.Client, told func(Place, int64)) error {
		offsets, err := a.ListEndOffsets(ctx, topicsOf(l.o.Places)...)
		if err != nil {
			return err
		}
		for _, p := range l.o.Places {
			if o, ok := offsets.Lookup(p.Topic, p.Partition); ok && o.Err == nil {
				told(p, o.Offset)
			}
		}
		return nil
	})
}

// audit calls ask until the readers are stopped. An answer with an error tells nothing; none at all
// over a whole run is a failure, or the rules that live on answers would hold for want of them. A run without
// members is a short one.
func (l *Load) audit(what string, to *[]Answer, ask func(context.Context, *kadm.Client, func(Place, int64)) error) {
	cl, err := l.client()
	if err != nil {
		l.fail("auditor: %w", err)
		return
	}
	defer cl.Close()
	admin, heard := kadm.NewClient(cl), 0
	for l.reading.Err() == nil {
		ctx, cancel := context.WithTimeout(l.reading, 10*time.Second)
		start := l.r.tick()
		var told []Answer
		err := ask(ctx, admin, func(p Place, at int64) { told = append(told, Answer{Place: p, Offset: at, Start: start}) })
		end := l.r.tick()
		cancel()
		if err == nil {
			for i := range told {
				told[i].End = end
			}
			heard += len(told)
			l.r.audit(to, told...)
		}
		time.Sleep(15 * time.Millisecond)
	}
	if heard == 0 && l.o.Members > 0 {
		l.fail("auditor: never told any %s", what)
	}
}
