package admin

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/txn/twophase"
)

const (
	maxTransactionListings = 2
	// A listing is charged for the description of each transactional id and for the copies of its JSON.
	listedTransactionBytes = 1 << 10
	listedTextCopies       = 6
	freeListingBytes       = 64 << 10
)

// transactionLister lists transactional ids. The size of a listing is unknown until the coordinators have responded, so
// a slot covers it until it is charged to the request.
type transactionLister struct{ slots *memory.Share }

// list takes ?state=prepared. That listing needs no slot, because the recovery of applications waits for it.
func (l transactionLister) list(r *http.Request, c *caller) (any, error) {
	ctx, state := r.Context(), r.URL.Query().Get("state")
	if state != "" && state != "prepared" {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "state must be prepared or omitted, not %q", state)
	}
	if state == "" {
		turn, err := l.slots.ReserveContext(ctx, 1)
		if err != nil {
			return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "too many other listings are in progress; try again")
		}
		defer turn.Release()
	}
	listing, cancel := context.WithTimeout(ctx, relayWithin*2/3) // A broker that hangs must leave time to wait for memory.
	defer cancel()
	found, err := c.broker.Txns.Relay.List(listing, state != "")
	if err != nil {
		return nil, err
	}

	all, size := []twophase.Transaction{}, 0
	for _, d := range found {
		if !c.mayDescribe(acl.TransactionalID(d.ID)) {
			continue
		}
		t := c.visible(d)
		all, size = append(all, t), size+listedTransactionBytes+listedTextCopies*len(t.ID)
		for _, p := range t.Partitions {
			size += listedTextCopies * len(p)
		}
	}
	if size > freeListingBytes {
		if err := memory.HoldFrom(ctx).Wait(ctx, size); err != nil {
			return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "%v", err)
		}
	}
	return all, nil
}
