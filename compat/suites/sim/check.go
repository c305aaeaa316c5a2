package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// checker holds what must be so against what is.
type checker struct {
	w       *World
	leaders map[leaderKey]kafkaproto.NodeID
	// truth is what was seen below a high watermark, on any broker, at any time.
	truth map[kafkaproto.PartitionID]map[kafkaproto.Offset]seen
	told  map[kafkaproto.PartitionID]map[kafkaproto.Offset]string
	high  map[kafkaproto.PartitionID]kafkaproto.Offset
	epoch map[kafkaproto.PartitionID]kafkaproto.LeaderEpoch // the highest that was led in
	log   map[kafkaproto.PartitionID]map[uint64]entry       // committed on any broker, by index

	end      map[kafkaproto.PartitionID]kafkaproto.Offset // the highest end offset that a response has implied
	rejected map[string]error                             // values whose only Produce request got an error that implies no append

	images map[int64]uint64 // digests of the metadata, by version
	looks  int
}

type leaderKey struct {
	id    kafkaproto.PartitionID
	epoch kafkaproto.LeaderEpoch
}

type seen struct {
	value string
	epoch kafkaproto.LeaderEpoch
	crc   uint32 // of the batch

	key      string
	kind     recordKind
	producer kafkaproto.ProducerID
}

func (c *checker) init(w *World) {
	c.w = w
	c.leaders = map[leaderKey]kafkaproto.NodeID{}
	c.truth = map[kafkaproto.PartitionID]map[kafkaproto.Offset]seen{}
	c.told = map[kafkaproto.PartitionID]map[kafkaproto.Offset]string{}
	c.high = map[kafkaproto.PartitionID]kafkaproto.Offset{}
	c.epoch = map[kafkaproto.PartitionID]kafkaproto.LeaderEpoch{}
	c.log = map[kafkaproto.PartitionID]map[uint64]entry{}
	c.end, c.rejected = map[kafkaproto.PartitionID]kafkaproto.Offset{}, map[string]error{}
	c.images = map[int64]uint64{}
}

func (c *checker) led(node kafkaproto.NodeID, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) {
	k := leaderKey{id, epoch}
	if other, ok := c.leaders[k]; ok {
		if other != node {
			c.w.fail("one-leader", "%d and %d lead %s in epoch %d", other, node, id, epoch)
		}
		return
	}
	c.leaders[k], c.epoch[id] = node, max(c.epoch[id], epoch)
	c.w.Stats.Failovers++
	c.w.note("%d leads %s in epoch %d", node, id, epoch)
}

func (c *checker) acked(p *Part, at kafkaproto.Offset, value string) {
	m := c.told[p.id]
	if m == nil {
		m = map[kafkaproto.Offset]string{}
		c.told[p.id] = m
	}
	if old, ok := m[at]; ok && old != value {
		c.w.fail("acknowledged", "offset %d of %s is told to be %q and %q", at, p.tp, old, value)
	}
	m[at], c.end[p.id] = value, max(c.end[p.id], at+1)
	c.onEligible(p, at, value)
	if s, ok := c.truth[p.id][at]; ok && s.value != value {
		c.w.fail("acknowledged", "offset %d of %s is told to be %q and is %q", at, p.tp, value, s.value)
	}
}

// look compares what every broker shows with what was seen before.
func (c *checker) look() {
	c.looks++
	for _, b := range c.w.brokers {
		if !b.up {
			continue
		}
		for _, p := range c.w.all() {
			ep := b.engine.ByID(p.id)
			if b.holds[p.id] != ep {
				b.holds[p.id] = ep
				b.forgetLook(p.id)
			}
			if ep == nil || ep.Offline() != nil {
				continue
			}
			c.quiescence(b, p, ep)
			hw, was := ep.HighWatermark(), b.shown[p.id]
			if hw < was {
				c.w.fail("watermark", "%s on %d goes back from %d to %d", p.tp, b.node, was, hw)
			}
			if hw > was || ep.LogEnd() > hw {
				// After a restart the log start can be above the high watermark, which is stored lazily.
				b.shown[p.id] = min(hw, c.read(b, p, max(was, ep.Log().LocalStart())))
			}
			if hw > was || c.looks%8 == 0 { // those without bytes move no high watermark
				c.entries(b, p, ep.Log())
			}
		}
	}
	if c.w.bucket != nil {
		c.w.bucket.look()
	}
}

