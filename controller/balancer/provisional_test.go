package balancer

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestProvisionalTopicGrowsOnlyIfItFits(t *testing.T) {
	supported := []meta.FeatureRange{
		{Name: "metadata.version", Min: 7, Max: 33},
		{Name: "transaction.version", Max: 2},
		{Name: feature.Name, Min: int16(feature.Base), Max: int16(feature.Level13)},
	}
	for size, want := range map[int64]int{100 * gib: 3, 9 * gib: 1} {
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
		w.topic("t", 10, -1, gib)
		w.runOnDisks(40, size)
		join(3)
		w.runOnDisks(600, size)

		for n, p := range w.image.Topic("t").Partitions {
			if len(p.Target()) != want {
				t.Errorf("disks of %d GiB: partition %d has the replicas %v, want %d", size/gib, n, p.Target(), want)
			}
		}
	}
}
