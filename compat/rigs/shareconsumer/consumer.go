package shareconsumer

import (
	"cmp"
	"context"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
)

// Consumer is one member of a share group.
type Consumer struct {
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

// New joins a group. The function connect creates the client from the options that it is given.
func New(group, topic string, connect func(...kgo.Opt) *kgo.Client) *Consumer {
	c := &Consumer{
		group: group, created: time.Now(),
		lastFetch: map[int32]time.Time{}, lastEnd: map[int32]time.Time{}, failed: map[int32]bool{},
	}
	c.client = connect(kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.ShareMaxRecords(100),
		kgo.FetchMaxWait(50*time.Millisecond), kgo.ShareAckCallback(c.acknowledged), kgo.WithHooks(c), kgo.Dialer(c.dial))
	return c
}

func (c *Consumer) dial(ctx context.Context, _, address string) (net.Conn, error) {
	conn, err := process.DialWith(ctx, net.Dialer{Timeout: time.Second}, address)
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

// Close releases the records that the client has fetched ahead, and leaves the group.
func (c *Consumer) Close() { c.client.Close() }

// Kill ends the consumer as a killed process ends: its connections close, and it neither releases its records nor
// leaves the group.
func (c *Consumer) Kill() {
	c.mu.Lock()
	c.killed = true
	for _, conn := range c.conns {
		_ = conn.Close() // the client may have closed it already
	}
	c.mu.Unlock()
	c.client.Close()
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *Consumer) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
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

func (c *Consumer) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range results {
		c.failed[r.Partition] = c.failed[r.Partition] || r.Err != nil
	}
}

// poll returns records, and a time before which none of them was requested.
func (c *Consumer) poll(ctx context.Context) ([]*kgo.Record, time.Time) {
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

// Step polls once, acknowledges each record as choose says, and waits for the responses. If choose returns zero, the
// record gets no acknowledgement, and the caller must Kill the consumer: the client accepts such records at the next poll.
func (c *Consumer) Step(ctx context.Context, choose func(offset int64) queuecheck.Ack) []*queuecheck.Delivery {
	records, requested := c.poll(ctx)
	now, complete := time.Now(), true
	held := make([]*queuecheck.Delivery, len(records))
	for i, rec := range records {
		held[i] = &queuecheck.Delivery{
			Position: queuecheck.Position{Partition: rec.Partition, Offset: rec.Offset}, Group: c.group, Value: string(rec.Value),
			Requested: requested, Received: now, BrokerTime: now, Ack: choose(rec.Offset),
		}
		if held[i].Ack == 0 {
			complete = false
			continue
		}
		held[i].AckSent = time.Now()
		rec.Ack(kgo.AckStatus(held[i].Ack))
	}
	if complete && c.client.FlushAcks(ctx) == nil {
		c.confirm(held)
	}
	return held
}

func (c *Consumer) confirm(held []*queuecheck.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range held {
		if failed, responded := c.failed[d.Partition]; responded && !failed {
			d.Confirmed = time.Now()
		}
	}
}
