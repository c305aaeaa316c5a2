package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	// leaveTimeout covers one request on an open connection. If that is lost, the session expires instead.
	leaveTimeout = 2 * time.Second
	// checkInterval separates two calls of Options.Empty.
	checkInterval = 250 * time.Millisecond
	// repeatAfter is the time for which a warning is not repeated.
	repeatAfter = time.Minute
	// renewalOff is in the message of a refused renewal, whose error code is also that of a lost lock.
	renewalOff = "share.renew.acknowledge.enable=false"
)

// Outcome is an acknowledgement type of the protocol.
type Outcome int8

// The outcomes of a job.
const (
	gap Outcome = iota
	Accept
	Release
	Reject
	renew
)

// Job is a delivery of a record.
type Job struct {
	*kgo.Record
	Deliveries int // including this one
	// locked ends when the lock is lost. The handler's context then ends too, and leaves no time to clean up.
	locked context.Context
	// output takes the error output, if Options.Excerpts is set.
	output *excerpt
}

// String returns the job's place, as in "jobs/0@7".
func (j Job) String() string { return fmt.Sprintf("%s/%d@%d", j.Topic, j.Partition, j.Offset) }

// Handler does a job. The error explains an outcome other than Accept.
type Handler func(context.Context, Job) (Outcome, error)

// FatalError is a Handler's error that no other job would escape. The worker stops, so that it does not use up their deliveries.
type FatalError struct{ Err error }

// Error implements error.
func (e FatalError) Error() string { return e.Err.Error() }

var (
	errLockLost = errors.New("its lock is lost")
	errLockEnds = errors.New("its lock is about to expire")
)

// Options describe a worker.
type Options struct {
	Client       *kgo.Client
	Group, Topic string
	TopicID      [16]byte
	Concurrency  int
	// Timeout bounds a job, unless it is 0.
	Timeout time.Duration
	Handle  Handler
	// Admit, if set, is called before a job's Timeout begins. If it returns false, the job is accepted without Handle.
	// An error releases the job.
	Admit func(context.Context, Job) (bool, error)
	// Excerpts adds a part of a failed job's error output to its dead letter.
	Excerpts bool
	// Empty, if set, is called while no job runs. The worker stops when it returns true or a FatalError.
	Empty func(context.Context) (bool, error)
	// Unfit, if set, returns an error once no job can succeed any more. The worker then stops.
	Unfit func() error
	Warn  func(format string, args ...any)
	// DeliveryLimit is 0 if the group's settings are unknown. DeadLetters names the group's dead-letter topic, if any.
	DeliveryLimit int
	DeadLetters   string
}

type result struct {
	job     Job
	lease   *lease
	outcome Outcome
	err     error
}

type worker struct {
	Options
	scheduler
	member  member
	batches batchCache
	tasks   sync.WaitGroup
	running int
	counts  map[Outcome]int64 // of confirmed acknowledgements
	tally   tally
	fatal   error
	warned  map[string]time.Time

	stale     chan struct{}
	responses chan response
	results   chan result
	calls     chan func() // for idle goroutines
}

