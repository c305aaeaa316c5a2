package bubble

import (
	"cmp"
	"context"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/cli"
	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/mount"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
	"github.com/sluicelog/sluice/log/vfs"
)

// clients is the host name of the test's own connections and of commands.
const clients = "clients"

// current is the world of this process's bubble.
var current *world

// world implements process.World.
type world struct {
	net     *memnet.Network
	own     *memnet.Host
	history atomic.Pointer[StoreHistory] // nil unless stores are recorded

	mu        sync.Mutex
	machines  map[string]*machine // by data directory
	programs  []*program
	powerSeed *uint64 // nil unless disks track unsynced writes
}

func newWorld() *world {
	n := memnet.New()
	return &world{net: n, own: n.Host(clients), machines: map[string]*machine{}}
}

func (w *world) Network() network.Network { return w.own }
func (w *world) FreePort() int            { return w.net.FreePort() }

func (w *world) machine(dataDir string) *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.machines[dataDir] == nil {
		w.machines[dataDir] = &machine{dir: dataDir, powerSeed: w.powerSeed, wal: &machine{dir: cluster.WALDirOf(dataDir), powerSeed: w.powerSeed}}
	}
	return w.machines[dataDir]
}

func (w *world) Start(c *process.Cmd) process.Running {
	ctx, cancel := context.WithCancel(context.Background())
	p := &program{
		host: w.net.Host(cmp.Or(c.DataDir, clients)), terminate: cancel,
		hangups: make(chan os.Signal, 1), writing: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	w.mu.Lock()
	w.programs = append(w.programs, p)
	p.pid = len(w.programs)
	w.mu.Unlock()
	surroundings := cli.Surroundings{
		Machine: node.Machine{Network: p.host, Clock: pausableClock{clock.System, p}, WrapBucket: p.wrapBucket}, Hangups: p.hangups,
	}
	if c.DataDir != "" {
		p.machine = w.machine(c.DataDir)
		surroundings.ControlGroups = &p.machine.group
		kill, syncsLeft := func() { p.exit(-1) }, new(atomic.Int64)
		p.disk, surroundings.BootID = p.machine.mount(kill, syncsLeft)
		p.walDisk, _ = p.machine.wal.mount(kill, syncsLeft)
		surroundings.WrapFS = func(under vfs.FS) vfs.FS {
			return mount.At(p.disk.wrap(under), p.machine.wal.dir, p.walDisk.wrap(under))
		}
		if offset := p.machine.clockOffset.Load(); offset != nil {
			surroundings.Clock = wrongClock{surroundings.Clock, offset}
		}
	}
	stdin := cmp.Or[io.Reader](c.Stdin, strings.NewReader(""))
	args, environ, stdout := c.Args, append(os.Environ(), c.Env...), &output{p, c.Stdout}
	p.stderr = &output{p, c.Stderr}
	go func() { p.exit(surroundings.Run(ctx, args, environ, stdin, stdout, p.stderr)) }()
	return p
}

func (w *world) close() {
	w.mu.Lock()
	programs := w.programs
	w.mu.Unlock()
	for _, p := range programs {
		p.exit(-1)
	}
	w.own.Kill()
}

// program is a broker or a command. It implements process.Running.
type program struct {
	pid       int
	host      *memnet.Host
	machine   *machine // nil for a command
	disk      *disk    // nil for a command
	walDisk   *disk    // the same
	terminate context.CancelFunc
	hangups   chan os.Signal
	stderr    *output
	writing   chan struct{} // a lock for the output, which may block
	ended     chan struct{}

	mu      sync.Mutex
	status  *int          // nil while it runs
	resumed chan struct{} // nil unless it is paused
}

func (p *program) PID() int { return p.pid }

func (p *program) Wait() error {
	<-p.ended
	select { // A write under way finishes first, unless nobody reads it.
	case p.writing <- struct{}{}:
		<-p.writing
	case <-time.After(time.Second):
	}
	if *p.status == 0 {
		return nil
	}
	return process.ExitError(*p.status)
}

func (p *program) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// exit takes the network and the disk away before the code that still runs is told to stop.
func (p *program) exit(status int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.status != nil {
		return
	}
	p.host.Kill()
	if p.disk != nil {
		p.disk.unmount()
		p.walDisk.unmount()
	}
	p.status = &status
	close(p.ended)
	p.setPaused(false)
	p.terminate()
}

func (p *program) Signal(s syscall.Signal) error {
	if p.hasEnded() {
		return os.ErrProcessDone
	}
	switch s {
	case syscall.SIGTERM, syscall.SIGINT:
		go func() { p.awaitResume(); p.terminate() }()
	case syscall.SIGHUP:
		select {
		case p.hangups <- s:
		default:
		}
	case syscall.SIGSTOP, syscall.SIGCONT:
		p.mu.Lock()
		defer p.mu.Unlock()
		p.setPaused(s == syscall.SIGSTOP)
	case syscall.SIGQUIT:
		dump := make([]byte, 16<<20)
		_, _ = p.stderr.Write(dump[:runtime.Stack(dump, true)]) // The exit status reports the signal.
		p.exit(2)
	default:
		p.exit(-1)
	}
	return nil
}

// setPaused withholds the program's inputs, which are its network and its timers.
func (p *program) setPaused(paused bool) {
	if paused == (p.resumed != nil) {
		return
	}
	p.host.SetPaused(paused)
	if paused {
		p.resumed = make(chan struct{})
	} else {
		close(p.resumed)
		p.resumed = nil
	}
}

func (p *program) awaitResume() {
	p.mu.Lock()
	resumed := p.resumed
	p.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

type pausableClock struct {
	clock.Clock
	p *program
}

func (c pausableClock) AfterFunc(d time.Duration, f func()) clock.Timer {
	return c.Clock.AfterFunc(d, func() {
		c.p.awaitResume()
		f()
	})
}

// output is a standard stream, which falls silent when its program ends.
type output struct {
	p  *program
	to io.Writer // may be nil
}

func (o *output) Write(b []byte) (int, error) {
	o.p.writing <- struct{}{}
	defer func() { <-o.p.writing }()
	if o.to == nil || o.p.hasEnded() {
		return len(b), nil
	}
	return o.to.Write(b)
}
