package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/replica/engine"
)

// TestPauseIsNoStall checks the time between a resume and the next scan, when the tasks are still those of the paused mirror.
func TestPauseIsNoStall(t *testing.T) {
	c, p := newCopier(&runner{Service: &Service{o: &host.Env{Clock: clock.System}}}), new(engine.Partition)
	c.paidAt = clock.System.Steady() - stallAfter
	for state, want := range map[mirrors.State]bool{mirrors.Active: true, mirrors.Paused: false} {
		c.tasks = map[*engine.Partition]*task{p: {mirror: &meta.Mirror{State: state}, copiedAt: c.paidAt}}
		if got := c.stalled(p, &meta.Mirror{State: mirrors.Active}); got != want {
			t.Errorf("a task of state %v is stalled: %t", state, got)
		}
	}
}
