//go:build synctests

package mirror

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// keepWriting produces five records a second, and returns a function that stops it.
func (s *side) keepWriting(topic string) (stop func()) {
	c := s.Connect()
	ctx, cancel := context.WithCancel(s.T.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr(); err != nil && ctx.Err() == nil {
				s.T.Error(err)
			}
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// A distant source is polled so rarely that a position needs over a minute for its rounds, although the copy keeps up.
func TestDistantMirrorIsBehindOnlyIfAPartitionLags(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1)
		primary.Sluice("queue create jobs -p 1")
		primary.Sluice("topic create busy results -p 1")
		primary.Produce("jobs", 0, 100)
		bubble.SetDistances(bubble.Distances{Brokers: 400 * time.Millisecond})
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		defer primary.keepWriting("busy")()

		becomesBehind := func() bool {
			for began := time.Now(); time.Since(began) < 5*time.Minute; time.Sleep(10 * time.Second) {
				primary.work("jobs", 1, "")
				if slices.ContainsFunc(s.Health(), func(f site.Finding) bool { return f.Kind == "copy_behind" }) {
					return true
				}
			}
			return false
		}
		if becomesBehind() {
			t.Fatalf("every partition keeps up, but health lists %+v", s.Health())
		}
		s.Await(`jobs +0 +[1-9]\d* `, "group describe jobs")

		primary.Sluice("topic delete results --yes")
		primary.Sluice("topic create results -p 1")
		primary.Produce("results", 0, 1)
		if !becomesBehind() {
			t.Errorf("a partition has stopped, but health lists only %+v", s.Health())
		}
	})
}
