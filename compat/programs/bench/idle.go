package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// idleCase measures what many partitions with a replica on every broker cost while nobody uses them, and how
// long they take to have leaders again after all brokers were killed. Ours alone: Kafka's three brokers
// on one machine do not get as far.
type idleCase struct{ brokers, partitions int }

const (
	// settled is the time between the last write and the look at the heap: groups fall asleep after a second, and for
	// 50 s after that many elections the brokers write down who led when, 200 partitions a second.
	settled = time.Minute
	// idled is how long the CPU is looked at.
	idled = 20 * time.Second
	// together is how many partitions are written to at a time: a disk that must sync thirty thousand files at
	// once is busy for longer than a restart takes, and it is not the disk that is measured.
	together = 200
)

func (c idleCase) key() string { return fmt.Sprintf("%d idle groups", c.partitions) }
func (c idleCase) size() int   { return c.brokers }

func (c idleCase) run(t *table, systems []*system, s settings) error {
	sys := systems[0]
	// Internal topics of earlier loads would count towards the partition limit that ulimit -n sets.
	if err := sys.recreate(); err != nil {
		return err
	}
	heap, cpu, back := [][]float64{nil}, [][]float64{nil}, [][]float64{nil}
	before, err := sys.heap()
	if err != nil {
		return err
	}
	topic, err := sys.createTopic(c.partitions, nil)
	if err != nil {
		return err
	}
	if err := c.write(sys, topic, c.partitions); err != nil {
		return err
	}
	for range s.pairs {
		time.Sleep(settled)
		after, err := sys.heap()
		if err != nil {
			return err
		}
		if s.profiles != "" {
			if err := sys.brokers[0].fetch(filepath.Join(s.profiles, fileName(c.key())+"-heap.pprof"), "heap"); err != nil {
				return err
			}
		}
		heap[0] = append(heap[0], (after-before)/1024/float64(c.brokers*c.partitions))
		spent, err := cpuOf(sys.pids())
		if err != nil {
			return err
		}
		time.Sleep(idled)
		spentNow, err := cpuOf(sys.pids())
		if err != nil {
			return err
		}
		cpu[0] = append(cpu[0], 100*(spentNow-spent)/idled.Seconds())
		if s.profiles != "" {
			sys.profile(filepath.Join(s.profiles, fileName(c.key())), 0, idled)
		}
		for _, b := range sys.brokers {
			b.signal(syscall.SIGKILL)
		}
		for _, b := range sys.brokers {
			b.reap()
		}
		began := time.Now()
		if _, err := sys.start(); err != nil {
			return err
		}
		if err := errors.Join(sys.awaitInSync(topic), c.write(sys, topic, together)); err != nil {
			return err
		}
		back[0] = append(back[0], time.Since(began).Seconds())
		progress("%s: %.1f KiB a replica, %.1f %% of a core, back in %.1f s", c.key(), last(heap[0]), last(cpu[0]), last(back[0]))
	}
	name := c.key() + fmt.Sprintf(" over %d brokers", c.brokers)
	t.add(name, strict.name, "", line{what: "heap KiB/replica", format: "%.1f", less: true}.bound(10), heap)
	t.add(name, strict.name, "", line{what: "idle CPU of all, % of a core", format: "%.1f", less: true}.bound(1), cpu)
	t.add(name, strict.name, "", line{what: "s from kill -9 of all until each is in sync", format: "%.1f", less: true}.bound(15), back)
	return sys.deleteTopic(topic)
}

func last(f []float64) float64 { return f[len(f)-1] }

// write writes a record to each of the first n partitions and waits for the acknowledgements.
func (c idleCase) write(s *system, topic string, n int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.addresses(), ",")...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()
	for first := 0; first < n; first += together {
		var some []*kgo.Record
		for i := first; i < min(first+together, n); i++ {
			some = append(some, &kgo.Record{Partition: int32(i), Value: []byte("idle")})
		}
		if err := cl.ProduceSync(ctx, some...).FirstErr(); err != nil {
			return fmt.Errorf("%s: write to partitions from %d on: %w", s.name, first, err)
		}
	}
	return nil
}

// heap is what the brokers' heaps hold after a collection, in bytes, together.
func (s *system) heap() (sum float64, err error) {
	for _, b := range s.brokers {
		n, err := b.heap()
		if err != nil {
			return 0, fmt.Errorf("%s: heap: %w", b.name, err)
		}
		sum += n
	}
	return sum, nil
}

// heap reads the figures at the end of the runtime's own profile.
func (b *broker) heap() (float64, error) {
	resp, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/heap?gc=1&debug=1", b.http))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if n, ok := strings.CutPrefix(lines.Text(), "# HeapAlloc = "); ok {
			return strconv.ParseFloat(n, 64)
		}
	}
	return 0, errors.Join(errors.New("no HeapAlloc in the profile"), lines.Err())
}
