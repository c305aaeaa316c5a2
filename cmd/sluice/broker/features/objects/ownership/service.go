package ownership

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
)

const (
	// requestTimeout bounds a round of small requests.
	// It need not follow the distance, because it holds over 130 round trips of 150 ms.
	requestTimeout = 20 * time.Second
	// retryEvery is the longest time between readings without a lease.
	retryEvery = 2 * time.Second
	// refreshTimeout bounds the wait for the metadata after an unknown token. It allows for 20 round trips of 150 ms.
	refreshTimeout = 3 * time.Second
	// readBackAfter follows a write that may grant the first lease.
	readBackAfter = 20 * time.Millisecond
)

// Options are the surroundings of a Service. Only Random, Scheduler, Refresh, Aged, DeleteDelay and Mounted may be nil.
type Options struct {
	Settings  config.Remote
	Clock     clock.Clock
	Logger    *slog.Logger
	Random    io.Reader
	Scheduler task.Scheduler
	Gate      *gate.Gate
	// Image must be current when Start is called.
	Image  func() *meta.Image
	Submit func(meta.Command, func(meta.Result, error))
	// Refresh reports success once Image has every change that was committed before the call.
	Refresh func(done func(error))
	// Active reports whether this node is the active controller.
	Active func() bool
	// BackedUp reports whether a restore would use a backup that is newer than a version of the metadata.
	BackedUp func(version int64) bool
	// Aged reports whether a backup without the topic is older than the delete delay, and returns the store's time of it.
	Aged func(meta.Purge) (written time.Time, ok bool)
	// DeleteDelay returns the current value, which replaces that of Settings.
	DeleteDelay func() time.Duration
	// Mounted fails if the prefix is a directory whose volume is known to be missing.
	Mounted func() error
}

// Service keeps the lease of a Guard, and purges deleted topics.
type Service struct {
	o      Options
	guard  *Guard
	tasks  *task.Group
	last   atomic.Pointer[outcome]
	purger purger

	// Only round uses these.
	machine          machine
	tenure           uint64
	previous, logged Status
}

// Start returns at once, whether or not the store responds.
func Start(g *Guard, o Options) *Service {
	if o.Random == nil {
		o.Random = rand.Reader
	}
	now := o.Clock.Steady()
	s := &Service{o: o, guard: g, tasks: task.NewGroup(o.Clock, o.Scheduler), machine: machine{
		interval: o.Settings.OwnerInterval, lease: o.Settings.Lease(), started: now, inherited: o.Image().RemoteOwner().Tokens,
	}}
	s.last.Store(&outcome{ownedAt: now})
	g.directory = strings.HasPrefix(strings.ToLower(o.Settings.URL), "file:")
	s.tasks.Loop(s.round)(0)
	s.purger.o, s.purger.guard = &s.o, g
	s.tasks.Loop(s.purger.round)(0)
	return s
}

// Close ends the lease.
func (s *Service) Close() {
	s.tasks.Close()
	s.guard.lease.Store(nil)
}

// round reads the owner object and, on the active controller, renews it.
func (s *Service) round(running context.Context) time.Duration {
	ctx, done := task.WithTimeout(running, s.o.Clock, requestTimeout)
	defer done()
	asked, next := clock.NewLease(s.guard.clock, 0), outcome{done: true, ownedAt: s.last.Load().ownedAt}
	wrote := false
	if next.reading, next.readErr = s.read(ctx); next.readErr == nil {
		if !s.guard.Owned() {
			s.tenure++
		}
		var l *lease
		if s.machine.observe(next.reading, s.o.Clock.Steady()) {
			asked.Length = s.machine.granted(next.reading)
			l = &lease{Lease: asked, token: next.Token, tenure: s.tenure, image: s.o.Image}
		}
		s.guard.lease.Store(l)
		wrote, next.writeErr = s.renew(ctx, next.reading)
		next.outdated = s.mayLack(ctx, next.Token)
	}
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) && next.readErr != nil {
		next.readErr = fmt.Errorf("timed out after %v", requestTimeout)
	}
	owned := s.guard.Owned()
	if owned || next.Fence != "" {
		next.ownedAt = s.o.Clock.Steady()
	}
	if running.Err() == nil {
		s.last.Store(&next)
		s.log(s.Status())
	}
	retry := min(s.o.Settings.OwnerInterval, retryEvery)
	switch pause := s.machine.pause(next.reading, s.o.Clock.Steady(), clock.Stamp(s.o.Clock)); {
	case owned && next.readErr == nil && next.writeErr == nil:
		return s.machine.granted(next.reading) / 3
	case wrote:
		return readBackAfter
	case pause > 0 && s.o.Active():
		return min(pause, retry)
	}
	return retry
}

// read does not take a bare mount point for an empty prefix, which a new cluster would claim.
func (s *Service) read(ctx context.Context) (reading, error) {
	r, err := read(ctx, s.guard.store)
	if err == nil && r.empty && s.o.Mounted != nil {
		err = s.o.Mounted()
	}
	return r, err
}