// forgetLook has all of a partition looked at again: another replica of it is here now, or none.
func (b *Broker) forgetLook(id kafkaproto.PartitionID) {
	delete(b.shown, id)
	delete(b.matched, id)
}

// read holds what a client is given, from an offset on until there is no more, against the truth.
func (c *checker) read(b *Broker, p *Part, off kafkaproto.Offset) kafkaproto.Offset {
	if c.truth[p.id] == nil {
		c.truth[p.id] = map[kafkaproto.Offset]seen{}
	}
	next := kafkaproto.Offset(-1)
	for {
		r, err := b.engine.ByID(p.id).Read(off, 1<<20, engine.ReadUncommitted, true)
		var buf []byte
		if err == nil {
			buf, err = bytesOf(r.Range)
		}
		switch {
		case err != nil && (b.crashed != nil || off < b.engine.ByID(p.id).Log().LocalStart()): // or not downloaded yet
			return off
		case err != nil && vfs.IsUnreadable(b.engine.ByID(p.id).Log().Offline()):
			return off
		case err == nil && len(buf) == 0 && off >= r.HighWatermark:
			c.high[p.id] = max(c.high[p.id], off)
			return off
		case err == nil && r.Range.Next > r.HighWatermark:
			c.w.fail("committed", "%s on %d gives offsets up to %d, above its high watermark %d", p.tp, b.node, r.Range.Next, r.HighWatermark)
		case err == nil && r.Range.Next <= off:
			err = fmt.Errorf("it does not go on to %d", r.HighWatermark)
		case err == nil:
			_, err = batch.Scan(buf, func(_ int, bb batch.Batch) (bool, error) {
				next, err = c.holds(p, bb, next)
				return true, err
			})
		}
		if err != nil {
			c.w.fail("committed", "%s on %d at offset %d: %v", p.tp, b.node, off, err)
		}
		off = r.Range.Next
	}
}

// holds compares a committed batch with what was seen and told of its offsets; next is its first one, -1: not known.
func (c *checker) holds(p *Part, bb batch.Batch, next kafkaproto.Offset) (kafkaproto.Offset, error) {
	if err := bb.VerifyCRC(); err != nil {
		return next, err
	}
	c.w.names.committed(p.id, bb.LeaderEpoch())
	truth := c.truth[p.id]
	return bb.NextOffset(), bb.Each(1<<20, func(rec *batch.Record) (bool, error) {
		got := seen{string(rec.Value), bb.LeaderEpoch(), bb.CRC(), string(rec.Key), kindOf(bb), bb.ProducerID()}
		if p.compacted {
			got.crc = 0 // the cleaner rewrites batches
		}
		if next >= 0 && rec.Offset != next && (!p.compacted || rec.Offset < next) {
			return false, fmt.Errorf("offset %d follows %d", rec.Offset, next-1)
		}
		next = rec.Offset + 1
		if old, ok := truth[rec.Offset]; ok && old != got {
			return false, fmt.Errorf("offset %d is %v, and was %v", rec.Offset, got, old)
		}
		truth[rec.Offset] = got
		if told, ok := c.told[p.id][rec.Offset]; ok && told != got.value {
			return false, fmt.Errorf("offset %d is %q, its producer was told %q", rec.Offset, got.value, told)
		}
		return true, nil
	})
}

// accepted is asked when an append was taken that all replicas in sync are to have: there must be a majority
// of them, and as many as min.insync.replicas says, capped at the number of voters.
func (c *checker) accepted(b *Broker, ep *engine.Partition, p *Part) {
	lead := ep.Leadership()
	voters, _ := b.engine.Voters(p.id)
	if ep.Alone() || !lead.Leading {
		return
	}
	if need := min(b.minInSync(p), len(voters)); len(lead.InSync) < need {
		c.w.fail("in-sync", "%s on %d takes a write with %v in sync, of %v, min.insync.replicas is %d", p.tp, b.node, lead.InSync,
			voters, b.minInSync(p))
	}
}

