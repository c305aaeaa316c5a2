package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/overload"
)

// overloadResult is one run.
type overloadResult struct {
	overload.Result
	megabytesPerSecond float64
	extra              int64 // the stored records less those that were sent
	elections          int
	behind             time.Duration // from the start of the killed broker until it is in sync
	behindAfterLoad    time.Duration // the part of that after the load
}

// runOverload measures the rows whose names match. It needs its own mounts and network.
func (s settings) runOverload(t *table, binary string, only *regexp.Regexp) (err error) {
	if _, err := command("ip", "link", "set", "lo", "mtu", "9000", "up"); err != nil {
		return err
	}

	for i, row := range overloadRows() {
		if !only.MatchString(row.key()) {
			continue
		}

		row.load.Bytes = int64(float64(row.load.Bytes) * s.overload.scale)
		if rowErr := s.runOverloadRow(t, row, binary, filepath.Join(s.dir, strconv.Itoa(i))); rowErr != nil {
			progress("%s FAILED: %v", row.key(), rowErr)
			err = errors.Join(err, fmt.Errorf("%s: %w", row.key(), rowErr))
		}
	}
	if err == nil && len(t.rows) == 0 {
		return fmt.Errorf("no row of -overload matches %q", only)
	}
	return errors.Join(err, t.print(s.out))
}

func (s settings) runOverloadRow(t *table, row overloadRow, binary, dir string) (err error) {
	s.volume.device.MiBps, s.volume.device.IOPS = row.mibps, row.iops
	s.volume.gigabytes = float64(row.load.Bytes) * float64(row.brokers) / 1e9
	stage := volumeStage{settings: s, dir: dir}
	defer func() { err = errors.Join(err, stage.volumes.close()) }()
	if err := stage.mount(row.brokers, false); err != nil {
		return err
	}

	systems, err := s.prepare(binary, dir, stage.data)
	if err != nil {
		return err
	}

	results := make([][]overloadResult, len(systems))
	for range s.pairs {
		for i, sys := range systems {
			run := overloadRun{overloadRow: row, system: sys, volumes: stage.volumes}
			result, err := run.measure()
			if err = errors.Join(err, stage.volumes.trim()); err != nil {
				return fmt.Errorf("%s: %w", sys.name, err)
			}
			progress("%s, %s: p50 %v, p99 %v beside %.0f MB/s", row.key(), sys.name,
				result.Events.Quantile(0.5).Round(time.Millisecond), result.Events.Quantile(0.99).Round(time.Millisecond), result.megabytesPerSecond)
			results[i] = append(results[i], result)
		}
	}

	addOverloadLines(t, row, results)
	return nil
}

func addOverloadLines(t *table, row overloadRow, results [][]overloadResult) {
	add := func(what string, of func(overloadResult) float64) {
		figures := make([][]float64, len(results))
		for i, runs := range results {
			for _, r := range runs {
				figures[i] = append(figures[i], of(r))
			}
		}
		t.add(row.key(), strict.name, unsynced.name, figure(what, "%.0f"), figures)
	}
	ms := func(l overload.Latencies, q float64) float64 { return l.Quantile(q).Seconds() * 1e3 }

	add("end to end p50, ms", func(r overloadResult) float64 { return ms(r.Events, 0.5) })
	add("end to end p99, ms", func(r overloadResult) float64 { return ms(r.Events, 0.99) })
	add("offset commit p99, ms", func(r overloadResult) float64 { return ms(r.Commits, 0.99) })
	add("transaction p99, ms", func(r overloadResult) float64 { return ms(r.Transactions, 0.99) })
	add("queue p99, ms", func(r overloadResult) float64 { return ms(r.Jobs, 0.99) })
	add("failures of the application", func(r overloadResult) float64 { return float64(len(r.Failures)) })
	add("partitions with an election", func(r overloadResult) float64 { return float64(r.elections) })
	if row.job != idleJob {
		add("the load's MB/s", func(r overloadResult) float64 { return r.megabytesPerSecond })
		add("records stored less those sent", func(r overloadResult) float64 { return float64(r.extra) })
	}
	if row.job == restartJob {
		add("back in sync, s", func(r overloadResult) float64 { return r.behind.Seconds() })
		add("of that after the load, s", func(r overloadResult) float64 { return r.behindAfterLoad.Seconds() })
	}
}

