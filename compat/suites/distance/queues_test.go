//go:build synctests

package distance

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// worker joins a share group. A failed acknowledgement fails the test. The client holds its acknowledgements until its
// waiting fetch returns, so that wait is shorter than localTime.
func (m *meter) worker(group, topic string) *kgo.Client {
	check := kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if err := results.Error(); err != nil {
			m.T.Errorf("an acknowledgement of group %s failed: %v", group, err)
		}
	})
	return m.Connect(kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(15*time.Millisecond), check)
}

func (m *meter) queues() {
	for i, topic := range m.onEachBroker("topic create", "") {
		for j, order := range []string{"", "share.order=key"} {
			group := fmt.Sprint(topic, "-", j)
			letters := "dlq." + group
			m.Sluice("topic create " + letters + " -p 1 -r 3 -c errors.deadletterqueue.group.enable=true")
			m.Sluice(fmt.Sprintf("config set group %s share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=%s "+
				"errors.deadletterqueue.copy.record.enable=true %s", group, letters, order))
			m.queue(group, topic, letters, i+j == 0)
		}
	}
}

// queue measures one share group. The cluster's first group also creates the topics of two coordinators.
func (m *meter) queue(group, topic, letters string, isFirst bool) {
	produce := m.producer(topic, []byte(group))
	reader := m.Connect(kgo.ConsumeTopics(letters))
	m.producer(letters, []byte("first"))
	m.Must(m.arrives(reader, "first"))

	worker := m.worker(group, topic)
	defer worker.Close()
	var job *kgo.Record
	take := func(value string) (err error) {
		job, err = m.receive(worker, value)
		return err
	}
	finish := func(status kgo.AckStatus) error {
		job.Ack(status)
		return worker.FlushAcks(m.ctx)
	}

	if isFirst {
		m.withinAnd(19, 2*firstElection, "the cluster's first share group and its first job", func() error { return take(group) })
	} else {
		m.within(11, group+": join and first job", func() error { return take(group) })
	}
	m.Must(finish(kgo.AckAccept))

	// A checkpoint takes two round trips if the coordinator is on another broker, and may wait for the one in flight.
	for _, status := range []kgo.AckStatus{kgo.AckAccept, kgo.AckRelease, kgo.AckReject} {
		time.Sleep(4 * m.roundTrip) // No earlier checkpoint is still in flight.
		value := fmt.Sprint(group, status)
		m.within(3, group+": from a producer to a worker", func() error { return cmp.Or(produce([]byte(value)), take(value)) })
		switch status {
		case kgo.AckRelease:
			m.within(6, group+": release and deliver again", func() error { return cmp.Or(finish(status), take(value)) })
			m.Must(finish(kgo.AckAccept))
		case kgo.AckReject:
			m.within(6.5, group+": from a rejection to its dead letter", func() error { return cmp.Or(finish(status), m.arrives(reader, value)) })
		default:
			m.within(4, group+": accept", func() error { return finish(status) })
		}
	}
}
