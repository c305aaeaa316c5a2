package balancer

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/replica/engine"
)

type deposedController struct{ Controller }

func (deposedController) Image() *meta.Image            { return meta.Empty() }
func (deposedController) Leadership() engine.Leadership { return engine.Leadership{} }

func TestLostElectionsAreNoLastingFailure(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	c := clock.NewManual(time.Unix(1, 0))
	b := &Balancer{log: slog.New(slog.DiscardHandler), o: Options{
		Controller: deposedController{}, Peers: struct{ Peers }{}, Config: config.NewResolver(static),
		Clock: c, Jobs: jobs.NewTracker(c),
	}}
	for range 3 {
		b.asked.Add(1)
		b.done(nil, kerr.NotController)
		b.step()
		c.Advance(time.Hour)
	}

	if failures := b.o.Jobs.Failures(); len(failures) > 0 {
		t.Errorf("an hour after the last election: %v", failures)
	}
}
