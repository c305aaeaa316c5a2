package queues

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestOnlyAGroupThatIsGoneLosesItsRebalances(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newPatientOperator(t, "offsets.retention.minutes=1")
		_, stopStable := o.read(kgo.ConsumerGroup("stable"))
		defer stopStable()
		_, stop := o.read(kgo.ConsumerGroup("gone"))
		o.Await("(?s)Stable, 1 member.*the member joined", "group describe gone")
		stop()
		o.Sluice("group delete --yes gone")
		time.Sleep(90 * time.Second)

		o.Expect(0, "the member joined", "group describe stable")
		o.Sluice("group seek gone --topic t --to start")
		if out := o.Sluice("group describe gone"); strings.Contains(out, "the member joined") {
			t.Errorf("the new group has the rebalances of the deleted one:\n%s", out)
		}
	})
}
