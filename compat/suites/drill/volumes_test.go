package drill

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

const (
	// loadRate and slowRate are in bytes per second.
	loadRate, slowRate = 1 << 20, 512 << 10
	loadRecordBytes    = 16 << 10
)

// underLoad adds a producer that writes to all brokers in turn, so that one slow leader holds back all its records.
// On Sluice, it must keep its rate after a wait of tunedLimit.
func underLoad(begin func(*rig) func()) func(*rig) func() {
	return func(r *rig) func() {
		r.createTopic("load", [][]int32{{1, 2, faulty}, {2, faulty, 1}, {faulty, 1, 2}})
		r.eventually(r.preferredLeaders)

		stop := r.startLoad("load")
		end := begin(r)
		return func() {
			behind := stop()
			r.t.Logf("the load was up to %.1f s behind", behind.Seconds())
			if behind > tunedLimit && !r.isKafka {
				r.t.Errorf("the load has not continued within %v", tunedLimit)
			}
			end()
		}
	}
}

// startLoad returns the function that ends the load, and returns the longest time from when a record was due until its result.
func (r *rig) startLoad(topic string) (stop func() time.Duration) {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.addresses(clientPort, 1, 2)...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedBytes(4*loadRate))
	must(r.t, err)
	r.t.Cleanup(client.Close)

	value := make([]byte, loadRecordBytes)
	_, _ = rand.Read(value) // It never fails.

	var mu sync.Mutex
	var behind time.Duration
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(r.t.Context())
	running.Go(func() {
		for next := time.Now(); ctx.Err() == nil; next = next.Add(time.Second * loadRecordBytes / loadRate) {
			due := next
			time.Sleep(time.Until(due))
			running.Add(1)
			client.Produce(ctx, &kgo.Record{Value: value}, func(*kgo.Record, error) {
				defer running.Done()
				mu.Lock()
				defer mu.Unlock()
				behind = max(behind, time.Since(due))
			})
		}
	})

	return func() time.Duration {
		cancel()
		client.Close()
		running.Wait()
		return behind
	}
}

// slowDisk limits the victim's writes to its volume with a cgroup of either version.
func slowDisk(r *rig) func() {
	var stat unix.Stat_t
	must(r.t, unix.Stat(r.disk, &stat))
	number := uint64(stat.Dev) //nolint:unconvert // It is an int32 on macOS.
	device := fmt.Sprintf("%d:%d", unix.Major(number), unix.Minor(number))

	parent, file, limit, none := "/sys/fs/cgroup", "io.max", fmt.Sprint(device, " wbps=", slowRate), device+" wbps=max"
	if _, err := os.Stat("/sys/fs/cgroup/blkio"); err == nil {
		parent, file, limit, none = "/sys/fs/cgroup/blkio", "blkio.throttle.write_bps_device", fmt.Sprint(device, " ", slowRate), device+" 0"
	}

	group, err := os.MkdirTemp(parent, "sluice-drill-")
	must(r.t, err)
	r.t.Cleanup(func() {
		r.victim.Kill()
		must(r.t, os.Remove(group))
	})

	write := func(name, text string) { must(r.t, os.WriteFile(filepath.Join(group, name), []byte(text), 0o600)) }
	write(file, limit)
	write("cgroup.procs", fmt.Sprint(r.victim.PID()))
	return func() {
		write(file, none)
		r.revive()
	}
}
