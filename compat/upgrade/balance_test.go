//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/cluster"
)

// mixedFleet has release 0.9 on broker 1 and this release on broker 3. The active controller has the release of broker 2.
type mixedFleet struct {
	*fleet
	previous, current string
	client            *kgo.Client
	topics            []string
}

// controller returns the id of the active controller.
func (m *mixedFleet) controller() (id int32) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	m.Eventually(func() error {
		resp, err := req.RequestWith(m.T.Context(), m.client)
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		if id = resp.Topics[0].Partitions[0].LeaderID; id < 0 {
			return errors.New("there is no active controller")
		}
		return nil
	})
	return id
}

// handOver makes a release the active controller.
func (m *mixedFleet) handOver(binary string) {
	m.replace(m.Brokers[1], binary, false)
	other, its := int32(1), m.previous
	if binary == m.previous {
		other, its = 3, m.current
	}
	for m.controller() == other {
		m.replace(m.Brokers[other-1], its, false)
	}
	m.Healthy()
}

// layout returns all replicas as text, and the most partitions of one topic that a broker is the preferred leader of.
func (m *mixedFleet) layout() (text string, most int) {
	topics, err := kadm.NewClient(m.client).ListTopics(m.T.Context(), m.topics...)
	m.Must(errors.Join(err, topics.Error()))
	for _, t := range topics.Sorted() {
		led := make(map[int32]int)
		for _, p := range t.Partitions.Sorted() {
			text += fmt.Sprint(p.Replicas)
			led[p.Replicas[0]]++
			most = max(most, led[p.Replicas[0]])
		}
	}
	return text, most
}

// awaitLeaders waits for the controller, until no broker leads more than so many partitions of a topic.
func (m *mixedFleet) awaitLeaders(limit int) {
	m.Eventually(func() error {
		if text, most := m.layout(); most > limit {
			return fmt.Errorf("a broker leads %d partitions of a topic: %s", most, text)
		}
		return nil
	})
	m.Await("^no reassignments:\n  replicas, bytes and leaders are balanced\n", "cluster rebalance --dry-run")
}

// wantRest checks that neither release, as the controller or as a command, moves anything.
func (m *mixedFleet) wantRest() {
	m.T.Helper()
	want, _ := m.layout()
	for _, binary := range []string{m.previous, m.current} {
		m.handOver(binary)
		m.runWith(m.previous, "cluster", "rebalance", "--wait")
		m.runWith(m.current, "cluster", "rebalance", "--wait")
		if got, _ := m.layout(); got != want {
			m.T.Fatalf("the replicas were\n%s\nand are\n%s", want, got)
		}
	}
}

// TestBalanceAcrossReleases has controllers and commands of release 0.9 and of this release take turns.
func TestBalanceAcrossReleases(t *testing.T) {
	t.Parallel()
	m := &mixedFleet{previous: cluster.BinaryOfRelease(t, released(t)[8]), current: cluster.Binary(t)}
	m.fleet = startFleet(t, m.previous, m.previous, m.current)
	m.client = m.Connect()
	m.topics = []string{"a", "b", "c"}
	m.handOver(m.previous)

	// Each broker leads one whole topic, which release 0.9 considers balanced.
	admin := kadm.NewClient(m.client)
	m.Sluice("config set broker sluice.balancer.enable=false")
	m.Sluice("topic create -p 6 -r 3 " + strings.Join(m.topics, " "))
	var lumps kadm.AlterPartitionAssignmentsReq
	for i, topic := range m.topics {
		for p := range int32(6) {
			lumps.Assign(topic, p, slices.Clone([]int32{1, 2, 3, 1, 2}[i:i+3]))
		}
	}
	altered, err := admin.AlterPartitionAssignments(t.Context(), lumps)
	m.Must(errors.Join(err, altered.Error()))
	m.Sluice("config set broker --unset sluice.balancer.enable")
	m.Produce("a", 0, 100)

	for broker, pattern := range map[int]string{1: "has 6 leaders of", 3: "ignores traffic: the active controller runs an older release"} {
		via := *m.Site
		via.Bootstrap = m.Brokers[broker-1].Address()
		via.Await(pattern, "cluster rebalance --dry-run")
	}

	m.handOver(m.current)
	m.awaitLeaders(3)
	m.wantRest()

	// Release 0.9 fills an added broker, and this release then spreads the topics.
	m.handOver(m.previous)
	added := joiner(t, 4, m.current, m.Brokers[0])
	added.Restart()
	m.Brokers = append(m.Brokers, added)
	m.Healthy()
	m.runWith(m.previous, "cluster", "rebalance", "--wait")
	m.handOver(m.current)
	m.awaitLeaders(2)
	m.wantRest()

	if got := strings.Count(m.Sluice("consume -e a"), "\n"); got != 100 {
		t.Errorf("a has %d records", got)
	}
}
