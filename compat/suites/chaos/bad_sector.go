package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// badSector makes the segments of a partition unreadable on its leader while a new consumer reads them. The cluster must
// heal without any command.
func (w *world) badSector() fault {
	w.sluice("cluster", "wait", "--healthy")
	partition := w.rng.Int32N(partitions)
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{lasting: {partition: kgo.NewOffset().AtStart()}}))
	if err != nil {
		w.t.Fatal(err)
	}
	defer cl.Close()
	b := w.leaderOf(cl, partition)
	name := fmt.Sprint(lasting, "-", partition)
	files, _ := filepath.Glob(filepath.Join(b.DataDir(), name, "*.log")) // the pattern is valid
	known := len(b.Output())
	stop, err := failReads(b, "EIO", files...)
	if err != nil {
		w.say("no read will fail: %v", err)
		return w.kill()
	}
	found := false // retention may remove the segments before any read
	for end := time.Now().Add(3 * time.Second); !found && time.Now().Before(end); {
		ctx, cancel := context.WithTimeout(w.t.Context(), 100*time.Millisecond)
		cl.PollFetches(ctx)
		cancel()
		found = strings.Contains(b.Output()[known:], "unreadable")
	}
	stop() // the new replica has the same file names
	w.sluice("cluster", "wait", "--healthy")
	return fault{what: fmt.Sprintf("the leader of %s had a bad sector (found: %t)", name, found), goesOn: true}
}

// leaderOf returns the broker that leads a partition of the lasting topic.
func (w *world) leaderOf(cl *kgo.Client, partition int32) (leader *cluster.Broker) {
	err := until("led", func(ctx context.Context) error {
		m, err := kadm.NewClient(cl).Metadata(ctx, lasting)
		for _, i := range w.all() {
			if err == nil && w.numbers[i] == m.Topics[lasting].Partitions[partition].Leader {
				leader = w.brokers[i]
				return nil
			}
		}
		return errors.Join(err, errors.New("no leader"))
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return leader
}

var untraced = regexp.MustCompile(`TracerPid:\s+0\n`)

// failReads has strace fail every pread and sendfile of some files in a broker, until stop is called. The error is for
// a machine that lacks strace or forbids tracing.
func failReads(b *cluster.Broker, errno string, files ...string) (stop func(), err error) {
	if len(files) == 0 {
		return nil, errors.New("no file is given")
	}
	args := []string{"-f", "-qq", "-o", os.DevNull, "-p", fmt.Sprint(b.PID()), "-e", "trace=pread64,sendfile",
		"-e", "inject=pread64,sendfile:error=" + errno}
	for _, name := range files {
		args = append(args, "-P", name)
	}
	strace := exec.Command("strace", args...)
	if err := strace.Start(); err != nil {
		return nil, err
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = strace.Wait() // it ends by a signal
	}()
	stop = func() {
		_ = strace.Process.Signal(syscall.SIGTERM) // it may have exited
		<-exited
	}
	for !allTraced(b.PID()) {
		select {
		case <-exited:
			return nil, fmt.Errorf("strace ended with %s", strace.ProcessState)
		case <-time.After(10 * time.Millisecond):
		}
	}
	return stop, nil
}

func allTraced(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, name := range threads {
		if status, err := os.ReadFile(name); err != nil || untraced.Match(status) {
			return false
		}
	}
	return len(threads) > 0
}
