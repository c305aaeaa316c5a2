package balancer

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// withProvisionalTopic returns a world whose topic t was created before the third broker joined.
func withProvisionalTopic(t *testing.T, partitions int32, bytes, diskSize int64) *world {
	t.Helper()
	supported := []meta.FeatureRange{
		{Name: "metadata.version", Min: 7, Max: 33},
		{Name: "transaction.version", Max: 2},
		{Name: feature.Name, Min: int16(feature.Base), Max: int16(feature.Level13)},
	}
	w := newWorld(t, 0)
	w.image = meta.Empty()
	w.env.BootstrapLevel = feature.Level13
	w.do(meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	join := func(id kafkaproto.NodeID) {
		w.brokers[id] = &broker{teller: teller{to: -1}}
		w.do(meta.RegisterBroker{ID: id, Directory: fmt.Sprint("dir", id), Features: supported})
	}

	join(1)
	join(2)
	w.topic("t", partitions, -1, bytes)
	w.runOnDisks(40, diskSize)
	if w.image.Grows(w.image.Topic("t"), w.env.Static) {
		t.Error("the topic is said to grow on two brokers")
	}
	join(3)
	return w
}

func TestProvisionalTopicGrowsOnlyIfItFits(t *testing.T) {
	for size, want := range map[int64]int{100 * gib: 3, 9 * gib: 1} {
		w := withProvisionalTopic(t, 10, gib, size)
		w.runOnDisks(600, size)

		for n, p := range w.image.Topic("t").Partitions {
			if len(p.Target()) != want {
				t.Errorf("disks of %d GiB: partition %d has the replicas %v, want %d", size/gib, n, p.Target(), want)
			}
		}
	}
}

func TestTinyPartitionsGrowInLargerRounds(t *testing.T) {
	for bytes, want := range map[int64]int{100: 200, tinyBytes + 1: 20} {
		w := withProvisionalTopic(t, 300, bytes, 100*gib)
		if !w.image.Grows(w.image.Topic("t"), w.env.Static) {
			t.Error("the topic is not said to grow on three brokers")
		}

		grown := 0
		for second := 0; second < 60 && grown == 0; second++ {
			w.runOnDisks(1, 100*gib)
			for _, p := range w.image.Topic("t").Partitions {
				if len(p.Target()) == 3 {
					grown++
				}
			}
		}
		if grown != want {
			t.Errorf("partitions of %d bytes: the first round has %d, want %d", bytes, grown, want)
		}
	}
}
