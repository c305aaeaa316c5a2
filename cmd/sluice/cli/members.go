package cli

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// diagnoseWithin bounds a request that only improves an error message, so it need not follow the distance.
const diagnoseWithin = time.Second

// members lets a client ask its cluster about a broker that does not respond.
type members struct {
	ids    sync.Map // of int32, by advertised address
	client atomic.Pointer[kgo.Client]
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (m *members) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, _ error) {
	if broker.NodeID >= 0 { // A bootstrap server has no id.
		m.ids.Store(net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), broker.NodeID)
	}
}

// leaveDroppedBrokers makes the client give up a silent broker that the others have declared down, such as a frozen one.
// A slow or throttled request keeps its timeout. A consumer should not call it: each idle fetch would cause more requests.
func (c *client) leaveDroppedBrokers() { c.dialer.members.client.Store(c.Client) }

// dropped reports whether a broker that has a controller no longer lists the broker at an address.
func (d *dialer) dropped(ctx context.Context, address string) bool {
	client := d.members.client.Load()
	id, known := d.members.ids.Load(address)
	if client == nil || !known {
		return false
	}

	isIt := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }
	omitted := func(m *kmsg.MetadataResponse) bool {
		return m.ControllerID >= 0 && !slices.ContainsFunc(m.Brokers, isIt)
	}
	if !anyBrokerReports(ctx, client.DiscoveredBrokers(), omitted) {
		return false
	}

	d.silence.note(address, d.silence.limit) // It would accept the client's next connection.
	return true
}

const noControllerAdvice = `there is no active controller; see "sluice cluster health"`

// lacksController reports whether a broker was unreachable, and a bootstrap server has lost the active controller.
func (c *client) lacksController() bool {
	c.dialer.mu.Lock()
	missed := c.dialer.mu.missed
	c.dialer.mu.Unlock()
	if !missed {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), diagnoseWithin)
	defer cancel()

	return anyBrokerReports(ctx, c.SeedBrokers(), func(m *kmsg.MetadataResponse) bool { return m.ControllerID < 0 })
}

// anyBrokerReports asks brokers in parallel for metadata without topics, until a response matches or ctx ends.
func anyBrokerReports(ctx context.Context, brokers []*kgo.Broker, matches func(*kmsg.MetadataResponse) bool) bool {
	results := make(chan bool, len(brokers))
	for _, broker := range brokers {
		go func() {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{}

			// Cancelling a request would close its connection, which others may share.
			resp, err := req.RequestWith(context.WithoutCancel(ctx), broker)
			results <- err == nil && matches(resp)
		}()
	}

	for range brokers {
		select {
		case matched := <-results:
			if matched {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
	return false
}
