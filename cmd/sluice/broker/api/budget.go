package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"net"
	"net/netip"
	"runtime"

	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// listings bounds the handlers whose response grows with the stored state. Its size is unknown until it is built, so
// their number is bounded instead. Handlers that wait for a coordinator or the disk have slots of their own, so that
// a failover does not delay Metadata.
type listings struct {
	immediate, waiting *memory.Share
	wide               *memory.Share // see metadata_storm.go
	delayed            *memory.Share // the bytes of the requests that wait for a leader, without a slot
}

func newListings() listings {
	n := min(max(memory.MaxDecoded()/(16<<20), 4), 64)
	return listings{
		immediate: memory.NewSlots(n), waiting: memory.NewSlots(n), delayed: memory.NewSlots(memory.MaxDecoded() / 4),
		wide: memory.NewSlots(min(max(runtime.GOMAXPROCS(0)/2, 1), n)),
	}
}

// slotsFor returns the slots that a request needs, or nil if its own size bounds its response.
func (b *Broker) slotsFor(body kmsg.Request) *memory.Share {
	l := &b.listings
	switch req := body.(type) {
	case *kmsg.MetadataRequest:
		if b.isWide(req) {
			return l.wide
		}
		return l.immediate
	case *kmsg.DescribeTopicPartitionsRequest, *kmsg.DescribeConfigsRequest, *kmsg.ListConfigResourcesRequest,
		*kmsg.ListPartitionReassignmentsRequest, *kmsg.DescribeACLsRequest,
		*kmsg.DescribeClientQuotasRequest, *kmsg.DescribeUserSCRAMCredentialsRequest, *kmsg.DescribeDelegationTokenRequest:
		return l.immediate
	case *kmsg.ListGroupsRequest, *kmsg.DescribeGroupsRequest, *kmsg.ConsumerGroupDescribeRequest, *kmsg.ShareGroupDescribeRequest,
		*kmsg.StreamsGroupDescribeRequest, *kmsg.DescribeShareGroupOffsetsRequest, *kmsg.ListTransactionsRequest,
		*kmsg.DescribeTransactionsRequest, *kmsg.DescribeProducersRequest, *kmsg.DescribeLogDirsRequest:
		return l.waiting
	case *kmsg.DescribeClusterRequest:
		if hasListingCall(&req.UnknownTags) {
			return l.waiting
		}
	case *kmsg.OffsetFetchRequest:
		if asksForAllOffsets(req) {
			return l.waiting
		}
	}
	return nil
}

func asksForAllOffsets(req *kmsg.OffsetFetchRequest) bool {
	for i := range req.Groups {
		if req.Groups[i].Topics == nil {
			return true
		}
	}
	return len(req.Groups) == 0 && req.Topics == nil
}

// serveWithinBudget calls the handler of an authorized request.
func (b *Broker) serveWithinBudget(r *Request) {
	slots := b.slotsFor(r.Body)
	if slots != nil && b.Scheduler == nil { // A simulation has one goroutine, which must not wait.
		began := b.Clock.Steady()
		if err := r.TakeTurn(slots); err != nil {
			b.refuse(r, err.Error())
			return
		}
		r.blocked += b.Clock.Steady() - began

		if slots != b.listings.waiting {
			defer r.LeaveSlot()
		}
	}
	r.row.serve(b, r)
}

// weighted raises the estimate of a request whose elements each have a long response.
func weighted(key int16, cost int64) int64 {
	const settingsPerResource = 32
	if (key == int16(kmsg.DescribeConfigs) || key == int16(kmsg.CreateTopics)) && cost > unreservedCost {
		return max(cost, min(cost*settingsPerResource, int64(memory.MaxDecoded()/2+1)))
	}
	return cost
}

// chargeConnection makes the client of a connection the owner of its frames and of the work for them.
func chargeConnection(c *server.Conn) {
	var addr netip.Addr
	if tcp, ok := c.RemoteAddr().(*net.TCPAddr); ok { // An HTTP caller's connection has no RemoteIP.
		addr = tcp.AddrPort().Addr()
	}
	c.ChargeTo(memory.OwnerOf(c.User().(*ClientInfo).Principal(), addr))
}

func (r *Request) memoryOwner() memory.Owner {
	a := r.actor()
	return memory.OwnerOf(a.Principal.String(), a.Addr)
}

// dropIfOverdrawn closes the connection instead of adding a large response to too many unread ones.
func (r *Request) dropIfOverdrawn(size int) bool {
	if size <= unreservedCost || r.hasRoom || !memory.Responses.Overdrawn(r.memoryOwner()) {
		return false
	}
	r.broker.refuse(r, memory.ErrFull.Error())
	return true
}
