package route

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

const (
	// callsPerLane need not grow with the round trip, because each call carries all requests that have queued.
	callsPerLane = 4
	// firstRetry and lastRetry bound the pause after a response, so they need not cover a round trip.
	firstRetry = 10 * time.Millisecond
	lastRetry  = 250 * time.Millisecond
	// retryGrowth lengthens each pause by a quarter. With doubling, a request could wait twice as long as an election takes.
	retryGrowth = 4
)

// ErrClosed is the result of the requests that Close interrupts.
var ErrClosed = kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "this broker is shutting down")

// Destination is where a request is served.
type Destination struct {
	Local bool
	Node  kafkaproto.NodeID
	// Log is the partition on whose commit the response may wait. Requests for different logs never share a call.
	Log kafkaproto.PartitionID
}

// Options are the surroundings of a Router.
type Options struct {
	Tasks  *Tasks
	Locate func(*state.Request) (Destination, error)
	// Serve handles a request on this broker.
	Serve func(state.Request, func(state.Response))
	// Call sends a body to another broker. It may block unless the tasks are simulated.
	Call func(to kafkaproto.NodeID, body []byte, done func([]byte, error))
}

// Router delivers requests. It is safe for concurrent use.
type Router struct {
	o Options

	mu      sync.Mutex
	lanes   map[Destination]*lane
	pending map[uint64]*delivery
	lastID  uint64
	closed  bool
}

type lane struct {
	queue []*delivery
	calls int
}

type delivery struct {
	id       uint64
	request  state.Request
	done     func(state.Response)
	deadline time.Duration
	backoff  time.Duration
}

// New returns a Router.
func New(o Options) *Router {
	return &Router{o: o, lanes: make(map[Destination]*lane), pending: make(map[uint64]*delivery)}
}

// Send delivers a request and calls done once. It retries for the given time while the destination is unavailable.
// After Close it returns false and does not call done.
func (r *Router) Send(request state.Request, retryFor time.Duration, done func(state.Response)) bool {
	d := &delivery{request: request, done: done, deadline: r.o.Tasks.Clock.Steady() + retryFor}
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return false
	}
	r.lastID++
	d.id, r.pending[r.lastID] = r.lastID, d
	r.mu.Unlock()
	r.attempt(d)
	return true
}

func (r *Router) attempt(d *delivery) {
	to, err := r.o.Locate(&d.request)
	if err != nil {
		r.complete(d, state.Response{Err: err})
		return
	}
	if to.Local {
		r.o.Tasks.Go(func() { r.o.Serve(d.request, func(resp state.Response) { r.complete(d, resp) }) })
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.lanes[to]
	if l == nil {
		l = &lane{}
		r.lanes[to] = l
	}
	if l.queue = append(l.queue, d); len(l.queue) == 1 && l.calls < callsPerLane {
		l.calls++
		r.o.Tasks.Go(func() { r.call(to, l) })
	}
}

// take removes the deliveries for one call from a lane. If there are none, the caller's turn on the lane ends.
func (r *Router) take(to Destination, l *lane) []*delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for weight := 0; n < len(l.queue); n++ {
		if weight += l.queue[n].request.Weight(); weight > transport.MaxCall && n > 0 {
			break
		}
	}
	taken := l.queue[:n:n]
	if l.queue = l.queue[n:]; n == 0 {
		if l.calls--; l.calls == 0 {
			delete(r.lanes, to)
		}
	}
	return taken
}

func (r *Router) call(to Destination, l *lane) {
	taken := r.take(to, l)
	if len(taken) == 0 {
		return
	}
	requests := make([]state.Request, len(taken))
	for i, d := range taken {
		requests[i] = d.request
	}
	r.o.Call(to.Node, state.EncodeRequests(requests), func(body []byte, err error) {
		var responses []state.Response
		if err == nil {
			responses, err = state.DecodeResponses(body)
		}
		if err == nil && len(responses) != len(taken) {
			err = fmt.Errorf("%d responses to %d requests", len(responses), len(taken))
		}
		if err != nil {
			err = kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the call to broker %d failed: %v", to.Node, err)
			responses = slices.Repeat([]state.Response{{Err: err}}, len(taken))
		}
		r.o.Tasks.Go(func() { r.call(to, l) })
		for i, d := range taken {
			r.complete(d, responses[i])
		}
	})
}

// Unavailable reports whether an error means that the destination is down, loading or no longer the leader.
func Unavailable(err error) bool {
	return errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator) ||
		errors.Is(err, kerr.CoordinatorLoadInProgress) || errors.Is(err, kerr.NotLeaderForPartition)
}

func (r *Router) complete(d *delivery, resp state.Response) {
	if Unavailable(resp.Err) && r.o.Tasks.Clock.Steady() < d.deadline {
		d.backoff = min(max(d.backoff+d.backoff/retryGrowth, firstRetry), lastRetry)
		r.o.Tasks.After(d.backoff, func() { r.attempt(d) })
		return
	}
	r.o.Tasks.Go(func() {
		r.mu.Lock()
		_, waiting := r.pending[d.id]
		delete(r.pending, d.id)
		r.mu.Unlock()
		if waiting {
			d.done(resp)
		}
	})
}

// Close fails the requests that have no response yet.
func (r *Router) Close() {
	r.mu.Lock()
	pending := r.pending
	r.pending, r.closed = nil, true
	r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(pending)) {
		pending[id].done(state.Response{Err: ErrClosed})
	}
}

// Gather starts an operation for each input and calls done with all results, on the goroutine of the last one.
func Gather[In, Out any](inputs []In, start func(In, func(Out)), done func([]Out)) {
	results := make([]Out, len(inputs))
	if len(inputs) == 0 {
		done(results)
	}
	var finished atomic.Int64
	for i, in := range inputs {
		start(in, func(out Out) {
			if results[i] = out; finished.Add(1) == int64(len(results)) {
				done(results)
			}
		})
	}
}
