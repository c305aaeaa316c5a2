package chaos

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/internal/queuecheck"
)

// shareConsumer is one franz-go share consumer. It ends as a killed process does: its connections close, and it neither
// releases its records nor leaves the group.
type shareConsumer struct {
	q       *queueLoad
	group   string
	client  *kgo.Client
	created time.Time

	mu     sync.Mutex
	conns  []net.Conn
	killed bool
	// The client prefetches, but buffers at most one response per broker. A poll therefore returns records only from
	// each broker's last fetch before the poll, or from fetches that end during it.
	lastFetch map[int32]time.Time // a lower bound for its sending, by broker
	lastEnd   map[int32]time.Time
	requested time.Time      // the earliest such fetch of the current poll
	failed    map[int32]bool // by partition, for those with an acknowledgement result since the poll began
}

func newShareConsumer(q *queueLoad, group string) *shareConsumer {
	c := &shareConsumer{
		q: q, group: group, created: time.Now(),
		lastFetch: map[int32]time.Time{}, lastEnd: map[int32]time.Time{}, failed: map[int32]bool{},
	}
	c.client = q.newClient(kgo.ShareGroup(group), kgo.ConsumeTopics(queueTopic), kgo.ShareMaxRecords(100),
		kgo.FetchMaxWait(50*time.Millisecond), kgo.ShareAckCallback(c.acknowledged), kgo.WithHooks(c), kgo.Dialer(c.dial))
	return c
}

func (c *shareConsumer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.killed {
		_ = conn.Close()
		return nil, context.Canceled // the client does not retry this
	}
	c.conns = append(c.conns, conn)
	return conn, nil
}

func (c *shareConsumer) kill() {
	c.mu.Lock()
	c.killed = true
	for _, conn := range c.conns {
		_ = conn.Close() // the client may have closed it already
	}
	c.mu.Unlock()
	c.client.Close()
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *shareConsumer) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if key != kmsg.ShareFetch.Int16() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sent := cmp.Or(c.lastEnd[broker.NodeID], c.created) // fetches from one broker do not overlap
	c.lastEnd[broker.NodeID] = time.Now()
	if e2e.Err() != nil {
		delete(c.lastFetch, broker.NodeID)
		return
	}
	if c.lastFetch[broker.NodeID] = sent; sent.Before(c.requested) {
		c.requested = sent
	}
}

func (c *shareConsumer) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range results {
		c.failed[r.Partition] = c.failed[r.Partition] || r.Err != nil
	}
}

// poll returns records, and a time before which none of them was requested.
func (c *shareConsumer) poll(ctx context.Context) ([]*kgo.Record, time.Time) {
	c.mu.Lock()
	clear(c.failed)
	c.requested = time.Now()
	for _, sent := range c.lastFetch {
		if sent.Before(c.requested) {
			c.requested = sent
		}
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond) // keeps the bound recent while nothing arrives
	defer cancel()
	records := c.client.PollFetches(ctx).Records() // errors are expected during faults; a lasting one prevents draining
	c.mu.Lock()
	defer c.mu.Unlock()
	return records, c.requested
}

// run consumes until the context ends, or until a random moment at which the consumer holds records.
func (c *shareConsumer) run(ctx context.Context, rng *rand.Rand) {
	defer c.kill()
	q, diesAt := c.q, time.Now().Add(time.Duration(rng.Int64N(int64(20*time.Second))))
	for dies := false; !dies && ctx.Err() == nil; {
		records, requested := c.poll(ctx)
		now := time.Now()
		dies = len(records) > 0 && now.After(diesAt) && q.producing.Err() == nil
		held := make([]*queuecheck.Delivery, len(records))
		for i, rec := range records {
			held[i] = &queuecheck.Delivery{
				Position: queuecheck.Position{Partition: rec.Partition, Offset: rec.Offset}, Group: c.group, Value: string(rec.Value),
				Requested: requested, Received: now, BrokerTime: now,
			}
			if !dies {
				held[i].Ack, held[i].AckSent = queuecheck.ChooseAck(rng, rec.Offset), time.Now()
				rec.Ack(kgo.AckStatus(held[i].Ack))
			}
		}
		if !dies && c.client.FlushAcks(ctx) == nil {
			c.confirm(held)
		}
		q.mu.Lock()
		if q.history.Deliveries = append(q.history.Deliveries, held...); dies {
			q.kills++
		}
		q.mu.Unlock()
	}
}

func (c *shareConsumer) confirm(held []*queuecheck.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range held {
		if failed, responded := c.failed[d.Partition]; responded && !failed {
			d.Confirmed = time.Now()
		}
	}
}
