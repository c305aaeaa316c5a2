package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// cost is what a broker and its volume use for some work.
type cost struct {
	seconds, cpu       float64
	reads, readBytes   float64
	writes, wroteBytes float64
}

// costOf measures work on the last broker. The work may start or stop that broker, but not both.
func (r *fullRun) costOf(work func() error) (cost, error) {
	b := r.b.brokers[len(r.b.brokers)-1]
	dir := r.stage.data[len(r.b.brokers)-1]
	cpuNow := func() float64 {
		if b.child == nil {
			return 0
		}
		seconds, _ := cpuSeconds(b.pid()) // The work fails if the broker has ended.
		return seconds
	}
	reads, sectors := diskStat(dir, statReads), diskStat(dir, statReadSectors)
	writes := writesTo(dir)
	cpu := cpuNow()
	began := time.Now()

	err := work()
	writes = writesTo(dir).since(writes)
	return cost{
		seconds: time.Since(began).Seconds(), cpu: cpuNow() - cpu,
		reads: float64(diskStat(dir, statReads) - reads), readBytes: float64((diskStat(dir, statReadSectors) - sectors) * sectorBytes),
		writes: float64(writes.Requests), wroteBytes: float64(writes.Bytes),
	}, err
}

var (
	secondsLine = figure("s", "%.1f")
	cpuLine     = figure("CPU-s", "%.1f")
)

func (r *fullRun) addDevice(row string, c cost) {
	r.add(row, figure("device reads", "%.0f"), c.reads)
	r.add(row, figure("MB read", "%.0f"), c.readBytes/1e6)
	r.add(row, figure("device writes", "%.0f"), c.writes)
	r.add(row, figure("MB written", "%.0f"), c.wroteBytes/1e6)
}

// addMemory reports the last broker. The resident memory comes first, because the heap's figure forces a collection.
func (r *fullRun) addMemory(row string) error {
	b := r.b.brokers[len(r.b.brokers)-1]
	resident, err := residentMB(b.pid())
	if err != nil {
		return err
	}
	liveHeap := b.heap
	if r.isKafka() {
		liveHeap = b.javaHeap
	}
	heap, err := liveHeap()
	if err != nil {
		return err
	}
	r.add(row, figure("MB of live heap", "%.1f"), heap/1e6)
	r.add(row, figure("MB resident", "%.0f"), resident)
	return nil
}

var histogramTotal = regexp.MustCompile(`(?m)^Total +\d+ +(\d+)`)

// javaHeap returns the bytes of a JVM's live objects.
func (b *broker) javaHeap() (float64, error) {
	out, err := command("jcmd", strconv.Itoa(b.pid()), "GC.class_histogram")
	total := histogramTotal.FindStringSubmatch(out)
	if total == nil {
		return 0, errors.Join(err, errors.New("jcmd printed no histogram"))
	}
	return strconv.ParseFloat(total[1], 64)
}

func (r *fullRun) memory() error { return r.addMemory("after filling") }

// crashes kills the broker under load. It kills Sluice again as soon as that serves.
func (r *fullRun) crashes() error {
	load, err := r.load().startSenders(nil)
	if err != nil {
		return err
	}
	load.await(func() bool { return load.bytes() >= r.activeBytes/6 })
	if load.stopped.Load() {
		return load.stop()
	}
	r.b.kill()
	_ = load.stop() // The kill breaks the connections.
	if err := r.coldStart("start after a crash"); err != nil || r.isKafka() {
		return err
	}

	r.b.kill()
	return r.coldStart("start after a second crash")
}

// coldStart measures the time until every partition is served, with an empty page cache.
func (r *fullRun) coldStart(row string) error {
	if err := r.stage.volumes.unlimited(func() error { return r.stage.dropCaches(r.b, r.topic) }); err != nil {
		return err
	}
	c, err := r.costOf(r.start)
	if err != nil {
		return err
	}
	r.add(row, secondsLine, c.seconds)
	r.add(row, cpuLine, c.cpu)
	r.addDevice(row, c)
	return r.addMemory(row)
}

// cleanRestart stops the broker just after writes to nearly all partitions.
func (r *fullRun) cleanRestart() error {
	if err := r.write(int64(r.partitions) * 64 << 10); err != nil {
		return err
	}
	c, err := r.costOf(r.b.stopCleanly)
	if err != nil {
		return err
	}
	r.add("clean stop", secondsLine, c.seconds)
	r.addDevice("clean stop", c)
	return r.coldStart("start after a clean stop")
}

// stopCleanly is stop without its short time limit, and fails unless each broker has finished its shutdown.
func (s *system) stopCleanly() (err error) {
	const terminatedJVM = 128 + int(syscall.SIGTERM)
	for _, b := range s.brokers {
		b.signal(syscall.SIGTERM)
	}
	for _, b := range s.brokers {
		child := b.child
		late := time.AfterFunc(startWithin, func() { _ = child.Process.Kill() })
		if waitErr := child.Wait(); waitErr != nil && child.ProcessState.ExitCode() != terminatedJVM {
			err = errors.Join(err, fmt.Errorf("stop %s: %w, see %s", b.name, waitErr, b.output))
		}
		late.Stop()
		b.child = nil
	}
	return err
}

// repeated reports the mean time and CPU of a request, and the reads of all its repetitions.
func (r *fullRun) repeated(row string, request func() error) error {
	const times = 20
	c, err := r.costOf(func() (err error) {
		for i := 0; i < times && err == nil; i++ {
			err = request()
		}
		return err
	})
	if err == nil {
		r.add(row, figure("ms", "%.1f"), c.seconds*1e3/times)
		err = r.addRoutine(row, c.cpu/times, c)
	}
	return err
}

