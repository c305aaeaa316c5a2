package sim

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/assembly"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/member"
	"github.com/sluicelog/sluice/replica/transport"
)

const tick = 100 * time.Millisecond

// Broker is one process: it runs, or it is down and has a disk.
type Broker struct {
	w     *World
	node  kafkaproto.NodeID
	disk  *vfs.PowerFS
	boot  int
	runs  int // of the machine: a power loss ends one
	clock skewed

	resumesAt time.Time // the end of its last pause

	rejoin rejoiner
	wal    walDisk

	up       bool
	full     bool          // its disk
	free     int64         // bytes of a filling disk at the last crash
	stalled  bool          // its disk hangs
	syncTime time.Duration // of each sync while its disk is slow; otherwise 0
	syncEnds time.Time
	frozen   bool // its Raft groups get no ticks
	inject   *vfs.ErrFS
	crashIn  int // operations until it crashes in the middle of one; 0: not planned
	crashHow vfs.CrashKind
	crashed  *vfs.PowerFS // what is left of the disk, once that has happened

	parts  *assembly.Broker
	store  *store.Store
	engine *engine.Engine
	member *member.Member
	api    *api.Broker // nil until the broker is registered
	front  *frontend
	tasks  *tasks
	// What it has of the metadata, and until when it gets no more of them.
	controller *quorum.Controller
	image      *meta.Image
	deaf       time.Time
	net        *transport.Endpoint
	// What was looked at since the start: offsets that are shown, and committed entries.
	shown   map[kafkaproto.PartitionID]kafkaproto.Offset
	matched map[kafkaproto.PartitionID]uint64
	holds   map[kafkaproto.PartitionID]*engine.Partition // the replicas that were looked at
}

// late is a transport that is not there yet when the member is made.
type late struct{ *Broker }

func (l late) Send(to kafkaproto.NodeID, m transport.Message)      { l.net.Send(to, m) }
func (l late) SendLiveness(to kafkaproto.NodeID, b []byte)         { l.net.SendLiveness(to, b) }
func (l late) SetPeers(peers map[kafkaproto.NodeID]transport.Peer) { l.net.SetPeers(peers) }
func (l late) Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	return l.net.Call(ctx, to, method, body)
}
func (l late) OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	if method == quorum.MethodImage {
		l.w.Stats.Images++
	} else {
		l.w.Stats.Files++
	}
	return l.net.OpenStream(ctx, to, method, body)
}

// CallAddr always fails: only brokers without a node id use it.
func (late) CallAddr(context.Context, string, uint16, []byte) ([]byte, error) {
	return nil, transport.ErrUnreachable
}

// Close does nothing if the broker failed before it joined the network.
func (l late) Close() error {
	if l.net == nil {
		return nil
	}
	return l.net.Close()
}

// running reports whether the given run of the process is still alive.
func (b *Broker) running(boot int) bool { return b.up && b.boot == boot && b.crashed == nil }

// serving reports whether the broker accepts client requests.
func (b *Broker) serving() bool { return b.running(b.boot) && b.api != nil && !b.paused() }

// String names the broker.
func (b *Broker) String() string {
	if b == nil {
		return "nobody"
	}
	return fmt.Sprint("broker ", b.node)
}

// skewed is a clock that runs at a rate of its own.
type skewed struct {
	w    *World
	b    *Broker
	rate float64
}

func (s skewed) Now() time.Time {
	return s.w.began.Add(time.Duration(float64(s.w.clock.Now().Sub(s.w.began)) * s.rate))
}

func (s skewed) Steady() time.Duration { return s.Now().Sub(s.w.began) }

func (s skewed) wait(d time.Duration) time.Duration { return time.Duration(float64(d)/s.rate) + 1 }

func (s skewed) AfterFunc(d time.Duration, f func()) clock.Timer {
	if s.w.hasPauses() {
		f = s.b.afterPause(f)
	}
	return skewedTimer{s, s.w.clock.AfterFunc(s.wait(d), f)}
}

type skewedTimer struct {
	s skewed
	clock.Timer
}

func (t skewedTimer) Reset(d time.Duration) bool { return t.Timer.Reset(t.s.wait(d)) }

// start boots the broker on its disk.
func (b *Broker) start() {
	if !b.admitted() {
		return
	}
	b.boot++
	w := b.w
	w.note("start %d", b.node)
	b.up, b.stalled, b.crashIn, b.crashed = true, false, 0, nil
	b.net, b.api, b.image, b.deaf = nil, nil, meta.Empty(), time.Time{}
	b.shown = map[kafkaproto.PartitionID]kafkaproto.Offset{}
	b.matched = map[kafkaproto.PartitionID]uint64{}
	b.holds = map[kafkaproto.PartitionID]*engine.Partition{}
	b.front, b.syncTime = &frontend{b: b, boot: b.boot}, 0
	b.tasks, b.inject = new(tasks), vfs.Inject(b.disk)
	b.inject.Hook(b.operation)
	if b.full = b.full && w.hasOutage(); b.full { // only these worlds have a reserve, and with it a ballast file
		b.inject.SetBudget(b.free)
	}
	b.parts = assembly.New(b.options())
	err := b.parts.Recover()
	if b.store = b.parts.Store; err == nil {
		err = b.parts.OpenMetadata()
	}
	if err != nil {
		b.failedToStart(err)
		return
	}
	b.engine, b.controller = b.parts.Engine, b.parts.Controller
	b.ticks(b.boot)
}

