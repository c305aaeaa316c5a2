package balancer

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// Controller is what the balancer needs of the metadata; *quorum.Controller is one.
type Controller interface {
	Image() *meta.Image
	Leadership() engine.Leadership
	Submit(cmd meta.Command, reply func(meta.Result, error))
	SetStored(bytes map[kafkaproto.NodeID]int64)
}

// Peers tells of the other brokers, and asks them; *member.Member and the transport are both.
type Peers interface {
	Up(n kafkaproto.NodeID) bool
	// Leader is who leads a partition; false when nobody is known to.
	Leader(id kafkaproto.PartitionID) (liveness.Leader, bool)
	Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
}

// MethodLoad is the method of transport.Call by which leaders tell what their partitions weigh.
const MethodLoad uint16 = 0x120

// Options are what a Balancer is made of.
type Options struct {
	Self       kafkaproto.NodeID
	Controller Controller
	Peers      Peers
	// Led goes through the partitions that this broker leads.
	Led iter.Seq2[kafkaproto.PartitionID, Usage]
	// Disk, if set, measures this broker's disk. SetDisks, if set, receives all disks on the active controller.
	Disk     func() (placement.Disk, error)
	SetDisks func(map[kafkaproto.NodeID]placement.Disk)
	// Saturated, if set, reports whether this broker's disk has been unable to keep up since the last call.
	Saturated func() bool

	Config *config.Resolver
	Clock  clock.Clock
	Logger *slog.Logger
	// Manual runs the balancer in the callbacks of Clock, without goroutines. It is for simulations.
	Manual bool
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Balancer looks after the cluster while this broker is the active controller, and tells the one that is
// what this one's partitions weigh.
type Balancer struct {
	o   Options
	log *slog.Logger
	mu  struct {
		sync.Mutex
		core core
	}
	asked    atomic.Int64 // commands that were not answered yet
	unplaced atomic.Pointer[[]placement.Unplaced]
	tasks    *task.Group
}

// Start begins to look; Close ends it, before the controller is closed.
func Start(o Options) *Balancer {
	b := &Balancer{o: o, log: o.Logger.With("component", "balancer"), tasks: task.NewGroup(o.Clock, nil)}
	b.loop(func(context.Context) { b.step() })
	t := teller{to: -1}
	b.loop(func(ctx context.Context) { b.tell(ctx, &t) })
	if o.Disk != nil {
		d := diskTeller{to: -1}
		b.loop(func(ctx context.Context) { b.tellDisk(ctx, &d) })
	}
	return b
}

// loop starts calling f periodically.
func (b *Balancer) loop(f func(context.Context)) {
	next := func() time.Duration { return clock.UntilTick(b.o.Clock.Now(), lookEvery) }
	if !b.o.Manual {
		wake := b.tasks.Loop(func(ctx context.Context) time.Duration {
			f(ctx)
			return next()
		})
		wake(0)
		return
	}
	b.o.Clock.AfterFunc(next(), func() {
		if b.tasks.Run(context.Background(), f) {
			b.loop(f)
		}
	})
}

// Close waits for the goroutines.
func (b *Balancer) Close() { b.tasks.Close() }

// step lets the core look, and has done what it decides. While a command is under way nothing else is
// decided: the image does not show yet what will be.
func (b *Balancer) step() {
	if b.asked.Load() > 0 {
		return
	}
	lead, cfg := b.o.Controller.Leadership(), b.o.Config.Broker()
	if !lead.Leading { // The commands that elections interrupt must not add up to a lasting failure.
		b.o.Jobs.Report(balancing, nil)
	}
	image := b.o.Controller.Image()
	b.mu.Lock()
	out := b.mu.core.step(b.o.Clock.Now(), sight{
		image: image, active: lead.Leading && lead.Ready, up: b.o.Peers.Up, leader: b.leader,
		session: cfg.SessionTimeout, lostAfter: cfg.Balancer.LostAfter, balance: cfg.Balancer.Enabled,
		traffic: cfg.Balancer.Traffic, window: cfg.Balancer.TrafficWindow,
		minFree: float64(cfg.Balancer.MinFreePercent) / 100, throttle: cfg.CatchUpRate,
		disks: b.o.Disk != nil && image.FeatureLevel() >= feature.Level6,
		env:   meta.Env{Static: b.o.Config.Static(), Node: b.o.Self},
	})
	stored := b.mu.core.stored
	b.mu.core.stored = nil
	b.unplaced.Store(new(b.mu.core.unplaced))
	b.mu.Unlock()
	if stored != nil {
		b.o.Controller.SetStored(stored)
	}
	for _, d := range out {
		for _, text := range d.texts {
			b.log.Info(text)
		}
		if d.command != nil {
			b.asked.Add(1)
			b.o.Controller.Submit(d.command, b.done)
		}
	}
}

// Unplaced returns the partitions that the last plan could not repair, drain or spread for lack of disk space, if this broker is the
// active controller. It does not wait for a running plan. The caller must not change the result.
func (b *Balancer) Unplaced() []placement.Unplaced {
	if last := b.unplaced.Load(); last != nil {
		return *last
	}
	return nil
}

func (b *Balancer) leader(id kafkaproto.PartitionID) kafkaproto.NodeID {
	if l, ok := b.o.Peers.Leader(id); ok {
		return l.Node
	}
	return -1
}

var balancing = jobs.Job{Name: "balancing"}

// done takes the answer to a command. What was refused is decided anew.
func (b *Balancer) done(res meta.Result, err error) {
	b.asked.Add(-1)
	failure := err
	if err != nil {
		b.log.Info("the balancer failed to apply a metadata change", "error", err)
	}
	if res, ok := res.(meta.PartitionsReassigned); ok {
		for _, p := range res.Partitions {
			if p.Err != nil {
				failure = p.Err
				b.log.Info("the balancer failed to reassign a partition", "partition", fmt.Sprint(p.Topic, "-", p.Partition), "error", p.Err)
			}
		}
	}
	b.o.Jobs.Report(balancing, failure)
}

// tellWithin bounds how long a report may take.
// A report is one call, so it need not follow the distance.
const tellWithin = 5 * time.Second

// tell tells the active controller what is new.
func (b *Balancer) tell(ctx context.Context, t *teller) {
	now, to := b.o.Clock.Now(), b.o.Controller.Leadership().Leader
	if to < 0 || !t.due(now, to) {
		return
	}
	t.saturated = b.o.Saturated != nil && b.o.Saturated()
	for _, body := range t.report(now, to, b.o.Led) {
		answer, err := b.ask(ctx, to, MethodLoad, b.HandleCall, body)
		if err != nil || len(answer) != 1 || answer[0] != answerKnown {
			t.again()
			return
		}
	}
}

// ask sends a report to a broker. local is the handler of the method on this one.
func (b *Balancer) ask(
	ctx context.Context, to kafkaproto.NodeID, method uint16, local func(context.Context, kafkaproto.NodeID, []byte) ([]byte, error), body []byte,
) ([]byte, error) {
	if to == b.o.Self {
		return local(ctx, to, body)
	}
	ctx, cancel := task.WithTimeout(ctx, b.o.Clock, tellWithin)
	defer cancel()
	return b.o.Peers.Call(ctx, to, method, body)
}

// HandleCall takes a broker's report, or responds to its request for the traffic (MethodLoad).
func (b *Balancer) HandleCall(_ context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
	if l := b.o.Controller.Leadership(); !l.Leading || !l.Ready || from < 0 {
		return nil, kafkaproto.Faultf(kerr.NotController, "this broker is not the active controller")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(body) > 0 && body[0] == trafficVersion {
		return b.mu.core.loads.rates.page(body, b.o.Config.Broker().Balancer.Traffic)
	}
	return b.mu.core.loads.take(from, body)
}
