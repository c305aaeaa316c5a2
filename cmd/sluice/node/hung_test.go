package node

import (
	"context"
	"fmt"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// hangingClock withholds its timers while its process hangs.
type hangingClock struct {
	clock.Clock
	woken atomic.Pointer[chan struct{}]
}

func (c *hangingClock) AfterFunc(d time.Duration, f func()) clock.Timer {
	return c.Clock.AfterFunc(d, func() {
		if woken := c.woken.Load(); woken != nil {
			<-*woken
		}
		f()
	})
}

// allowHang restarts a pod, so that it can be stopped as by SIGSTOP. Its connections then stay open.
func (h *namedHosts) allowHang(p *pod) (hang func() (wake func())) {
	timers := &hangingClock{Clock: clock.System}
	p.kill()
	p.clock = timers
	p.launch()
	h.ready(p)

	return func() func() {
		woken := make(chan struct{})
		timers.woken.Store(&woken)
		p.process.SetPaused(true)

		wake := sync.OnceFunc(func() {
			p.process.SetPaused(false)
			close(woken)
		})
		h.t.Cleanup(wake)
		return wake
	}
}

// ledger holds the time at which each record was acknowledged, by topic and value.
type ledger struct {
	mu    sync.Mutex
	acked map[[2]string]time.Time
}

// write sends a record every 100 ms, until ctx ends.
func (l *ledger) write(ctx context.Context, cl *kgo.Client, topic, name string) {
	for n := 0; ctx.Err() == nil; n++ {
		value := fmt.Sprint(name, "/", n)
		cl.Produce(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}, func(_ *kgo.Record, err error) {
			if err == nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.acked[[2]string{topic, value}] = time.Now()
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
}

// missing returns the acknowledged records that a consumer does not get.
func (l *ledger) missing(t *testing.T, consumer *kgo.Client) map[[2]string]time.Time {
	l.mu.Lock()
	missing := maps.Clone(l.acked)
	l.mu.Unlock()
	if len(missing) == 0 {
		t.Fatal("no record was acknowledged")
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		for _, r := range consumer.PollFetches(ctx).Records() {
			delete(missing, [2]string{r.Topic, string(r.Value)})
		}
	}
	return missing
}

func clientOf(t *testing.T, p *pod, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kafkaDialer(), kgo.SeedBrokers(p.node.Addrs()["PLAINTEXT"].String()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func TestHungBrokerIsReplaced(t *testing.T) {
	for _, disk := range []string{"empty", "copied"} {
		t.Run(disk, func(t *testing.T) {
			onNamedHosts(t, func(t *testing.T, h *namedHosts) { h.replaceHung(disk == "copied") })
		})
	}
}

// replaceHung wakes the old process after its successor has joined. Its producers have kept their connections.
func (h *namedHosts) replaceHung(copyDisk bool) {
	const exitWithin = 5 * time.Second
	t := h.t
	pods := h.startShape(shape{brokers: 3})
	old := pods[2]
	failed := make(chan error, 10)
	old.onFailed = func(err error) { failed <- err }
	hang := h.allowHang(old)
	time.Sleep(5 * time.Second)

	admin := clientOf(t, pods[0])
	createOn(t, admin, "replicated", 3, 1, 2)
	createOn(t, admin, "single", 3)

	l := &ledger{acked: make(map[[2]string]time.Time)}
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()
	for name, acks := range map[string]kgo.Acks{"one": kgo.LeaderAck(), "all": kgo.AllISRAcks()} {
		for _, topic := range []string{"replicated", "single"} {
			cl := clientOf(t, old, kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0), kgo.RequestTimeoutOverhead(time.Minute))
			writers.Go(func() { l.write(ctx, cl, topic, name) })
		}
	}
	time.Sleep(3 * time.Second)

	wake := hang()
	time.Sleep(2 * time.Second)
	next := h.add(old.settings)
	if copyDisk {
		if err := os.CopyFS(next.dir, os.DirFS(old.dir)); err != nil {
			t.Fatal(err)
		}
	}
	h.point(nameOf(2), next)
	next.launch()
	if next.ended(3 * time.Second) {
		t.Fatalf("the successor's start has ended before the old process was fenced: %v", next.err)
	}
	h.ready(next)
	time.Sleep(3 * time.Second)

	wokeAt := time.Now()
	wake()
	select {
	case err := <-failed:
		t.Logf("the old process ends after %v: %v", time.Since(wokeAt), err)
	case <-time.After(exitWithin):
		t.Fatalf("the replaced process keeps running:\n%s", old.log)
	}
	old.kill()
	endedAt := time.Now()
	time.Sleep(10 * time.Second)

	// The old process cannot know of its successor when it wakes, and needs no other replica for a single one.
	for record, at := range l.missing(t, clientOf(t, pods[0], kgo.ConsumeTopics("replicated", "single"))) {
		onOldDisk := at.Before(endedAt.Add(time.Second)) && (!copyDisk || !at.Before(wokeAt))
		single := record[0] == "single" && onOldDisk
		if !single {
			t.Errorf("record %v is lost; it was acknowledged %v after the old process woke", record, at.Sub(wokeAt))
		}
	}
}

// createOn creates a topic with one partition, whose first replica leads.
func createOn(t *testing.T, cl *kgo.Client, topic string, replicas ...int32) {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}

	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("create %s: %+v, %v", topic, resp, err)
	}
}