func (r *fullRun) addRoutine(row string, cpu float64, all cost) error {
	heap, err := r.b.heap()
	if err != nil {
		return err
	}
	r.add(row, figure("CPU ms", "%.1f"), cpu*1e3)
	r.add(row, figure("device reads", "%.0f"), all.reads)
	r.add(row, figure("MB read", "%.0f"), all.readBytes/1e6)
	r.add(row, figure("MB of live heap", "%.1f"), heap/1e6)
	return nil
}

func (r *fullRun) metrics() error {
	return r.repeated("/metrics", func() error {
		resp, err := http.Get("http://" + r.b.brokers[0].http + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", resp.Status)
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	})
}

func (r *fullRun) health() error {
	return r.repeated("cluster health", func() error { return r.b.sluice("cluster", "health") })
}

func (r *fullRun) logDirs() error {
	return r.repeated("cluster log-dirs", func() error { return r.b.sluice("cluster", "log-dirs") })
}

// sluice runs a command of the brokers' binary against them.
func (s *system) sluice(args ...string) error {
	if out, err := exec.Command(s.brokers[0].argv[0], append(args, "-b", s.addresses(), "--timeout", "5m")...).CombinedOutput(); err != nil {
		return fmt.Errorf("sluice %s: %w\n%.2000s", args, err, out)
	}
	return nil
}

// override sets a setting for the next start of Sluice.
func (s *system) override(setting string) {
	for _, b := range s.brokers {
		b.argv = append(b.argv, "--override", setting)
	}
}

// everySecond makes Sluice check retention at each tick of its store.
const everySecond = "log.retention.check.interval.ms=500"

// retention compares an idle broker with one that checks retention every second. No request starts a check.
func (r *fullRun) retention() error {
	const seconds = 5
	wait := func() error {
		time.Sleep(seconds * time.Second)
		return nil
	}
	restartAndWait := func() (cost, error) {
		err := r.stage.volumes.unlimited(func() error { return errors.Join(r.b.stopCleanly(), r.start()) })
		if err != nil {
			return cost{}, err
		}
		time.Sleep(2 * time.Second)
		return r.costOf(wait)
	}
	idle, err := restartAndWait()
	if err != nil {
		return err
	}
	r.add("an idle second", figure("CPU ms", "%.1f"), idle.cpu*1e3/seconds)

	r.b.override(everySecond)
	checking, err := restartAndWait()
	if err != nil {
		return err
	}
	return r.addRoutine("retention check", (checking.cpu-idle.cpu)/seconds, checking)
}

// replace empties one broker of three, and waits until the cluster has rebuilt it.
func (r *fullRun) replace() error {
	const row = "replacing one broker of three"
	stored, err := r.b.emptyLast(r.stage, r.topic)
	if err != nil {
		return err
	}
	c, err := r.costOf(func() error {
		if err := r.b.startLast(); err != nil {
			return err
		}
		return r.b.awaitRebuild(r.topic, stored)
	})
	if err != nil {
		return err
	}
	r.add(row, secondsLine, c.seconds)
	r.add(row, figure("MB/s", "%.0f"), float64(stored)/1e6/c.seconds)
	r.add(row, cpuLine, c.cpu)
	r.addDevice(row, c)
	return r.addMemory(row)
}

// emptyLast kills the last broker and deletes its data. It evicts a topic from the page cache, and returns the bytes that the
// broker had of it.
func (s *system) emptyLast(stage *volumeStage, topic string) (stored int64, err error) {
	if err := s.sluice("cluster", "wait", "--healthy"); err != nil {
		return 0, err
	}
	last := len(s.brokers) - 1
	if stored, err = s.storedOnLast(topic); err != nil {
		return 0, err
	}
	s.brokers[last].signal(syscall.SIGKILL)
	s.brokers[last].reap()
	return stored, stage.volumes.unlimited(func() error {
		_, err := stage.settle()
		return errors.Join(err, s.evict(topic), os.RemoveAll(s.dataDirs[last]), stage.volumes.trim())
	})
}

func (s *system) startLast() error {
	b := s.brokers[len(s.brokers)-1]
	if err := b.launch(); err != nil {
		return err
	}
	return b.await()
}

// storedOnLast returns the bytes of a topic on the last broker.
func (s *system) storedOnLast(topic string) (bytes int64, err error) {
	err = s.administer(func(ctx context.Context, admin *kadm.Client) error {
		dirs, err := admin.DescribeBrokerLogDirs(ctx, int32(len(s.brokers)), nil)
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.Topic == topic {
				bytes += p.Size
			}
		})
		return err
	})
	return bytes, err
}

// awaitStored waits until the bytes of a topic on the last broker meet a condition.
func (s *system) awaitStored(topic string, done func(bytes int64) bool) error {
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		bytes, err := s.storedOnLast(topic)
		if err == nil && done(bytes) {
			return nil
		}
		if time.Since(began) > startWithin {
			return errors.Join(err, fmt.Errorf("%s still has %d bytes of %s", s.name, bytes, topic))
		}
	}
}

func (s *system) awaitRebuild(topic string, stored int64) error {
	if err := s.awaitStored(topic, func(bytes int64) bool { return bytes >= stored }); err != nil {
		return err
	}
	return s.sluice("cluster", "wait", "--healthy")
}
