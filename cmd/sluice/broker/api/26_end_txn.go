package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// endTxn answers key 26, versions 0 to 5: it commits or aborts a transaction. The answer comes when that is
// decided durably; the markers follow (row 18, row 21).
//
// v2 brings PRODUCER_FENCED, v5 the pair that the producer goes on with (KIP-890). With phases.TagByToken it is
// not the producer who asks. ACL: Write TransactionalId.
func (b *Broker) endTxn(r *Request) {
	req := r.Body.(*kmsg.EndTxnRequest)
	answer := func(p coord.Producer, err error) {
		resp := kmsg.NewPtrEndTxnResponse()
		resp.ErrorCode = fencedCode(err, r.Version, 2)
		resp.ProducerID, resp.ProducerEpoch = int64(p.ID), int16(p.Epoch)
		r.Respond(resp)
	}
	if req.TransactionalID == "" {
		answer(coordinator.None, kerr.InvalidRequest)
		return
	}
	if _, byToken := phases.Tag(&req.UnknownTags, phases.TagByToken); byToken {
		b.Txns.Complete(req.TransactionalID, pairOf(req.ProducerID, req.ProducerEpoch), req.Commit,
			func(err error) { answer(coordinator.None, err) })
		return
	}
	b.Txns.End(req.TransactionalID, pairOf(req.ProducerID, req.ProducerEpoch), req.Commit,
		txnVersion(r.Version, endTxnBumps), answer)
}
