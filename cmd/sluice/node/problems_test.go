package node

import (
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/log/vfs"
)

// faultyNode is a broker with the topic t on a disk that the test controls.
type faultyNode struct {
	*Node
	t      *testing.T
	disk   *vfs.ErrFS
	client *kgo.Client
}

func startFaulty(t *testing.T) faultyNode {
	t.Helper()
	disk := vfs.Inject(vfs.Memory())
	n, err := startOn(t, disk, "/data", io.Discard, map[string]string{"sluice.http.listeners": "127.0.0.1:0", "log.roll.ms": "600000"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, n) })
	client, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(n.address()), kgo.DefaultProduceTopic("t"), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	f := faultyNode{n, t, disk, client}
	f.produce(time.Now())()
	return f
}

// produce starts a write, and returns a function that waits until it has succeeded.
func (n faultyNode) produce(at time.Time) (succeeded func()) {
	done := make(chan error, 1)
	n.client.Produce(n.t.Context(), &kgo.Record{Timestamp: at}, func(_ *kgo.Record, err error) { done <- err })
	return func() {
		select {
		case err := <-done:
			if err != nil {
				n.t.Error(err)
			}
		case <-time.After(time.Minute):
			n.t.Errorf("the write still waits; the problems are %v", n.allProblems(true))
		}
	}
}

// Problem waits until the broker lists a kind of problem, and returns a function that waits until it has dropped it.
func (n faultyNode) Problem(kind string) (cleared func()) {
	await := func(want bool) {
		n.t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			all := n.allProblems(true)
			if slices.ContainsFunc(all, func(p health.Problem) bool { return p.Kind == kind }) == want {
				return
			}
			if time.Now().After(deadline) {
				n.t.Errorf("want %s to be listed: %t; got %v", kind, want, all)
				return
			}
		}
	}
	await(true)
	return func() { await(false) }
}

func TestProblemOfAStalledDisk(t *testing.T) {
	isolated(t, func(t *testing.T) {
		n, resume := startFaulty(t), make(chan struct{})
		n.disk.Hook(func(op vfs.Op, _ string) error {
			if op == vfs.OpSync || op == vfs.OpSyncFS {
				<-resume
			}
			return nil
		})
		succeeded := n.produce(time.Now())
		responds, commits := n.Problem("disk_stalled"), n.Problem("commit_stalled")
		if code, _ := readyz(t, n.Node); code != 200 {
			t.Errorf("/readyz returns %d", code)
		}
		close(resume)
		succeeded()
		responds()
		commits()
	})
}

func TestProblemOfFailingWrites(t *testing.T) {
	isolated(t, func(t *testing.T) {
		n := startFaulty(t)
		n.disk.Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpCreate && strings.Contains(name, "/t-0/") {
				return syscall.EACCES
			}
			return nil
		})
		succeeded := n.produce(time.Now().Add(20 * time.Minute)) // It needs a new segment.
		cleared := n.Problem("writes_failing")
		n.disk.Clear()
		succeeded()
		cleared()
	})
}
