package api

import (
	"fmt"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// elected is an answer in short: topic-partition:code.
func elected(c *client, req *kmsg.ElectLeadersRequest, v int16) string {
	got := ""
	for _, t := range ask[*kmsg.ElectLeadersResponse](c, req, v).Topics {
		got += t.Topic + ":"
		for _, p := range t.Partitions {
			got += fmt.Sprintf(" %d=%d", p.Partition, p.ErrorCode)
		}
		got += "; "
	}
	return got
}

// TestElectLeaders: partitions go back to their preferred brokers, asked of who leads; the codes and the
// order are those of three brokers of Kafka 4.4.0 of which one was down.
func TestElectLeaders(t *testing.T) {
	r := newRig(t, rigOptions{})
	o := r.withOthers()
	o.setDown(9, true)
	topic := r.place("t", []kafkaproto.NodeID{7, 8, 9}, []kafkaproto.NodeID{8, 9, 7}, []kafkaproto.NodeID{9, 7, 8}, []kafkaproto.NodeID{8, 7, 9})
	r.place("s", []kafkaproto.NodeID{9})
	c := r.dial()
	// Partition 1 is led by 7 and to be led by 8; 2 is led by 8, its first broker is down; 3 is where it
	// belongs. What 7 leads is open here, the rest is known by the table of leaders.
	for n, leader := range map[int32]kafkaproto.NodeID{2: 8, 3: 8} {
		id := kafkaproto.PartitionID{Topic: topic.ID, Partition: n}
		if err := r.broker.Engine.Delete(id); err != nil {
			t.Fatal(err)
		}
		o.leaders[id] = liveness.Leader{Node: leader, Term: 1, Live: true, InSync: []kafkaproto.NodeID{8, 7}}
	}
	if err := r.broker.Engine.Delete(kafkaproto.PartitionID{Topic: r.topic("s").ID}); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var fate error
	asked := ""
	o.elect = func(leader kafkaproto.NodeID, all []engine.Election) []error {
		mu.Lock()
		defer mu.Unlock()
		asked = fmt.Sprint(leader, len(all), all[0].Partition.Partition, all[0].To)
		return []error{fate}
	}
	elect := func(req *kmsg.ElectLeadersRequest, v int16, as error) (answer, to string) {
		mu.Lock()
		fate, asked = as, ""
		mu.Unlock()
		answer = elected(c, req, v)
		mu.Lock()
		defer mu.Unlock()
		return answer, asked
	}
	eachVersion(t, kmsg.ElectLeaders, func(t *testing.T, v int16) {
		req := kmsg.NewPtrElectLeadersRequest()
		req.TimeoutMillis = 5000
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{3, 0, 1, 2, 4}}, {Topic: "x", Partitions: []int32{0}}, {Topic: "s", Partitions: []int32{0}}}
		for _, fate := range []error{nil, kerr.PreferredLeaderNotAvailable} {
			want := fmt.Sprintf("t: 3=84 0=84 1=%d 2=80 4=3; x: 0=3; s: 0=80; ", kafkaproto.Code(fate))
			if got, asked := elect(req, v, fate); got != want || asked != "7 1 1 8" {
				t.Errorf("got %s, want %s; asked %s", got, want, asked)
			}
		}
		req.Topics = nil
		if got, _ := elect(req, v, nil); got != "s: 0=80; t: 1=0 2=80; " {
			t.Errorf("all: %s", got)
		}
		if v == 0 {
			return
		}
		req.ElectionType = electUnclean
		if got, asked := elect(req, v, nil); got != "s: 0=83; t:; " || asked != "" {
			t.Errorf("unclean: %s, asked %s", got, asked)
		}
		// A replica that is there does not make it: nobody knows what it lacks.
		o.setDown(9, false)
		if got, asked := elect(req, v, nil); got != "s: 0=83; t:; " || asked != "" {
			t.Errorf("unclean, with a replica: %s, asked %s", got, asked)
		}
		o.setDown(9, true)
		req.ElectionType = 2
		wantCode(t, "type 2", ask[*kmsg.ElectLeadersResponse](c, req, v).ErrorCode, kerr.InvalidRequest)
	})
}