// options gives the assembly the simulated disk, clock, randomness and network.
func (b *Broker) options() assembly.Options {
	w, m := b.w, b.membership()
	endpoint := meta.Endpoint{Listener: listenerName, Protocol: server.Plaintext, Host: fmt.Sprint("b", b.node), Port: 9092}
	var objects bucket.Store
	if w.bucket != nil {
		objects = storeClient{w.bucket, b.tasks}
	}
	return assembly.Options{
		Config: config.NewResolver(b.settings()), FS: b.mountDisks(), Dir: "/data", Clock: b.clock, Logger: w.logger(b.node),
		Random: rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, w.seed, b.node, b.boot))),
		Cluster: &assembly.Cluster{
			Membership: m, Transport: late{b}, Peer: m.Founders[b.node-1].Peer, Incarnation: uint64(b.boot),
			Attach: func(m *member.Member) { b.member, b.net = m, w.net.Join(b.node, uint64(b.boot), m) },
		},
		Endpoints: []meta.Endpoint{endpoint}, Advertise: func(*server.Conn) (string, int32) { return endpoint.Host, endpoint.Port },
		Simulation: &assembly.Simulation{Ask: b.ask, Scheduler: b.front, Tasks: b.tasks, TuneLog: func(c *store.Config) {
			if c.SegmentBytes = segmentBytes; c.Compact {
				c.SegmentBytes /= 2
			} else if w.hasFullDisks() {
				c.SegmentBytes = floodSegment
			}
		}},
		TuneStore: func(o *store.Options) {
			o.BootID, o.Journal = fmt.Sprint(b.node, ".", b.runs), journal.Options{FileBytes: 32 << 10, ExtendBytes: 4 << 10}
			o.WALBytes = 64 << 10 << (b.runs % 3) // small files fill up and are reused
			o.CheckpointBytes = 8 << 10
			if w.hasTwoDisks() {
				o.WALDir = walDir
			}
			if b.node%2 == 1 {
				o.WALCompression = "always" // the simulated disk has no bandwidth to saturate
			}
		},
		OnLeadership: b.leadership, Bucket: objects,
	}
}

// failedToStart ends the process. Only a disk fault may keep a broker from starting.
func (b *Broker) failedToStart(err error) {
	if b.retired(err) {
		return
	}
	if !b.w.broken(b, err) {
		b.w.fail("heals", "broker %d does not start: %v", b.node, err)
	}
	b.w.note("%d does not start: %v", b.node, err)
	b.crash(vfs.PowerCrash)
}

// ticks arms the next tick of this boot.
func (b *Broker) ticks(boot int) {
	b.clock.AfterFunc(tick, func() {
		if b.up && b.boot == boot {
			if !b.frozen {
				b.engine.Tick()
			}
			if !b.stalled && b.syncTime == 0 {
				b.member.DiskAnswered()
			}
			b.ticks(boot)
		}
	})
}

// operation is called before each operation on the disk.
func (b *Broker) operation(vfs.Op, string) error {
	if b.crashIn > 0 {
		if b.crashIn--; b.crashIn == 0 {
			b.crashed = b.disk.Crash(b.crashHow)
		}
	}
	if b.crashed != nil {
		return vfs.ErrCrashed
	}
	return nil
}

// crash ends the process; the disk keeps what kind lets it keep.
func (b *Broker) crash(kind vfs.CrashKind) {
	if !b.up {
		return
	}
	if b.crashed != nil {
		kind = b.crashHow
	}
	if kind == vfs.PowerCrash {
		b.runs++
	}
	if b.store != nil {
		b.w.Stats.WALCommits += int(b.store.WALStats().Commits)
		b.w.Stats.WALSaved += int(b.store.WALStats().SavedBytes)
	}
	b.w.note("crash %d, kind %d", b.node, kind)
	b.up = false
	if b.w.hasFullDisks() {
		b.free, _ = b.inject.Free("/data") // a disk that has crashed counts as full
	}
	left := b.crashed
	if left == nil {
		left = b.disk.Crash(kind)
	}
	b.wal.crash(b.w)
	b.crashed, b.crashIn = left, 0 // what Close still tries finds no disk
	b.front.close()
	b.tasks.close()
	_ = late{b}.Close() // first: what the others do at their end nobody hears
	_ = b.parts.Close() // its disk is gone
	b.disk = left
	b.w.forget(b)
}

// run does what the broker's groups have to do.
func (b *Broker) run() {
	if b.paused() {
		return
	}
	for n := 0; b.up; n++ {
		b.front.poll()
		worked := b.tasks.poll()
		b.engine.Run()
		if responded := b.front.poll(); !b.step() && !responded && !worked {
			break
		}
		if n > 1000 {
			b.w.fail("busy", "the controller of %d always has something to do, and no time passes", b.node)
		}
	}
	if b.up && b.controller.Err() != nil && !b.retired(b.controller.Err()) && b.rejoin.expected {
		b.failedToStart(b.controller.Err())
	}
	if b.up && b.crashed != nil {
		b.crash(b.crashHow)
	}
	if b.up && b.store.Err() != nil { // ruling 6: the process ends, and the machine with it
		b.w.note("the data directory of %d has stopped", b.node)
		b.crash(vfs.PowerCrash)
	}
}

func (b *Broker) leadership(p *engine.Partition, lead engine.Leadership) {
	if lead.Leading {
		b.w.led(b.node, p.ID(), lead.Epoch)
	}
}

// quietLogger is for worlds that nobody watches.
var quietLogger = slog.New(slog.DiscardHandler)