// spread is asked when such a write is acknowledged: so many replicas must have it on disk. A leader that
// was deposed, and perhaps does not know it, does not know the replicas either.
func (c *checker) spread(b *Broker, p *Part, at kafkaproto.Offset, value string, minInSync int) {
	ep := b.engine.ByID(p.id)
	if ep == nil || !ep.Leadership().Leading || ep.LeaderEpoch() < c.epoch[p.id] {
		return
	}
	voters, _ := b.engine.Voters(p.id)
	var have []kafkaproto.NodeID
	for _, n := range voters {
		if c.w.broker(n).keeps(p, at, value) {
			have = append(have, n)
		}
	}
	if need := min(minInSync, len(voters)); len(have) < need {
		c.w.fail("in-sync", "%s on %d acknowledges %q at offset %d, which %v have on disk, of %v; min.insync.replicas is %d", p.tp, b.node,
			value, at, have, voters, minInSync)
	}
}

// keeps tells whether a broker's disk has a record; of one that is down, or cannot use its disk, that is assumed.
func (b *Broker) keeps(p *Part, at kafkaproto.Offset, value string) bool {
	if !b.up || b.crashed != nil {
		return true
	}
	ep := b.engine.ByID(p.id)
	if ep == nil || ep.Offline() != nil || at < ep.LogStart() {
		return true
	}
	if ep.Log().SyncedOffset() <= at {
		return false
	}
	got, err := content(ep.Log(), at, at+1)
	return err != nil || bytes.Contains(got, []byte(value)) || b.w.check.removable(p)[at]
}

// bytes is asked when all is healed: the replicas hold the same bytes.
func (c *checker) bytes() {
	for _, p := range c.w.all() {
		nodes, _ := c.w.on(p)
		if p.compacted { // each replica compacts on its own schedule
			for _, n := range nodes {
				c.compacted(c.w.broker(n), p)
			}
			continue
		}
		var from kafkaproto.Offset
		for _, n := range nodes {
			from = max(from, c.w.broker(n).engine.ByID(p.id).Log().LocalStart())
		}
		var first []byte
		for i, n := range nodes {
			ep := c.w.broker(n).engine.ByID(p.id)
			got, err := content(ep.Log(), from, ep.HighWatermark())
			if err != nil {
				c.w.fail("committed", "%s on %d: %v", p.tp, n, err)
			}
			if i == 0 {
				first = got
			} else if !slices.Equal(first, got) {
				c.w.fail("committed", "%s: %d and %d bytes from offset %d on differ between %d and %d", p.tp, len(first), len(got),
					from, nodes[0], n)
			}
		}
	}
}

// content reads the batches from one offset to another.
func content(l *store.Log, from, to kafkaproto.Offset) ([]byte, error) {
	var all []byte
	for off := from; off < to; {
		r, err := l.Read(off, 1<<20, to, true)
		if err != nil {
			return nil, err
		}
		got, err := bytesOf(r)
		if err != nil || r.Next <= off {
			return nil, fmt.Errorf("read at %d, next %d: %w", off, r.Next, err)
		}
		all = append(all, got...)
		off = r.Next
	}
	return all, nil
}

// bytesOf reads a range, and gives it back.
func bytesOf(r store.Range) ([]byte, error) {
	if r.Len == 0 {
		return nil, nil
	}
	defer r.Release()
	buf := make([]byte, r.Len)
	_, err := r.ReadAt(buf, 0)
	return buf, err
}

// final is asked when all is healed: everything acknowledged was seen, once and in order.
func (c *checker) final() {
	for _, p := range c.w.parts {
		if p.client.pid == 0 {
			continue
		}
		truth := c.truth[p.id]
		for off, v := range c.told[p.id] {
			if s, ok := truth[off]; !ok || s.value != v {
				c.w.fail("acknowledged", "offset %d of %s was acknowledged as %q and is %q", off, p.tp, v, s.value)
			}
		}
		last := -1
		for off := kafkaproto.Offset(0); off < c.high[p.id]; off++ {
			s, ok := truth[off]
			if err := c.rejected[s.value]; err != nil {
				c.w.fail("rejected", "%s has %q at offset %d, but its producer received %v", p.tp, s.value, off, err)
			}
			if !ok || s.kind != plainRecord || s.value == tombstone || strings.HasPrefix(s.value, ofStranger) {
				continue // nobody looked before it was deleted, or it has no order
			}
			n, err := strconv.Atoi(s.value[strings.IndexByte(s.value, ':')+1:])
			if err != nil || n <= last {
				c.w.fail("acknowledged", "%s: sequence %d at offset %d, after %d", p.tp, n, off, last)
			}
			last = n
		}
	}
}
