package txn

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// reconcile ends what partitions hold open although it is over. A power cut takes from each relaxed partition what
// was written last: that may be the marker of a transaction that is complete by the coordinator's log. Nobody would
// write it again, and readers of committed records would wait for ever.
//
// It returns when the markers are written. Before that nobody may write, nor may the coordinator end anything, or what
// was left open would be taken for a part of the producer's next transaction. Only a broker that is alone has relaxed
// partitions (ruling 13).
func (t *Transactions) reconcile() {
	open, writers := t.open()
	if len(open) == 0 && (!t.o.Outage || t.home() == nil) {
		return
	}
	var fates []coordinator.Fate
	var unread error
	done := make(chan struct{})
	t.Service.Reconcile(open, t.o.Outage, func(f []coordinator.Fate, err error) {
		fates, unread = f, err
		close(done)
	})
	<-done
	log := t.o.Logger.With("component", "transactions")
	if unread != nil {
		log.Error("failed to read the whole transaction log; completed transactions may stay open; see `sluice docs develop/transactions`",
			"error", unread)
	}
	for i, o := range open {
		if fates[i] == coordinator.Live || fates[i] == coordinator.Unheard && unread != nil {
			continue
		}
		commit := fates[i] == coordinator.Committed
		err := t.mend(o, writers[i].CoordinatorEpoch, commit)
		log.Warn("a transaction's marker was lost; rewriting it", "partition", o.String(), "producer_id", int64(o.Producer.ID),
			"first_offset", int64(writers[i].TxnFirstOffset), "commit", commit, "error", err)
	}
}

// open lists the transactions that are open in partitions here, but for those of group offsets, which are strict.
func (t *Transactions) open() (open []coordinator.Open, writers []producer.Info) {
	for _, p := range t.o.Engine.All() {
		if p.TP().Topic == group.OffsetsTopic || p.Offline() != nil || p.LastStable() == p.HighWatermark() {
			continue
		}
		if p.Log().Config().Mirrored { // the source's coordinator ends these
			continue
		}
		for _, w := range p.Producers() {
			if w.TxnFirstOffset >= 0 {
				open = append(open, coordinator.Open{TopicPartition: p.TP(), Producer: coord.Producer{ID: w.Producer, Epoch: w.Epoch}})
				writers = append(writers, w)
			}
		}
	}
	return open, writers
}

// mend writes a marker that is missing.
func (t *Transactions) mend(o coordinator.Open, coordinatorEpoch int32, commit bool) error {
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch, m.Committed = int64(o.Producer.ID), int16(o.Producer.Epoch), commit
	m.CoordinatorEpoch = max(coordinatorEpoch, 0)
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: o.Topic, Partitions: []int32{o.Partition}}}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = []kmsg.WriteTxnMarkersRequestMarker{m}
	code := make(chan int16, 1)
	t.Markers.Write(req, func(r *kmsg.WriteTxnMarkersResponse) { code <- r.Markers[0].Topics[0].Partitions[0].ErrorCode })
	return kerr.ErrorForCode(<-code)
}
