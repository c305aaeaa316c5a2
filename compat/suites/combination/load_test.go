package combination

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/compat/rigs/shareconsumer"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// crew is a set of client goroutines.
type crew struct {
	running context.Context
	cancel  context.CancelFunc
	sync.WaitGroup
}

func (w *world) newCrew() *crew {
	c := &crew{}
	c.running, c.cancel = context.WithCancel(w.T.Context())
	w.T.Cleanup(c.stop)
	return c
}

func (c *crew) stop() {
	c.cancel()
	c.Wait()
}

// connector returns a function that creates clients of the current cluster. Any goroutine may call that.
func (w *world) connector() func(...kgo.Opt) *kgo.Client {
	reach := append([]kgo.Opt{kgo.SeedBrokers(w.Seeds()...)}, w.ClientOpts...)
	return func(opts ...kgo.Opt) *kgo.Client {
		c, err := process.NewClient(append(slices.Concat(opts, reach), kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics(),
			kgo.MetadataMinAge(200*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }))...)
		if err != nil {
			panic(err) // only invalid options fail
		}
		return c
	}
}

func (w *world) startProducers() *crew {
	c, connect := w.newCrew(), w.connector()
	for _, t := range w.topics {
		p := &producer{world: w, topic: t, rng: rand.New(rand.NewPCG(w.clientSeeds.Uint64(), 0)), ctx: w.T.Context()}
		c.Go(func() {
			// After an error, the next client's first transaction ends the open one. The last batch therefore succeeds.
			for p.run(c.running, connect) != nil && p.ctx.Err() == nil {
				time.Sleep(200 * time.Millisecond)
			}
		})
	}
	return c
}

// producer writes small batches to one topic, each in a transaction of its own if the topic is transactional.
type producer struct {
	world *world
	topic topic
	rng   *rand.Rand
	ctx   context.Context
}

// run writes with one client until an error, or until a batch ends after running has.
func (p *producer) run(running context.Context, connect func(...kgo.Opt) *kgo.Client) error {
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.GzipCompression()}
	opts := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(codecs[p.rng.IntN(len(codecs))]),
	}
	if p.topic.transactional {
		opts = append(opts, kgo.TransactionalID(p.topic.name), kgo.TransactionTimeout(site.Patience))
	}
	client := connect(opts...)
	defer client.Close()
	for {
		last := running.Err() != nil
		if err := p.writeBatch(client); err != nil {
			p.world.log("the producer of %s starts again: %v", p.topic.name, err)
			return err
		}
		if last {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (p *producer) writeBatch(client *kgo.Client) (err error) {
	if p.topic.transactional {
		if err = client.BeginTransaction(); err != nil {
			return err
		}
	}
	writes, records := make([]*write, 1+p.rng.IntN(6)), []*kgo.Record{}
	for i := range writes {
		writes[i] = p.draw()
		records = append(records, writes[i].encode())
		if validates(p.topic.settings) {
			records[i].Headers = append(records[i].Headers, p.world.schemaHeader())
		}
	}
	failed := map[*kgo.Record]bool{}
	results := client.ProduceSync(p.ctx, records...)
	for _, r := range results {
		failed[r.Record] = r.Err != nil
	}
	result, err := acknowledged, results.FirstErr()
	if p.topic.transactional {
		if p.rng.IntN(4) == 0 {
			result = aborted
		}
		if err == nil {
			err = client.EndTransaction(p.ctx, result == acknowledged)
		}
		if err != nil {
			result = unknown
		}
	}
	for i, w := range writes {
		if !failed[records[i]] {
			w.offset, w.outcome = records[i].Offset, result
		}
	}
	p.world.locked(func() { p.world.ledger.add(writes...) })
	return err
}

func (p *producer) draw() *write {
	id, key := fmt.Sprint(p.world.lastID.Add(1)), p.rng.IntN(60)
	w := &write{
		record:    record{id: id, key: fmt.Sprint("k", key), value: id + ":", offset: -1},
		partition: partition{p.topic.name, int32(key % partitionCount)},
		sent:      time.Now().Truncate(time.Millisecond), matches: p.rng.IntN(2) == 0,
	}
	acceptsOld := p.topic.settings["message.timestamp.before.max.ms"] == unset
	w.backfill = acceptsOld && w.partition.number == 0 && !compacts(p.topic.settings) && !isQueue(p.topic.settings)
	for range 8 {
		w.value += fmt.Sprintf("%016x", p.rng.Uint64())
	}
	switch n := p.rng.IntN(20); {
	case n < 2 && compacts(p.topic.settings):
		w.value = ""
	case n < 4 && compacts(p.topic.settings):
		w.key = "only" + id // compaction must keep it
	case n == 4 || n == 5:
		w.notBefore = w.sent.Add(time.Duration(p.rng.IntN(2000)) * time.Millisecond)
	case n == 6:
		w.malformed = true
	}
	if validates(p.topic.settings) {
		w.value = jobValue(w)
		w.matches = w.matches && w.value != "" // a tombstone has no field for fieldFilter to read
	}
	return w
}

func (w *write) encode() *kgo.Record {
	r := &kgo.Record{Topic: w.partition.topic, Partition: w.partition.number, Key: []byte(w.key), Timestamp: w.sent}
	if w.backfill {
		r.Timestamp = w.sent.AddDate(0, -1, 0)
	}
	header := func(key, value string) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	if header("id", w.id); w.value != "" {
		r.Value = []byte(w.value)
	}
	if w.matches {
		header("region", "eu")
	}
	if w.malformed {
		header(queuecheck.DelayHeader, "soon")
	} else if !w.notBefore.IsZero() {
		header(queuecheck.DelayHeader, fmt.Sprint(w.notBefore.UnixMilli()))
	}
	return r
}

// startConsumers starts a member of each group, and a second member of each group with key order.
func (w *world) startConsumers() *crew {
	c, connect := w.newCrew(), w.connector()
	patient := func(opts ...kgo.Opt) *kgo.Client {
		return connect(append(opts, kgo.FetchMaxWait(150*time.Millisecond))...)
	}
	for _, g := range w.groups {
		members := 1
		if g.rules().KeyOrder {
			members++
		}
		for range members {
			rng := rand.New(rand.NewPCG(w.clientSeeds.Uint64(), 0))
			c.Go(func() {
				for c.running.Err() == nil {
					w.consume(c.running, shareconsumer.New(g.name, g.topic, patient), g.name, rng)
				}
			})
		}
	}
	return c
}

// consume works until running ends. If the operator wants a consumer killed, it dies with the next records it receives.
func (w *world) consume(running context.Context, c *shareconsumer.Consumer, group string, rng *rand.Rand) {
	for running.Err() == nil {
		asked, dies := false, false
		held := c.Step(running, func(offset int64) queuecheck.Ack {
			if !asked {
				asked, dies = true, w.killConsumer.Swap(false)
			}
			if dies {
				return 0
			}
			return queuecheck.ChooseAck(rng, offset)
		})
		w.locked(func() { w.seen[group].deliveries = append(w.seen[group].deliveries, held...) })
		if dies {
			c.Kill()
			return
		}
	}
	c.Close()
}
