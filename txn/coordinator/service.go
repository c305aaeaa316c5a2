package coordinator

import (
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
)

// StateTopic is the internal topic that holds transactional ids, by Kafka's name.
const StateTopic = meta.TransactionState

// Options is what a Service is made of.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Config Config
	// Partitions is how many partitions StateTopic has; 0: it is not there.
	Partitions func() int32
	// Leading, if set, reports whether this broker leads a partition of StateTopic, even before Lead is called.
	Leading func(partition int32) bool
	// Open finds the log of a partition of StateTopic.
	Open func(partition int32) (coord.Log, error)
	// EnsureTopic creates StateTopic; see coord.HomeOptions.
	EnsureTopic func() error
	// DrawID gives a producer id that was never given before.
	DrawID func(reply func(kafkaproto.ProducerID, error))
	// Mark brings the markers of a decided transaction to their partitions. It calls done once, with those that
	// have theirs, committed, or are gone with a topic whose deletion is committed (ruling 20). The rest is
	// tried again.
	Mark func(shard int32, w Work, done func(marked []kafkaproto.TopicPartition))
	// Workers run the shards; 0 runs them, and EnsureTopic, on the caller.
	Workers int
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Service is the transaction coordinator as the API handlers see it. Every method answers through its
// reply function, exactly once, perhaps before it returns and perhaps much later on another goroutine.
//
// For each partition of StateTopic that this broker leads it waits for decided transactions (T1) and sees to
// their markers until all are written, however often that takes.
type Service struct {
	o    Options
	log  *slog.Logger
	rt   coord.Runner[input, any]
	home *coord.Home

	foundTwoPhase atomic.Bool
	ledger        usage.Ledger

	mu struct {
		sync.Mutex
		led    map[int32]uint64 // shards looked after, by the number of the term of office
		terms  uint64
		closed bool
	}
}

// How long it takes until something that failed is tried again: it doubles from the first to the last.
const (
	retryFirst = 20 * time.Millisecond
	retryLast  = time.Second
)

// New makes the service; Start, or Lead, begins to look after what was decided before.
func New(o Options) *Service {
	s := &Service{o: o, log: o.Logger.With("component", "transactions")}
	s.mu.led = make(map[int32]uint64)
	rt := coord.New(coord.Options[input, any]{
		Clock: o.Clock, Logger: s.log, Name: "transaction", Workers: o.Workers, Open: o.Open, WaitForLoad: true, Jobs: o.Jobs,
		NewMachine: func(int32) coord.Machine[input, any] {
			m := NewMachine(o.Config)
			m.foundTwoPhase = func() { s.foundTwoPhase.Store(true) }
			m.charges.Ledger = &s.ledger
			return m
		},
	})
	s.rt = rt
	s.home = coord.NewHome(coord.HomeOptions{
		Topic: StateTopic, Partitions: o.Partitions, Ensure: o.EnsureTopic, Inline: o.Workers == 0, Logger: s.log,
	})
	return s
}

// Start looks after all partitions of StateTopic, on a broker that is alone.
func (s *Service) Start(partitions int32) {
	for p := range partitions {
		s.Lead(p)
	}
}

// Lead tells that this broker leads a partition of StateTopic from now on.
func (s *Service) Lead(partition int32) {
	s.mu.Lock()
	if s.mu.closed || s.mu.led[partition] != 0 {
		s.mu.Unlock()
		return
	}
	s.mu.terms++
	term := s.mu.terms
	s.mu.led[partition] = term
	s.mu.Unlock()
	s.attend(partition, term, retryFirst)
}

// Resign tells that it leads it no longer: who asks for its transactions is sent on.
func (s *Service) Resign(partition int32) {
	s.mu.Lock()
	delete(s.mu.led, partition)
	s.mu.Unlock()
	s.rt.Unload(partition, kafkaproto.Faultf(kerr.NotCoordinator,
		"another broker coordinates the transactions of %s-%d", StateTopic, partition))
}

// leads tells whether a term of office goes on.
func (s *Service) leads(partition int32, term uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.mu.closed && s.mu.led[partition] == term
}

// Close answers who waits and stops the workers. Markers that are on their way may still arrive: what
// they say is decided.
func (s *Service) Close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.home.Close()
	s.rt.Close()
	s.home.Wait()
}

// Ready calls done when StateTopic exists, creating it if need be.
func (s *Service) Ready(done func(error)) { s.home.Ready(done) }

// FoundTwoPhase reports whether a shard loaded since the start held a transactional id that uses two-phase commit.
// Its producer must be able to recover even if Config.TwoPhase is now off.
func (s *Service) FoundTwoPhase() bool { return s.foundTwoPhase.Load() }

// attend waits for decided transactions of a shard, again and again.
func (s *Service) attend(partition int32, term uint64, wait time.Duration) {
	if !s.leads(partition, term) {
		return
	}
	s.rt.Submit(partition, &workInput{}, func(out any, err error) {
		if err != nil { // the shard is being loaded, or dropped
			s.o.Clock.AfterFunc(wait, func() { s.attend(partition, term, min(2*wait, retryLast)) })
			return
		}
		// The answers to who ended them were handed over just before: they go out first, and the markers are
		// written behind them. Else this goroutine keeps the processor from the connections' writers.
		runtime.Gosched()
		for _, w := range out.([]Work) {
			s.mark(partition, term, w, retryFirst)
		}
		s.attend(partition, term, retryFirst)
	})
}

// mark brings markers to their partitions until each has one.
func (s *Service) mark(shard int32, term uint64, w Work, wait time.Duration) {
	s.o.Mark(shard, w, func(marked []kafkaproto.TopicPartition) {
		if len(marked) == len(w.Partitions) {
			s.marked(shard, term, w, marked, retryFirst)
			return
		}
		if len(marked) > 0 {
			wait = retryFirst
		}
		s.o.Clock.AfterFunc(wait, func() { s.marked(shard, term, w, marked, min(2*wait, retryLast)) })
	})
}

// marked tells the machine which partitions have their marker, until it has heard it, and goes on with the others.
// The machine is asked each time before markers go out: one that was loaded anew gives the transaction out again,
// and a marker that still came for the old one could end the producer's next.
func (s *Service) marked(shard int32, term uint64, w Work, marked []kafkaproto.TopicPartition, wait time.Duration) {
	if !s.leads(shard, term) {
		return // who leads now finds the decision in the log
	}
	s.rt.Submit(shard, &markedInput{w.ID, w.decision, marked}, func(out any, err error) {
		if err != nil {
			s.o.Clock.AfterFunc(wait, func() { s.marked(shard, term, w, marked, min(2*wait, retryLast)) })
			return
		}
		if w.Partitions = out.([]kafkaproto.TopicPartition); len(w.Partitions) > 0 {
			s.mark(shard, term, w, wait)
		}
	})
}

// Ledger returns what the users are charged on this coordinator.
func (s *Service) Ledger() *usage.Ledger { return &s.ledger }
