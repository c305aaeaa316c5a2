//go:build synctests

package distance

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// faults strike a broker, and return the function that ends the fault.
var faults = []struct {
	name   string
	strike func(s *site.Site, b *cluster.Broker) (end func())
}{
	{"restart", func(s *site.Site, b *cluster.Broker) func() { s.Must(b.Stop()); return b.Restart }},
	{"kill", func(_ *site.Site, b *cluster.Broker) func() { b.Kill(); return b.Restart }},
	{"power", func(s *site.Site, b *cluster.Broker) func() { bubble.PowerOff(s.T, b); return b.Restart }},
	{"cut", func(s *site.Site, b *cluster.Broker) func() { return bubble.Cut(b, s.Brokers...) }},
	{"pause", func(_ *site.Site, b *cluster.Broker) func() {
		b.Signal(syscall.SIGSTOP)
		return func() { b.Signal(syscall.SIGCONT) }
	}},
}

// resumeWithin bounds the time until every partition takes writes again. The clients wait 2 s for a silent broker.
const resumeWithin = 10 * time.Second

// deliverWithin bounds the time until every consumer has those writes. A member retries a paused coordinator for up to
// 30 s, which no other broker can shorten.
func deliverWithin(fault string) time.Duration {
	if fault == "pause" {
		return 45 * time.Second
	}
	return 15 * time.Second
}

// TestHistory strikes each broker in turn, so that the distant one of a layout is both a victim and a part of the quorum.
func TestHistory(t *testing.T) {
	t.Parallel()
	for _, layout := range bubble.Layouts {
		t.Run(layout.Name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { checkHistory(t, layout) })
		})
	}
}

func checkHistory(t *testing.T, layout bubble.Layout) {
	bubble.TrackWrites(1)
	s := site.New(t, 3, cluster.Options{Overrides: []string{"offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"}})
	layout.Apply(s.Brokers[2])
	s.Start()
	s.Sluice("topic create t -p 3 -r 3")
	s.Healthy()

	places := []history.Place{{Topic: "t"}, {Topic: "t", Partition: 1}, {Topic: "t", Partition: 2}}
	load := history.Start(history.Options{Seeds: s.Seeds(), Places: places, Seed: 1, Writers: 2, Rate: 40, Members: 2, Readers: 1})
	t.Cleanup(func() { load.Stop() })
	awaitWrites := func(when string, limit time.Duration) {
		began, since := time.Now(), load.Moment()
		s.Poll("writes "+when, func() bool { return len(load.Silent(since)) == 0 })
		took := time.Since(began)
		t.Logf("%s, every partition took a write within %v", when, took)
		if took > resumeWithin {
			t.Errorf("want at most %v", resumeWithin)
		}

		written := load.Moment()
		for len(load.Undelivered(written)) > 0 {
			if time.Since(began) > limit {
				t.Fatalf("%s, a consumer lacks records of %v after %v", when, load.Undelivered(written), limit)
			}
			time.Sleep(100 * time.Millisecond)
		}
		t.Logf("every consumer had it within %v", time.Since(began))
	}

	awaitWrites("at the start", resumeWithin)
	for i, f := range faults {
		end := f.strike(s, s.Brokers[i%len(s.Brokers)])
		awaitWrites("during the fault "+f.name, deliverWithin(f.name))
		end()
		s.Healthy()
		awaitWrites("after the fault "+f.name, deliverWithin(f.name))
	}

	load.StopWriters()
	s.Poll("the members' commits", func() bool { return len(load.Unread()) == 0 })
	s.Must(errors.Join(load.Stop()...))
	h, err := load.Finish()
	s.Must(err)
	for _, violation := range history.Check(h) {
		t.Error(violation)
	}
	t.Logf("%d records and %d commits", load.Acked(), len(h.Commits))
}
