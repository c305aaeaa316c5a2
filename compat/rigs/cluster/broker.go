package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// Options say how a broker is started. The zero value is `sluice serve` with node id 1 on a free
// loopback port, its data in a directory that goes away with the test.
type Options struct {
	// Binary is the executable to run. If empty, it is built from this repository.
	Binary string
	// Command is the verb, "serve" when empty.
	Command string
	// Overrides are passed as --override key=value, after and therefore above those of this package.
	Overrides []string
	// Args come last on the command line.
	Args []string
	// Env is added to the environment.
	Env []string
	// Dir holds data and the broker's output; a temporary directory when empty.
	Dir string
	// Address is the host and port of the PLAINTEXT listener; a free one on loopback when empty.
	Address string
	// Reach is where the test's clients and Broker.Address reach the listener, when that is elsewhere.
	Reach string
	// Within is a command that runs the broker's as its arguments, by exec: in a network namespace, say.
	Within []string
	// Registry enables the schema registry on a free port.
	Registry bool
	// ReadyWithin bounds AwaitReady, 20 s when zero.
	ReadyWithin time.Duration
	// SharedPort means that peers use the listener too. It is then open before the node is ready.
	SharedPort bool
}

// Broker is one sluice process and the directory and address that outlive its restarts.
type Broker struct {
	t       testing.TB
	options Options
	binary  string
	child   *process.Cmd
	output  *os.File     // open from the first start until the test ends
	earlier int64        // the size of output before the child started
	pid     atomic.Int64 // the child's
	http    string
	peer    string
	// registry is the address of the schema registry, or "".
	registry string
	// file, if set, has all settings.
	file string
}

// Start builds the binary if need be, starts a broker and waits until it is ready. The
// broker is killed when the test ends, and its output is shown when the test failed.
func Start(t testing.TB, o Options) *Broker {
	t.Helper()
	b := New(t, o)
	b.Restart()
	return b
}

// New makes a broker that does not run yet: Launch or Restart starts it.
func New(t testing.TB, o Options) *Broker {
	t.Helper()
	if o.Binary == "" && !process.Simulated() {
		o.Binary = Binary(t)
	}
	b := &Broker{t: t, options: o.withDefaults(t), binary: o.Binary}
	if o.Registry {
		b.registry = FreeAddress(t)
		b.options.Overrides = append([]string{"sluice.schema.registry.listeners=" + b.registry}, o.Overrides...)
	}
	t.Cleanup(b.cleanup)
	return b
}

func (o Options) withDefaults(t testing.TB) Options {
	if o.Command == "" {
		o.Command = "serve"
	}
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.ReadyWithin == 0 {
		o.ReadyWithin = 20 * time.Second
	}
	if o.Address == "" {
		o.Address = FreeAddress(t)
	}
	if o.Reach == "" {
		o.Reach = o.Address
	}
	return o
}

// FreeAddress returns a loopback address that nothing listens on.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", process.FreePort(t))
}

// Address is the host and port of the PLAINTEXT listener, as clients reach it.
func (b *Broker) Address() string { return b.options.Reach }

// HTTP is the host and port of the HTTP listener, of a broker of several.
func (b *Broker) HTTP() string { return b.http }

// RegistryURL is the URL of the schema registry, if Options.Registry is set.
func (b *Broker) RegistryURL() string { return "http://" + b.registry }

// Peer is the host and port of the peer listener of a broker in a cluster.
func (b *Broker) Peer() string { return b.peer }

// Dir is the directory that holds the broker's data (under data) and output (broker.log).
func (b *Broker) Dir() string { return b.options.Dir }

// DataDir is the broker's log.dirs.
func (b *Broker) DataDir() string { return filepath.Join(b.options.Dir, "data") }

// PID is the process id of the running or last child, 0 before the first; any goroutine may ask.
func (b *Broker) PID() int { return int(b.pid.Load()) }

