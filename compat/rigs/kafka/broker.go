package kafka

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// Options describe one node of a cluster.
type Options struct {
	// ID is the node.id, from 1.
	ID int
	// Address is the host and port of the PLAINTEXT listener.
	Address string
	// Voters are the controller listeners of the nodes 1, 2, and so on. A later node is only a broker.
	Voters []string
	// Within is a command that runs the broker's as its arguments.
	Within []string
	// Settings have the form key=value, and must include log.dirs.
	Settings []string
}

// Broker is a node of Apache Kafka. It has the JVM flags of a tool, which leave the CPU to the clients.
type Broker struct {
	command []string
	log     *os.File
	process *os.Process
	exited  chan struct{}
}

// New formats the directory of a node, and does not start it.
func New(t testing.TB, o Options) *Broker {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(o.properties()), 0o600); err != nil {
		t.Fatal(err)
	}

	script := filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka")
	format := exec.CommandContext(t.Context(), script, "storage", "format", "-t", "ZHJpbGwtY2x1c3Rlci0wMQ", "-c", file)
	if out, err := format.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", format, err, out)
	}

	b := &Broker{command: slices.Concat(o.Within, []string{script, "class", "kafka.Kafka", file}), log: cluster.NewLog(t)}
	t.Cleanup(b.Kill)
	return b
}

func (o Options) properties() string {
	var quorum []string
	for i, address := range o.Voters {
		quorum = append(quorum, fmt.Sprint(i+1, "@", address))
	}

	roles := "broker"
	listeners := "PLAINTEXT://" + o.Address
	if o.ID <= len(o.Voters) {
		roles += ",controller"
		listeners += ",CONTROLLER://" + o.Voters[o.ID-1]
	}
	return strings.Join(append([]string{
		fmt.Sprint("node.id=", o.ID), "process.roles=" + roles, "listeners=" + listeners,
		"controller.listener.names=CONTROLLER", "controller.quorum.voters=" + strings.Join(quorum, ","),
		"log.cleaner.dedupe.buffer.size=4194304", // The default takes half of the small heap.
	}, o.Settings...), "\n")
}

// Launch starts the process, and does not wait until it is ready.
func (b *Broker) Launch() error {
	child := exec.Command(b.command[0], b.command[1:]...)
	child.Stdout = b.log
	child.Stderr = b.log
	if err := child.Start(); err != nil {
		return err
	}

	b.process = child.Process
	b.exited = make(chan struct{})
	go func() {
		defer close(b.exited)
		_ = child.Wait() // It ends by a signal.
	}()
	return nil
}

// PID is the id of the running or last process.
func (b *Broker) PID() int { return b.process.Pid }

// Running reports whether a process has started and not yet exited.
func (b *Broker) Running() bool {
	select {
	case <-b.exited:
		return false
	default:
		return b.process != nil
	}
}

// Signal sends a signal to the process.
func (b *Broker) Signal(s syscall.Signal) {
	_ = b.process.Signal(s) // It may have exited.
}

// Stop sends SIGTERM, and waits for the exit.
func (b *Broker) Stop() error {
	b.Signal(syscall.SIGTERM)
	<-b.exited
	return nil
}

// Kill sends SIGKILL, and waits for the exit.
func (b *Broker) Kill() {
	if b.Running() {
		b.Signal(syscall.SIGKILL)
		<-b.exited
	}
}
