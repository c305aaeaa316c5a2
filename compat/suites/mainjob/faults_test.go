//go:build synctests

package mainjob

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A fault strikes the leader of the topic, and returns the function that ends it.
type fault func(s *site.Site, leader *cluster.Broker) (end func())

var faults = map[string]fault{
	"restart": func(s *site.Site, b *cluster.Broker) func() { s.Must(b.Stop()); return b.Restart },
	"kill":    func(_ *site.Site, b *cluster.Broker) func() { b.Kill(); return b.Restart },
	"power":   func(s *site.Site, b *cluster.Broker) func() { bubble.PowerOff(s.T, b); return b.Restart },
	"blackout": func(s *site.Site, _ *cluster.Broker) func() {
		bubble.PowerOff(s.T, s.Brokers...)
		s.Start()
		return func() {}
	},
	"pause": func(_ *site.Site, b *cluster.Broker) func() {
		b.Signal(syscall.SIGSTOP)
		return func() { b.Signal(syscall.SIGCONT) }
	},
	"cut": func(s *site.Site, b *cluster.Broker) func() { return bubble.Cut(b, s.Brokers...) },
	"full": func(_ *site.Site, b *cluster.Broker) func() {
		bubble.SetDisk(b, 1<<34, 1<<34)
		return func() { bubble.SetDisk(b, 1<<34, 0) }
	},
}

// writer sends numbered records, each after the one before was acknowledged.
type writer struct {
	mu    sync.Mutex
	acked int
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acked
}

// start returns a function that waits for the last acknowledgement.
func (w *writer) start(s *site.Site) (stop func()) {
	client := s.Connect(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1))
	stopping, cancel := context.WithCancel(s.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; stopping.Err() == nil; n++ {
			if err := client.ProduceSync(s.T.Context(), kgo.StringRecord(strconv.Itoa(n))).FirstErr(); err != nil {
				s.T.Errorf("record %d: %v", n, err)
				return
			}
			w.mu.Lock()
			w.acked++
			w.mu.Unlock()
			time.Sleep(20 * time.Millisecond)
		}
	})
	stop = func() { cancel(); running.Wait() }
	s.T.Cleanup(func() { client.Close(); stop() })
	return stop
}

// await waits for more acknowledgements.
func (w *writer) await(s *site.Site) {
	s.T.Helper()
	want := w.count() + 20
	s.Poll("acknowledgements", func() bool { return w.count() >= want })
}

func TestAcknowledgedRecordsSurvive(t *testing.T) {
	t.Parallel()
	for name, strike := range faults {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				bubble.TrackWrites(1)
				s := site.Start(t, 3, "sluice.balancer.enable=false")
				s.Sluice("topic create t -p 1 -r 3")
				var w writer
				stop := w.start(s)
				w.await(s)
				end := strike(s, s.Leader("t"))
				w.await(s)
				end()
				w.await(s)
				stop()
				for id := range s.Brokers {
					s.Healthy()
					s.Sluice(fmt.Sprint("partition leader t/0 ", id+1))
					s.Holds("t", 0, w.count())
				}
			})
		})
	}
}

func TestPowerFailsDuringSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bubble.TrackWrites(3)
		s := site.Start(t, 1)
		b := s.Brokers[0]
		s.Sluice("topic create t -p 1")
		var w writer
		stop := w.start(s)
		for n := 1; n <= 10; n++ {
			w.await(s)
			bubble.KillAtSync(b, n)
			s.Poll("the sync", func() bool { return !b.Running() })
			bubble.PowerOff(t, b)
			s.Start()
		}
		w.await(s)
		stop()
		s.Holds("t", 0, w.count())
	})
}

// A processor copies each record to another topic in a transaction, which also commits its group's offset.
func TestTransactionsCopyExactlyOnce(t *testing.T) {
	t.Parallel()
	for name, strike := range faults {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				bubble.TrackWrites(2)
				s := site.Start(t, 3, "group.initial.rebalance.delay.ms=0")
				s.Sluice("topic create in -p 1 -r 3")
				s.Sluice("topic create t -p 1 -r 3")
				s.Produce("in", 0, 300)
				ctx, cancel := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer cancel()
				seeds := s.Seeds()
				running.Go(func() {
					for ctx.Err() == nil { // An application starts again after a fatal error.
						t.Log(copyRecords(ctx, seeds))
						time.Sleep(time.Second)
					}
				})
				copied := func() []string { return strings.Fields(s.Try("consume -e t --timeout=2s").Stdout) }
				s.Poll("the first copies", func() bool { return len(copied()) > 0 })
				end := strike(s, s.Leader("t"))
				time.Sleep(10 * time.Second)
				end()
				s.Poll("the last copy", func() bool { return slices.Contains(copied(), "299") })
				s.Holds("t", 0, 300)
			})
		})
	}
}

func copyRecords(ctx context.Context, seeds []string) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(seeds...), kgo.Dialer(process.DialContext), kgo.TransactionalID("copier"),
		kgo.ConsumerGroup("copier"), kgo.ConsumeTopics("in"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.SessionTimeout(6*time.Second))
	if err != nil {
		return err
	}
	defer session.Close()
	for err == nil && ctx.Err() == nil {
		records := session.PollRecords(ctx, 5).Records()
		if err = session.Begin(); err != nil {
			break
		}
		sent := kgo.AbortingFirstErrPromise(session.Client())
		for _, r := range records {
			session.Produce(ctx, &kgo.Record{Topic: "t", Value: r.Value}, sent.Promise())
		}
		time.Sleep(100 * time.Millisecond) // A fault finds the transaction open.
		_, err = session.End(ctx, sent.Err() == nil)
	}
	return err
}