// UseFile makes the broker start from a properties file with this text, and with no other setting.
func (b *Broker) UseFile(text string) {
	b.t.Helper()
	b.file = filepath.Join(b.options.Dir, "server.properties")
	if err := os.WriteFile(b.file, []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
}

// arguments is the command line after the binary's name.
func (b *Broker) arguments() []string {
	arguments := []string{b.options.Command}
	if b.file != "" {
		return append(arguments, b.file)
	}
	overrides := append([]string{
		"node.id=1",
		"listeners=PLAINTEXT://" + b.options.Address,
		"log.dirs=" + b.DataDir(),
	}, b.options.Overrides...)
	for i, o := range overrides {
		key, _, _ := strings.Cut(o, "=")
		if !slices.ContainsFunc(overrides[i+1:], func(later string) bool { return strings.HasPrefix(later, key+"=") }) { // The broker would warn.
			arguments = append(arguments, "--override", o)
		}
	}
	return append(arguments, b.options.Args...)
}

// Restart starts the binary again on the same directory and address, stopping a running child first,
// and waits until it is ready.
func (b *Broker) Restart() {
	b.t.Helper()
	if err := b.TryRestart(); err != nil {
		b.t.Fatalf("%v\n%s", err, b.Output())
	}
}

// TryRestart is Restart for a broker that may refuse to start; the error says how it ended.
func (b *Broker) TryRestart() error {
	if err := b.Launch(); err != nil {
		return err
	}
	return b.AwaitReady()
}

// Launch starts the binary again as Restart does, and does not wait until it is ready: a test that
// kills a broker while it recovers begins with it.
func (b *Broker) Launch() error {
	if b.Running() {
		if err := b.Stop(); err != nil {
			return err
		}
	}
	if b.output == nil {
		var err error
		if b.output, err = os.OpenFile(filepath.Join(b.options.Dir, isolate.LogFile), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o644); err != nil {
			return err
		}
	}
	info, err := b.output.Stat()
	if err != nil {
		return err
	}
	b.earlier = info.Size()
	if process.Simulated() && (b.binary != "" || len(b.options.Within) > 0) {
		return errors.New("a broker in a bubble cannot run another program")
	}
	child := process.Command(context.Background(), append(slices.Clone(b.options.Within), b.binary), b.arguments()...)
	child.Stdout, child.Stderr, child.DataDir = b.output, b.output, b.DataDir()
	child.Env = slices.Concat(releaseEnv(b.binary), b.options.Env)
	if err := child.Start(); err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	b.child = child
	b.pid.Store(int64(child.PID()))
	return nil
}

// AwaitReady returns once the child serves on all its listeners and its client port can be reached. It
// returns an error once the child is gone or the bound has passed.
func (b *Broker) AwaitReady() error {
	deadline := time.Now().Add(b.options.ReadyWithin)
	for !b.loggedReady() || !b.reachable() {
		select {
		case <-b.child.Done():
			return fmt.Errorf("the broker ended before it was ready: %w", b.child.Wait())
		case <-time.After(5 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the broker on %s was not ready within %s", b.Address(), b.options.ReadyWithin)
		}
	}
	return nil
}

// loggedReady reports whether the child has logged the end of its start. An open client port does not show that: the
// other Kafka listeners may still be closed, and HTTP and the schema registry may still respond with status 503.
func (b *Broker) loggedReady() bool {
	out, _ := io.ReadAll(io.NewSectionReader(b.output, b.earlier, math.MaxInt64-b.earlier)) // The caller's deadline reports a failure.
	return bytes.Contains(out, []byte(`"msg":"ready"`))
}

func (b *Broker) reachable() bool {
	c, err := process.DialWith(context.Background(), net.Dialer{Timeout: time.Second}, b.Address())
	if err != nil {
		return false
	}
	defer c.Close()
	return !b.options.SharedPort || servesKafka(c)
}

// Running says whether the child has not ended yet.
func (b *Broker) Running() bool {
	if b.child == nil {
		return false
	}
	select {
	case <-b.child.Done():
		return false
	default:
		return true
	}
}

// Kill ends the child with SIGKILL, as a crash of the process does, and waits until it is gone.
func (b *Broker) Kill() {
	if b.Running() {
		b.Signal(syscall.SIGKILL)
		<-b.child.Done()
	}
}

// Signal sends a signal to the child: SIGSTOP and SIGCONT pause and resume it.
func (b *Broker) Signal(s syscall.Signal) {
	if err := b.child.Signal(s); err != nil && b.Running() {
		b.t.Fatalf("signal %v: %v", s, err)
	}
}

// Stop ends the child with SIGTERM and waits. It returns an error when the child did not end within
// 30 s (it then prints its goroutines and is killed) or ended with a status other than 0.
func (b *Broker) Stop() error {
	if !b.Running() {
		return nil
	}
	b.Signal(syscall.SIGTERM)
	select {
	case <-b.child.Done():
	case <-time.After(30 * time.Second):
		b.Signal(syscall.SIGQUIT)
		select {
		case <-b.child.Done():
		case <-time.After(5 * time.Second):
		}
		b.Kill()
		return fmt.Errorf("the broker did not stop within 30 s of SIGTERM")
	}
	if err := b.child.Wait(); err != nil {
		return fmt.Errorf("the broker stopped with %w", err)
	}
	return nil
}

// Wait blocks until the child has ended by itself and returns how it ended.
func (b *Broker) Wait() error {
	return b.child.Wait()
}

// Output is all that the broker has printed, over all its restarts.
func (b *Broker) Output() string {
	out, err := os.ReadFile(filepath.Join(b.options.Dir, isolate.LogFile))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}

func (b *Broker) cleanup() {
	b.Kill()
	if b.output == nil {
		return
	}
	_ = b.output.Close()
	if b.t.Failed() {
		isolate.Keep(b.t, b.options.Dir)
	}
}