// mayLack reports whether a token is unknown, and may be in metadata that this node has not received.
func (s *Service) mayLack(ctx context.Context, token string) bool {
	if token == "" || s.o.Refresh == nil || slices.Contains(s.o.Image().RemoteOwner().Tokens, token) {
		return false
	}
	ctx, done := task.WithTimeout(ctx, s.o.Clock, refreshTimeout)
	defer done()
	return task.AwaitErr(ctx, s.o.Refresh) != nil
}

func (s *Service) renew(ctx context.Context, r reading) (wrote bool, err error) {
	image, now := s.o.Image(), s.o.Clock.Steady()
	if !s.o.Active() || image.FeatureLevel() < feature.Level6 {
		return false, nil
	}
	due, fence := s.machine.renewal(r, image.RemoteOwner(), now, clock.Stamp(s.o.Clock))
	if !due {
		return false, s.last.Load().writeErr
	}
	defer func() { s.machine.wrote(now, s.o.Clock.Steady(), !wrote) }()
	token, err := s.commitToken(ctx, r.Token)
	if err != nil { // the next controller renews
		s.o.Logger.Debug("failed to commit an ownership token", "error", err)
		return false, nil
	}
	if !s.o.Active() { // Its successor's tokens may have displaced this one from the metadata, so it would look foreign.
		return false, nil
	}
	if err = s.write(ctx, r, token, fence); errors.Is(err, errUnmounted) { // the next reading reports it
		return false, nil
	}
	return err == nil, err
}

func (s *Service) commitToken(ctx context.Context, seen string) (string, error) {
	var random [16]byte
	if _, err := io.ReadFull(s.o.Random, random[:]); err != nil {
		return "", err
	}
	token := hex.EncodeToString(random[:])
	return token, s.o.commit(ctx, meta.ChangeRemote{Token: token, Seen: seen})
}

// write replaces the owner object of a reading.
func (s *Service) write(ctx context.Context, r reading, token, fence string) error {
	lease := s.o.Settings.Lease()
	if fence != "" {
		lease = max(lease, r.lease())
	}
	data, err := json.Marshal(owner{
		Format: ownerFormat, Cluster: s.o.Image().ClusterID(), Token: token, WrittenMs: clock.Stamp(s.o.Clock), Fence: fence,
		LeaseMs: lease.Milliseconds(), First: r.empty && fence == "",
	})
	if err == nil && !r.missing {
		err = s.guard.mounted(ctx)
	}
	if err != nil {
		return err
	}
	return s.guard.store.Put(ctx, ownerKey, bucket.BodyOf(append(data, '\n')))
}

func (o *Options) commit(ctx context.Context, c meta.ChangeRemote) error {
	_, err := task.Await(ctx, func(done func(meta.Result, error)) { o.Submit(c, done) })
	return err
}

// Claim takes the prefix over, and does nothing if it holds one of this cluster's tokens. It works on any node. The
// guards get their leases after FenceTime (O4). Active reports whether the previous owner renewed its token within
// the last two leases, by its own clock.
func (s *Service) Claim(ctx context.Context) (active bool, err error) {
	if err := s.o.Image().FeatureLevel().Require(feature.Level6, "Object storage"); err != nil {
		return false, err
	}
	ctx, done := task.WithTimeout(ctx, s.o.Clock, requestTimeout)
	defer done()
	r, err := s.read(ctx)
	if err != nil {
		return false, fmt.Errorf("read the owner of the prefix: %w", err)
	}
	if slices.Contains(s.o.Image().RemoteOwner().Tokens, r.Token) {
		return r.Fence != "", nil
	}
	token, err := s.commitToken(ctx, "")
	if err != nil {
		return false, fmt.Errorf("commit an ownership token: %w", err)
	}
	fence := token
	if r.empty && !s.o.Image().RemoteOwner().Established {
		fence = ""
	}
	if err := s.write(ctx, r, token, fence); err != nil {
		return false, fmt.Errorf("write the owner of the prefix: %w", err)
	}
	s.o.Logger.Warn("claimed the object storage prefix", "url", s.o.Settings.URL, "previous", fmt.Sprintf("%.40s", r.Cluster))
	idle := time.UnixMilli(clock.Stamp(s.o.Clock)).Sub(time.UnixMilli(r.WrittenMs))
	return !r.empty && (r.Token == "" || idle < 2*max(s.o.Settings.Lease(), r.lease())), nil
}

// FenceTime is how long a claim takes: the longer of this cluster's lease and that of the owner in the last reading.
func (s *Service) FenceTime() time.Duration { return max(s.o.Settings.Lease(), s.last.Load().lease()) }

// log reports each change. A token looks foreign while the image lags, so that state must be seen twice.
func (s *Service) log(now Status) {
	confirmed := now.State != Foreign && now.State != Missing || now.State == s.previous.State
	s.previous = now
	if !confirmed || now.State == s.logged.State && (now.Problem == "") == (s.logged.Problem == "") {
		return
	}
	s.logged = now
	if now.Problem != "" {
		s.o.Logger.Error("object storage is not usable", "url", s.o.Settings.URL, "state", now.State, "error", now.Problem)
	} else {
		s.o.Logger.Info("the ownership of object storage changed", "url", s.o.Settings.URL, "state", now.State)
	}
}
