package queues

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestDelayedRecordGetsALetterAtTheRetentionLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "sluice.balancer.enable=false")
		o.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers,absent")
		o.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
		o.Sluice("config set group workers share.delay.header=at errors.deadletterqueue.topic.name=dlq.jobs " +
			"errors.deadletterqueue.copy.record.enable=true")
		o.Healthy()
		o.Sluice("produce jobs", "now")
		o.prints("consume jobs --share -g workers -n 1", "now")

		o.Sluice("produce jobs -H at=2099-01-01T09:00Z", "reminder")
		o.Sluice("topic alter jobs -c retention.ms=1")
		o.awaitStart("jobs", 2)
		if letter := nextRecords(o.Site, o.Connect(kgo.ConsumeTopics("dlq.jobs")))[0]; string(letter.Value) != "reminder" {
			t.Errorf("the dead letter holds %q", letter.Value)
		}
		for _, series := range []string{
			`sluice_share_expired_records_total{group="workers",partition="0",topic="jobs"} 1`,
			`sluice_acked_retention_unfinished_deleted_total{topic="jobs"} 2`,
		} {
			o.Poll(series, func() bool { return strings.Contains(o.GetAll("/metrics"), series+"\n") })
		}
	})
}

func TestDelayedRecordGetsALetterAfterARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const retention = 3 * time.Second
		o := newOperator(t, 1)
		o.Sluice(fmt.Sprint("queue create jobs --delay-header at -c retention.ms=", retention.Milliseconds()))
		o.Sluice("produce jobs -H at=2099-01-01T09:00Z", "reminder")
		due := time.Now().Add(retention)
		o.Stop(1)
		time.Sleep(time.Until(due))
		o.Site.Start(1)
		if letter := nextRecords(o.Site, o.Connect(kgo.ConsumeTopics("dlq.jobs")))[0]; string(letter.Value) != "reminder" {
			t.Errorf("the dead letter holds %q", letter.Value)
		}
	})
}

// TestDelayedRecordGetsALetterAfterALeaderChange keeps the share coordinator down for longer than a new leader's
// minimum pause of the limits.
func TestDelayedRecordGetsALetterAfterALeaderChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const outage = 40 * time.Second
		o := newOperator(t, 3, "sluice.balancer.enable=false", "share.coordinator.state.topic.num.partitions=1",
			"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
			"replica.lag.time.max.ms=300000") // a change of the ISR would renew the pause
		o.Sluice("queue create jobs -p 1 --delay-header at")
		o.Healthy()
		o.Sluice("produce jobs -H at=2099-01-01T09:00Z", "reminder")
		coordinator, leader := o.Leader("__share_group_state"), o.Leader("jobs")
		coordinator.Kill()
		if leader != coordinator {
			leader.Kill()
			o.Site.Start(1 + slices.Index(o.Brokers, leader))
		}
		o.Leader("jobs")
		back := time.Now().Add(outage)
		o.Sluice("topic alter jobs -c retention.ms=1")
		<-time.After(time.Until(back))
		o.Site.Start(1 + slices.Index(o.Brokers, coordinator))
		if letter := nextRecords(o.Site, o.Connect(kgo.ConsumeTopics("dlq.jobs")))[0]; string(letter.Value) != "reminder" {
			t.Errorf("the dead letter holds %q", letter.Value)
		}
		o.awaitStart("jobs", 1)
	})
}