// overloadRun is a row on one system, which runs only meanwhile.
type overloadRun struct {
	overloadRow
	system  *system
	volumes volumes

	topic  string
	admin  *kadm.Client
	result overloadResult
}

// fromClientHost lets limitLinks tell the clients from the brokers.
var fromClientHost = kgo.Dialer((&net.Dialer{Timeout: 10 * time.Second, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext)

func (r *overloadRun) seeds() []string { return strings.Split(r.system.addresses(), ",") }

func (r *overloadRun) measure() (_ overloadResult, err error) {
	defer r.system.kill()
	if _, err := r.system.start(); err != nil {
		return r.result, err
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(r.seeds()...), fromClientHost)
	if err != nil {
		return r.result, err
	}
	defer client.Close()
	r.admin = kadm.NewClient(client)

	var topics overload.Topics
	for _, name := range []*string{&topics.Events, &topics.Ledger, &topics.Jobs} {
		if *name, err = r.system.createTopic(6, nil); err != nil {
			return r.result, err
		}
	}

	err = r.system.withTopic(r.partitions, r.topicConfig(), func(topic string) error {
		r.topic = topic
		return r.besideApplication(context.Background(), topics)
	})
	return r.result, err
}

// topicConfig leaves Kafka at its defaults, which are relaxed.
func (r *overloadRun) topicConfig() map[string]string {
	if r.relaxed && r.system.name != "Kafka" {
		return relaxed.config
	}
	return nil
}

func (r *overloadRun) besideApplication(ctx context.Context, topics overload.Topics) (err error) {
	if r.job == replayJob {
		if err := r.volumes.unlimited(func() error { return r.fillAndEvict(ctx) }); err != nil {
			return err
		}
	}
	if r.job == gatherJob {
		if err := r.volumes.unlimited(func() error { return r.scatterAndFill(ctx) }); err != nil {
			return err
		}
	}
	if r.link != "" {
		defer func() {
			_, liftErr := command("tc", "qdisc", "delete", "dev", "lo", "root")
			err = errors.Join(err, liftErr)
		}()
		if err := r.limitLinks(); err != nil {
			return err
		}
	}

	app, err := overload.Start(ctx, r.seeds(), topics, fromClientHost)
	if err != nil {
		app.Close()
		return err
	}
	defer app.Close()

	before, err := overload.ReadEpochs(ctx, r.admin)
	if err != nil {
		return err
	}

	if r.job == restartJob {
		err = r.writeThroughRestart(ctx, app)
	} else {
		r.result.Result = app.During(func() { err = r.runJob(ctx) })
	}
	for _, failure := range r.result.Failures {
		progress("%s, %s: the application: %v", r.key(), r.system.name, failure)
	}

	after, epochErr := overload.ReadEpochs(ctx, r.admin)
	r.result.elections = after.ChangedSince(before)
	return errors.Join(err, epochErr)
}

func (r *overloadRun) runJob(ctx context.Context) (err error) {
	began := time.Now()
	switch r.job {
	case idleJob:
		time.Sleep(10 * time.Second)
	case gatherJob:
		return r.gather(ctx)
	case replayJob:
		err = bulkJob{Load: r.load, Seeds: r.seeds(), Topic: r.topic, Replay: true}.spawn()
	default:
		err = r.write(ctx)
	}

	r.setRate(began)
	return err
}

func (r *overloadRun) setRate(began time.Time) {
	r.result.megabytesPerSecond = float64(r.load.Bytes) / 1e6 / time.Since(began).Seconds()
}

// write ends when consumers can see all records, or when no more have come for a while.
func (r *overloadRun) write(ctx context.Context) error {
	if err := (bulkJob{Load: r.load, Seeds: r.seeds(), Topic: r.topic}).spawn(); err != nil {
		return err
	}

	r.result.extra = -r.load.Records()
	for grewAt := time.Now(); time.Since(grewAt) < 40*time.Second; time.Sleep(100 * time.Millisecond) {
		stored, err := overload.Stored(ctx, r.admin, r.topic)
		if extra := stored - r.load.Records(); err == nil && extra > r.result.extra {
			r.result.extra = extra
			grewAt = time.Now()
		}
		if r.result.extra >= 0 {
			break
		}
	}
	return nil
}

// writeThroughRestart measures the application from the broker's return on. The drill measures the failover.
func (r *overloadRun) writeThroughRestart(ctx context.Context, app *overload.Application) (err error) {
	const killAfter, downFor = 5 * time.Second, 15 * time.Second // Kafka's failover takes about 10 s.

	var endedAt time.Time
	written := make(chan error, 1)
	go func() {
		began := time.Now()
		err := r.write(ctx)
		r.setRate(began)
		endedAt = time.Now()
		written <- err
	}()

	time.Sleep(killAfter)
	victim := r.system.brokers[len(r.system.brokers)-1]
	victim.signal(syscall.SIGKILL)
	victim.reap()
	time.Sleep(downFor)

	startedAt := time.Now()
	var inSyncAt time.Time
	r.result.Result = app.During(func() {
		if err = victim.launch(); err == nil {
			err = r.awaitCopy(len(r.system.brokers) - 1)
		}
		inSyncAt = time.Now()
		err = errors.Join(err, <-written)
	})

	r.result.behind = inSyncAt.Sub(startedAt)
	r.result.behindAfterLoad = max(inSyncAt.Sub(endedAt), 0)
	return err
}

// awaitCopy waits until a broker lacks less than a second of the load. The ISR would allow 30 s.
func (r *overloadRun) awaitCopy(broker int) error {
	size := func(broker int) (sum int64) {
		segments, _ := filepath.Glob(filepath.Join(r.system.dataDirs[broker], r.topic+"-*", "*.log")) // The pattern is valid.
		for _, name := range segments {
			if info, err := os.Stat(name); err == nil {
				sum += info.Size()
			}
		}
		return sum
	}

	for began := time.Now(); time.Since(began) < 10*time.Minute; time.Sleep(250 * time.Millisecond) {
		if float64(size(0)-size(broker)) < r.mibps*(1<<20) {
			return nil
		}
	}
	return errors.New("the broker has not caught up")
}

func (r *overloadRun) fillAndEvict(ctx context.Context) error {
	if err := r.write(ctx); err != nil {
		return err
	}
	syscall.Sync()
	return r.system.evict(r.topic)
}

// limitLinks gives each broker's replication a queue of its own. Sluice's leaders send to a follower's peer listener, which
// has the next port, and Kafka's respond from their own listener.
func (r *overloadRun) limitLinks() error {
	steps := []string{"qdisc add dev lo root handle 1: htb"}
	for i, b := range r.system.brokers {
		address, err := net.ResolveTCPAddr("tcp", b.address)
		if err != nil {
			return err
		}

		match := fmt.Sprintf("dport %d", address.Port+1)
		if r.system.name == "Kafka" {
			match = fmt.Sprintf("dst 127.0.0.1/32 match ip sport %d", address.Port)
		}
		steps = append(steps,
			fmt.Sprintf("class add dev lo parent 1: classid 1:%d htb rate %s quantum 9000", i+1, r.link),
			fmt.Sprintf("filter add dev lo parent 1: protocol ip u32 match ip %s 0xffff flowid 1:%d", match, i+1))
	}

	for _, step := range steps {
		if _, err := command("tc", strings.Fields(step)...); err != nil {
			return err
		}
	}
	return nil
}