// Run works until stop ends, the queue is empty or an error is fatal. It then waits for the running jobs and acknowledges them.
func Run(stop context.Context, o Options) (Summary, error) {
	w := &worker{
		Options: o, scheduler: scheduler{free: o.Concurrency, sessions: make(map[int32]*session)},
		member:  member{client: o.Client, group: o.Group, topic: o.Topic, id: rand.Text(), topicID: o.TopicID},
		batches: make(batchCache), counts: make(map[Outcome]int64), warned: make(map[string]time.Time),
		stale: make(chan struct{}, 1), responses: make(chan response), results: make(chan result, o.Concurrency), calls: make(chan func()),
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	updates := make(chan update)
	w.tasks.Go(func() { w.member.run(ctx, w.stale, updates) })
	w.loop(ctx, stop.Done(), updates)
	close(w.calls)
	closing, cancelClosing := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancelClosing()
	cancel()
	for _, ses := range w.sessions {
		if ses.epoch > 0 {
			w.tasks.Go(func() { w.send(closing, &request{session: ses, epoch: closeEpoch}) })
		}
	}
	w.tasks.Wait()
	w.tally.Accepted, w.tally.Rejected = w.counts[Accept], w.counts[Reject]
	return w.tally.Summary, w.fatal
}

func (w *worker) loop(ctx context.Context, stop <-chan struct{}, updates <-chan update) {
	tick := time.NewTicker(idleWait)
	defer tick.Stop()
	gathered := time.NewTimer(gatherWait)
	defer gathered.Stop()
	checks, checking, checked := make(chan update, 1), false, time.Time{}
	for !w.stopping || w.running > 0 || w.pending() {
		if err := w.unfit(); err != nil && !w.stopping {
			w.stopping, w.fatal = true, err
		}
		for _, r := range w.next(time.Now()) {
			w.call(func() { w.responses <- w.send(ctx, r) })
		}
		if w.Empty != nil && w.running == 0 && !checking && !w.stopping && time.Since(checked) >= checkInterval {
			checking, checked = true, time.Now()
			w.tasks.Go(func() { checks <- w.check(ctx) })
		}
		select {
		case <-stop:
			w.stopping, stop = true, nil
		case <-tick.C:
		case <-gathered.C:
		case u := <-updates:
			if w.report(u.err); u.layout != nil {
				w.assign(u.layout)
			}
		case u := <-checks:
			if checking = false; errors.Is(u.err, errEmpty) {
				w.stopping, w.tally.Emptied = true, true
			} else {
				w.report(u.err)
			}
		case r := <-w.responses:
			w.receive(ctx, r)
			gathered.Reset(gatherWait)
		case r := <-w.results:
			w.finish(r)
		}
		for len(w.results) > 0 { // they share a request
			w.finish(<-w.results)
		}
	}
}

// call runs f in the background. It reuses goroutines, because growing a new stack is a large part of a short job.
func (w *worker) call(f func()) {
	select {
	case w.calls <- f:
	default:
		w.tasks.Go(func() {
			for ; f != nil; f = <-w.calls {
				f()
			}
		})
	}
}

func (w *worker) unfit() error {
	if w.Unfit == nil {
		return nil
	}
	return w.Unfit()
}

var errEmpty = errors.New("the queue is empty")

func (w *worker) check(ctx context.Context) update {
	empty, err := w.Empty(ctx)
	if empty && err == nil {
		err = errEmpty
	}
	return update{err: err}
}

// report stops the worker for an error that needs the operator, and warns of any other.
func (w *worker) report(err error) {
	for _, fatal := range []error{
		ErrDeleted, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.SaslAuthenticationFailed,
		kerr.GroupIDNotFound, kerr.GroupMaxSizeReached, kerr.UnsupportedVersion,
	} {
		if errors.Is(err, fatal) || errors.As(err, new(FatalError)) {
			w.stopping, w.fatal = true, cmp.Or(w.fatal, err)
			return
		}
	}
	if err != nil {
		w.warnOnce(err.Error() + "; retrying")
	}
}

func (w *worker) warnOnce(text string) {
	if time.Since(w.warned[text]) < repeatAfter {
		return
	}
	if len(w.warned) > 1000 {
		clear(w.warned)
	}
	w.warned[text] = time.Now()
	w.Warn("%s", text)
}

// refresh reports an error after which the leaders may have changed.
func (w *worker) refresh(err error) {
	w.report(err)
	select {
	case w.stale <- struct{}{}:
	default:
	}
}

func (w *worker) receive(ctx context.Context, r response) {
	now, ses := time.Now(), r.session
	if r.err != nil {
		for _, acks := range ses.sent {
			w.unconfirmed(acks, r.err)
		}
		clear(ses.sent)
		w.unconfirmed(append(r.acks, ses.acks...), r.err)
		w.failed(r.request, now)
		w.refresh(r.err)
		return
	}
	var jobs []Job
	var refused []int32
	uncommitted := r.uncommitted()
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if err := failure(p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage); err != nil && strings.Contains(err.Error(), renewalOff) {
				r.withdraw(p.Partition, now)
				w.warnOnce("the group has " + renewalOff + ", so a job is stopped before its lock expires")
			} else if err != nil {
				refused = append(refused, p.Partition)
				uncommitted[commit{r.epoch, p.Partition}] = err
				if errors.Is(err, kerr.CoordinatorNotAvailable) { // The leader still has the locks, but could not store them.
					r.postpone(p.Partition, now)
				}
			}
			more, others, err := w.jobsOf(&p)
			if jobs, ses.acks = append(jobs, more...), append(ses.acks, others...); err != nil {
				w.refresh(fmt.Errorf("%s/%d: %w", w.Topic, p.Partition, err))
				if ses.notBefore = now.Add(failurePause); len(ses.wanted) > 1 { // the other partitions go on, more slowly
					ses.notBefore = now.Add(failurePause / 25)
				}
			}
		}
	}
	w.confirm(r.request, uncommitted)
	for _, j := range jobs[min(len(jobs), r.records):] { // a broker that cannot split a batch
		ses.acks = append(ses.acks, ack{j.Partition, j.Offset, Release, ""})
	}
	jobs = jobs[:min(len(jobs), r.records)]
	lock := units.Duration(r.AcquisitionLockTimeoutMillis, time.Millisecond)
	w.responded(r.request, now, len(jobs), lock, refused)
	for _, j := range jobs {
		l := &lease{partition: j.Partition, offset: j.Offset, session: ses, spared: r.spares}
		l.extend(r.sent, now, lock)
		w.start(ctx, j, l)
	}
}

