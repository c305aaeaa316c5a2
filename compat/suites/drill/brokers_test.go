package drill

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
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

const (
	clientPort = 9092
	peerPort   = 9093
	voters     = 3
)

// broker is a process of either system.
type broker interface {
	Launch() error
	Stop() error
	Kill()
	Signal(syscall.Signal)
	Running() bool
	PID() int
}

// settings returns what both systems share. The spare broker is in the rack of the faulty one.
func (r *rig) settings(id int, dir string) []string {
	return []string{
		fmt.Sprint("node.id=", id),
		"log.dirs=" + filepath.Join(dir, "data"),
		"broker.rack=" + "abcc"[id-1:id],
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
		"offsets.topic.num.partitions=12",
		"transaction.state.log.num.partitions=12",
		"share.coordinator.state.topic.num.partitions=12",
	}
}

func (r *rig) newSluice(id int, dir string) broker {
	secret := filepath.Join(r.t.TempDir(), "secret")
	must(r.t, os.WriteFile(secret, []byte("the-secret-of-the-cluster-of-the-drill"), 0o600))

	settings := r.settings(id, dir)
	if id == faulty && r.logDir != "" {
		settings = append(settings, "sluice.wal.dir="+r.logDir)
	}

	return cluster.New(r.t, cluster.Options{
		Address: r.net.Address(id, clientPort),
		Within:  r.net.Within(id),
		Overrides: append(settings,
			"sluice.peer.listener="+r.net.Address(id, peerPort),
			"sluice.seeds="+strings.Join(r.addresses(peerPort, 1, 2, 3), ","),
			"sluice.peer.secret.file="+secret,
			"sluice.balancer.enable=false"), // It would change the roles of the faulty broker.
	})
}

func (r *rig) newKafka(id int, dir string) broker {
	var quorum []string
	for i, address := range r.addresses(peerPort, 1, 2, 3) {
		quorum = append(quorum, fmt.Sprint(i+1, "@", address))
	}

	roles := "broker"
	listeners := "PLAINTEXT://" + r.net.Address(id, clientPort)
	if id <= voters {
		roles += ",controller"
		listeners += ",CONTROLLER://" + r.net.Address(id, peerPort)
	}
	settings := append(r.settings(id, dir), "process.roles="+roles, "listeners="+listeners, "min.insync.replicas=2",
		"controller.listener.names=CONTROLLER", "controller.quorum.voters="+strings.Join(quorum, ","),
		"log.cleaner.dedupe.buffer.size=4194304") // The default takes half of the small heap.

	file := filepath.Join(r.t.TempDir(), "server.properties")
	must(r.t, os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600))
	script := os.Getenv("KAFKA")
	run(r.t, script, "storage", "format", "-t", "ZHJpbGwtY2x1c3Rlci0wMQ", "-c", file)

	k := &kafka{command: slices.Concat(r.net.Within(id), []string{script, "class", "kafka.Kafka", file}), log: newLog(r.t)}
	r.t.Cleanup(k.Kill)
	return k
}

// kafka is a broker of Apache Kafka. It has the JVM flags of a tool, which leave the CPU to the clients.
type kafka struct {
	command []string
	log     *os.File
	process *os.Process
	exited  chan struct{}
}

func (k *kafka) Launch() error {
	child := exec.Command(k.command[0], k.command[1:]...)
	child.Stdout = k.log
	child.Stderr = k.log
	if err := child.Start(); err != nil {
		return err
	}

	k.process = child.Process
	k.exited = make(chan struct{})
	go func() {
		defer close(k.exited)
		_ = child.Wait() // It ends by a signal.
	}()
	return nil
}

func (k *kafka) PID() int { return k.process.Pid }

func (k *kafka) Running() bool {
	select {
	case <-k.exited:
		return false
	default:
		return k.process != nil
	}
}

func (k *kafka) Signal(s syscall.Signal) {
	_ = k.process.Signal(s) // It may have exited.
}

func (k *kafka) Stop() error {
	k.Signal(syscall.SIGTERM)
	<-k.exited
	return nil
}

func (k *kafka) Kill() {
	if k.Running() {
		k.Signal(syscall.SIGKILL)
		<-k.exited
	}
}

// newLog returns a file for the output of processes, which is kept if the test fails.
func newLog(t *testing.T) *os.File {
	dir := t.TempDir()
	log, err := os.OpenFile(filepath.Join(dir, isolate.LogFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(t, err)

	t.Cleanup(func() {
		must(t, log.Close())
		if t.Failed() {
			isolate.Keep(t, dir)
		}
	})
	return log
}
