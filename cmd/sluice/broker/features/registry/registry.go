package registry

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// requestTimeout bounds the time that a request parses, compares and waits for the active controller.
	// A write takes up to six round trips, so it need not follow the distance.
	requestTimeout = 25 * time.Second
	// freshWithin is how long a read waits for a refresh before it uses the local image (S2). A refresh takes two
	// round trips, and may wait for the one before it.
	freshWithin = 2 * time.Second
	// isolatedTimeout replaces requestTimeout on an isolated broker, so that the client soon tries its next URL.
	// No round trip succeeds there, so it need not follow the distance.
	isolatedTimeout = 5 * time.Second
	// retryPause separates two attempts to reach the active controller.
	retryPause = 50 * time.Millisecond
)

// Options are the parts of the broker that the registry uses.
type Options struct {
	Image   func() *meta.Image
	Submit  func(memory.Owner, meta.Command, func(meta.Result, error))
	Catalog *catalog.Catalog
	// Following returns the topic that the registry follows in an image, or "".
	Following  func(*meta.Image) string
	Authorizer *authz.Authorizer       // nil allows everything
	Audit      *audit.Log              // may be nil
	Uses       *clienthistory.Recorder // may be nil
	// Static, if set, and Node let the authorizers of other nodes forbid administrative requests.
	Static *config.Static
	Node   kafkaproto.NodeID
	// Isolated is host.Peers.Isolated. It may be nil.
	Isolated func() bool
	// ReadOnly is sluice.http.read.only.
	ReadOnly bool
	// UserLimit is sluice.schema.registry.user.max.bytes.
	UserLimit int64
}

// Registry is the REST API of one broker.
type Registry struct {
	o         Options
	writing   sync.Map        // see takeTurn
	responses [6]atomic.Int64 // by the first digit of the status
}

// New returns a registry.
func New(o Options) *Registry { return &Registry{o: o} }

// Responses returns the number of responses whose status begins with a digit from 2 to 5.
func (r *Registry) Responses(class int) int64 { return r.responses[class].Load() }

// outcome is what a handler has worked out on one image.
type outcome struct {
	body any
	// change, if set, must succeed before the response. body may then be a func(id int32) any that runs afterwards.
	change *meta.ChangeSchemas
}

// run calls the route's handler until its outcome holds.
func (r *Registry) run(ctx context.Context, c *call) (any, error) {
	fresh := c.route.kind == static
	if c.route.kind == reads || c.route.kind == writes {
		short, cancel := context.WithTimeout(ctx, freshWithin)
		fresh = r.o.Catalog.AwaitRefresh(short) == nil
		cancel()
	}
	if !fresh && r.isolated() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, isolatedTimeout, errIsolated)
		defer cancel()
	}

	var uncertain *outcome // of an attempt that may have been applied
	for {
		out, err := r.attempt(ctx, c, fresh)
		var rejected *rules.Error
		switch {
		case errors.Is(err, errOverworked), errors.Is(err, errNoMemory):
			return nil, err
		case errors.As(err, &rejected) && fresh && uncertain != nil && rejected.Code.Status() == 404:
			return uncertain.body, nil // the deletion was applied
		case err == nil && !fresh && c.route.kind == reads:
			c.outdated = true
			return out.body, nil
		case errors.As(err, &rejected) && fresh, err == nil:
			return out.body, err
		case errors.Is(err, kerr.NotController), errors.Is(err, kerr.RequestTimedOut), ctx.Err() != nil:
			if out.change != nil && len(out.change.Added) == 0 {
				uncertain = &out
			}
		case rejected == nil && !errors.Is(err, kerr.InvalidUpdateVersion) && !errors.Is(err, errStale):
			return nil, storeError(err)
		}
		if err := r.refresh(ctx); err != nil {
			return nil, err
		}
		fresh = true
	}
}

func (r *Registry) isolated() bool { return r.o.Isolated != nil && r.o.Isolated() }

var errIsolated = rules.Errorf(rules.TimedOut,
	"This broker cannot reach the active controller. A change may have been applied: repeat the request at another broker.")

var errStale = errors.New("the local image may be out of date")

func (r *Registry) attempt(ctx context.Context, c *call, fresh bool) (outcome, error) {
	if c.route.kind == writes {
		done, err := r.takeTurn(ctx, c.subject)
		if err != nil {
			return outcome{}, err
		}
		defer done()
	}
	out, err := r.handle(ctx, c)
	switch {
	case err != nil:
		return outcome{}, err
	case out.change == nil && !fresh && c.route.kind == writes && c.http.Method != "POST":
		return out, errStale // a setting only seems to be in force
	case out.change == nil:
		return out, nil
	case r.o.ReadOnly:
		return outcome{}, rules.Errorf(rules.NotPermitted, "Changes are disabled on this broker by sluice.http.read.only=true.")
	}
	c.submitted = true
	if err := c.image.FeatureLevel().Require(feature.Level6, "The schema registry"); err != nil {
		return out, err
	}
	c.chargeUser(out.change)
	id, err := r.submit(ctx, *out.change)
	if finish, ok := out.body.(func(int32) any); ok && err == nil {
		out.body = finish(id)
	}
	return out, err
}

func (r *Registry) submit(ctx context.Context, cmd meta.ChangeSchemas) (id int32, err error) {
	result, err := task.Await(ctx, func(done func(meta.Result, error)) { r.o.Submit(memory.OwnerFrom(ctx), cmd, done) })
	changed, _ := result.(meta.SchemasChanged)
	return changed.ID, err
}

// refresh keeps trying through a change of the active controller.
func (r *Registry) refresh(ctx context.Context) error {
	for ctx.Err() == nil {
		if r.o.Catalog.AwaitRefresh(ctx) == nil {
			return nil
		}
		_ = task.Sleep(ctx, clock.System, retryPause) // the loop checks ctx
	}
	if errors.Is(context.Cause(ctx), errIsolated) {
		return errIsolated
	}
	return rules.Errorf(rules.TimedOut, "The active controller did not respond within %v. A change may have been applied: repeat the request.", requestTimeout)
}

func storeError(err error) error {
	text := *cmp.Or(kafkaproto.Message(err), new(err.Error()))
	switch {
	case errors.Is(err, kerr.DuplicateResource), errors.Is(err, kerr.UnsupportedVersion):
		return rules.Errorf(rules.NotPermitted, "%s", text)
	case errors.Is(err, kerr.PolicyViolation), errors.Is(err, kerr.InvalidRequest):
		return rules.Errorf(rules.TooLarge, "%s", text)
	}
	return rules.Errorf(rules.StoreFailed, "Failed to store the change: %s", text)
}