// confirm counts the acknowledgements of a request, and of earlier ones in its session, that are committed (J4).
func (w *worker) confirm(r *request, uncommitted map[commit]error) {
	sent := r.session.sent
	for _, a := range r.acks {
		c := commit{r.epoch, a.partition}
		sent[c] = append(sent[c], a)
	}
	for c, acks := range sent {
		switch err, listed := uncommitted[c]; {
		case !listed:
			for _, a := range acks {
				w.counts[a.outcome]++
			}
		case err == nil:
			continue
		default:
			w.unconfirmed(acks, err)
		}
		delete(sent, c)
	}
}

// unconfirmed warns of failed acknowledgements.
func (w *worker) unconfirmed(acks []ack, err error) {
	for _, a := range acks {
		switch a.outcome {
		case Accept, Reject:
			w.Warn("job %s/%d@%d is done, but may be delivered again: %v", w.Topic, a.partition, a.offset, err)
		case renew:
			w.Warn("failed to renew the lock of job %s/%d@%d: %v", w.Topic, a.partition, a.offset, err)
		case gap, Release:
		}
	}
}

func (w *worker) start(ctx context.Context, j Job, l *lease) {
	locked, lose := context.WithCancelCause(ctx)
	ctx, cancel := context.WithCancelCause(locked)
	l.stop, l.lose = func() { cancel(errLockEnds) }, func() { lose(errLockLost) }
	j.locked, l.session.leases[l] = locked, true
	if w.Excerpts {
		j.output = new(excerpt)
	}
	w.running++
	w.call(func() {
		defer lose(nil)
		if w.Admit != nil {
			if admitted, err := w.Admit(ctx, j); err != nil {
				w.results <- result{job: j, lease: l, outcome: Release, err: err}
				return
			} else if !admitted {
				w.results <- result{job: j, lease: l, outcome: Accept}
				return
			}
		}
		if w.Timeout > 0 {
			defer time.AfterFunc(w.Timeout, func() { cancel(fmt.Errorf("it has exceeded --timeout %v", w.Timeout)) }).Stop()
		}
		if err := w.unfit(); err != nil { // since the fetch was sent
			w.results <- result{j, l, Release, FatalError{err}}
			return
		}
		outcome, err := w.Handle(ctx, j)
		if outcome != Accept && ctx.Err() != nil {
			outcome, err = Release, context.Cause(ctx)
		}
		w.results <- result{j, l, outcome, err}
	})
}

func (w *worker) finish(r result) {
	w.running--
	if r.outcome == Reject && r.lease.spared && w.brake.applied() {
		r.outcome = Release
	}
	r.lease.reason = reasonOf(r.err, r.job.output)
	held, last := w.finished(r.lease, r.outcome), w.DeliveryLimit > 0 && r.job.Deliveries >= w.DeliveryLimit
	fate := ""
	if w.DeadLetters != "" {
		fate = ", and becomes a dead letter"
	}
	switch {
	case errors.As(r.err, new(FatalError)):
		w.stopping, w.fatal = true, cmp.Or(w.fatal, r.err)
	case !held:
		w.Warn("job %s may be delivered again, because %v", r.job, errLockLost)
	case r.outcome == Reject:
		w.Warn("job %s is rejected%s: %v", r.job, fate, r.err)
	case r.outcome == Release && last:
		w.Warn("job %s has failed all %d deliveries%s: %v", r.job, r.job.Deliveries, fate, r.err)
	case r.outcome == Release:
		w.Warn("released job %s after delivery %d: %v", r.job, r.job.Deliveries, r.err)
	}
	if !held {
		return
	}
	w.tally.note(place{r.job.Partition, r.job.Offset}, r.outcome, last)
	if w.brake.note(r.outcome) {
		w.Warn("the last %d attempts have failed, so the worker gives up at most one job a second, and soon one in %v, until a job succeeds",
			brakeAfter, finalPause)
	}
}
