//go:build synctests

package isolation

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A fault strikes broker 3, which leads partition 0, follows partition 1 and coordinates the groups.
type fault struct {
	brokers int
	within  time.Duration // from a send to its delivery
	strike  func(s *site.Site)
}

var faults = map[string]fault{
	"isolated": {brokers: 3, within: 15 * time.Second, strike: func(s *site.Site) { bubble.Cut(s.Brokers[2], s.Brokers...) }},
	"link":     {brokers: 3, within: 15 * time.Second, strike: func(s *site.Site) { bubble.Cut(s.Brokers[2], s.Brokers[0]) }},
	"full":     {brokers: 3, within: 15 * time.Second, strike: func(s *site.Site) { bubble.SetDisk(s.Brokers[2], 1<<34, 1<<34) }},
	"removed":  {brokers: 4, within: 6 * time.Second, strike: func(s *site.Site) { s.Sluice("partition move t/1 --to 1,2,4 --wait") }},
	"kill":     {brokers: 3, within: 6 * time.Second, strike: func(s *site.Site) { s.Brokers[2].Kill() }},
	"stop":     {brokers: 3, within: time.Second, strike: func(s *site.Site) { s.Stop(3) }},
}

// TestConsumersContinue requires each record within a bound, while the fault lasts.
func TestConsumersContinue(t *testing.T) {
	t.Parallel()
	for name, f := range faults {
		t.Run(name, func(t *testing.T) { bubble.Test(t, f.check) })
	}
}

func (f fault) check(t *testing.T) {
	s := start(t, f.brokers)
	create(s, "t", []int32{3, 2, 1}, []int32{1, 2, 3})
	s.Sluice("topic create v -c view.source=t -c view.filter=key='k'")
	consumers := map[string]*application{
		"plain": consume(s, "t"),
		"rack":  consume(s, "t", kgo.Rack("r3")),
		"group": consume(s, "t", kgo.ConsumerGroup("g")),
		"share": consume(s, "t", kgo.ShareGroup("s")),
		"view":  consume(s, "v"),
	}

	p := producer(s)
	p.write(s, 2, 2*time.Second)
	if f.brokers == 3 {
		s.Sluice("partition move __consumer_offsets/0 --to 3,1,2 --wait")
		s.Sluice("partition leader __consumer_offsets/0 3")
	}
	p.write(s, 2, 12*time.Second)
	for name, c := range consumers {
		if records, _ := c.restartCount(); records == 0 {
			t.Fatalf("consumer %q has read nothing before the fault", name)
		}
	}
	if from := consumers["rack"].source.Load(); from != 3 {
		t.Fatalf("the consumer with a rack reads at broker %d", from)
	}

	var sent int64
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { sent = p.write(s, 2, 8*time.Second) })
	f.strike(s)
	writing.Wait()

	deadline := time.Now().Add(f.within)
	for name, c := range consumers {
		s.Poll("the records", func() bool { return c.received.Load() >= sent || time.Now().After(deadline) })
		records, longest := c.restartCount()
		t.Logf("consumer %q: %d of %d records, the slowest after %v", name, records, sent, longest)
		if records < sent || longest > f.within {
			t.Errorf("want all within %v", f.within)
		}
	}
}
