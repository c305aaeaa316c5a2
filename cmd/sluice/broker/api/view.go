package api

import (
	"iter"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// PartitionView is a partition as Metadata shows it, for the admin surface.
type PartitionView struct {
	Leader kafkaproto.NodeID // -1: none
	// Replicas, InSync and Offline are brokers: of the assignment, of those in sync, and of those that are
	// away or whose log is not usable.
	Replicas, InSync, Offline []int32
	// Opening means that the partition is new and has no offline replica. It may still lack a leader, which is no fault.
	Opening bool
}

// View gives partition n of a topic.
func (b *Broker) View(t *meta.Topic, n int32) PartitionView {
	return b.partitionState(t, n).view(b.recentIn(t).has(int(n), b.Clock.Steady()))
}

// ViewsOf yields the View of each partition of a topic. Its lists are valid only until the loop ends.
// It omits new partitions that wait to be opened, because monitors would count them as offline.
func (b *Broker) ViewsOf(t *meta.Topic) iter.Seq2[int32, PartitionView] {
	return func(yield func(int32, PartitionView) bool) {
		list := b.newLeaderList()
		defer list.release()
		list.add(t)
		list.read()

		recent, now := b.recentIn(t), b.Clock.Steady()
		var st partitionState
		for n := range t.Partitions {
			if list.local[n].queued {
				continue
			}

			list.state(&st, 0, n)
			if !yield(int32(n), st.view(recent.has(n, now))) {
				return
			}
		}
	}
}

func (b *Broker) recentIn(t *meta.Topic) recentPartitions {
	published, err := b.topic("", t.ID, true)
	if err != nil {
		return recentPartitions{}
	}
	return published.recent
}

func (st partitionState) view(recent bool) PartitionView {
	return PartitionView{
		Leader: kafkaproto.NodeID(st.leader), Replicas: st.replicas, InSync: st.isr, Offline: st.offline,
		Opening: recent && len(st.offline) == 0,
	}
}
