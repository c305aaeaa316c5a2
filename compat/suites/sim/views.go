package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The view's matches are sparse, so that the log start often passes a consumer without passing a match.
const (
	viewTopic  = "view"
	viewFilter = "value LIKE '%10' OR value LIKE '%60' OR value LIKE '%/%2'"
)

// matchesView is viewFilter, implemented without package selector.
func matchesView(value string) bool {
	return strings.HasSuffix(value, "10") || strings.HasSuffix(value, "60") ||
		strings.Contains(value, "/") && strings.HasSuffix(value, "2")
}

func newViewTopic(source *Part) meta.NewTopic {
	return meta.NewTopic{Name: viewTopic, Partitions: -1, Replication: -1, Config: []meta.ConfigValue{
		{Name: config.ViewSource, Value: &source.tp.Topic}, {Name: config.ViewFilter, Value: new(viewFilter)},
	}}
}

// viewConsumer follows the view across leaders. Its fetches are checked after healing, when the outcome of every
// transaction is known.
type viewConsumer struct {
	w             *World
	source        *Part
	readCommitted bool
	position      kafkaproto.Offset
	fetches       []viewFetch
}

// viewFetch is one fetch and its result.
type viewFetch struct {
	node       kafkaproto.NodeID
	offset     kafkaproto.Offset
	logStart   kafkaproto.Offset // of the source
	covered    kafkaproto.Offset // the response claims to hold every match below this offset
	got        []kafkaproto.Offset
	outOfRange bool
}

// step fetches once from a ready leader of the source.
func (c *viewConsumer) step() {
	b := c.source.client.leader()
	if b == nil {
		return
	}
	ep := b.engine.ByID(c.source.id)
	f := viewFetch{node: b.node, offset: c.position, logStart: ep.LogStart()}
	o := fetchOptions{offset: c.position, epoch: kafkaproto.NoEpoch, readCommitted: c.readCommitted}
	b.fetch(viewTopic, o, func(got *fetched, err error) {
		if err == nil {
			_, err = batch.Scan(got.RecordBatches, func(_ int, one batch.Batch) (bool, error) {
				f.got, c.position = append(f.got, one.BaseOffset()), one.NextOffset() // each batch has one record
				return true, one.VerifyCRC()
			})
		}
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange):
			f.outOfRange = true
			c.reset(b)
		case len(f.got) == 0 && ep.Log().LocalStart() > max(f.offset, f.logStart): // not downloaded yet
			return
		case err != nil && (!ep.Leadership().Ready || ep.Offline() != nil || b.full || b.api.Topics()[viewTopic] == nil):
			return
		case err != nil:
			c.w.fail("view", "fetch at offset %d from %d: %v", f.offset, b.node, err)
		case len(f.got) > 0:
			f.covered = c.position
		case c.readCommitted:
			f.covered = kafkaproto.Offset(got.LastStableOffset)
		default:
			f.covered = kafkaproto.Offset(got.HighWatermark)
		}
		_, _ = fmt.Fprint(c.w.digest, f)
		c.fetches = append(c.fetches, f)
	})
}

func (c *viewConsumer) reset(b *Broker) {
	b.listOffset(viewTopic, earliest, func(start kafkaproto.Offset, err error) {
		if err == nil {
			c.position = max(c.position, start)
		}
	})
}

// check verifies that no fetch skipped a retained match, and that the consumer was reset only if it had missed one.
func (c *viewConsumer) check() {
	w := c.w
	c.step()
	visible := slices.DeleteFunc(w.check.visible(c.source, c.readCommitted), func(off kafkaproto.Offset) bool {
		return !matchesView(w.check.truth[c.source.id][off].value)
	})
	for _, f := range c.fetches {
		if f.outOfRange && len(between(visible, f.offset, f.logStart)) == 0 {
			w.fail("view", "a consumer (read_committed: %t) that missed no match was reset: %+v; matches: %v", c.readCommitted, f, visible)
		}
		if want := between(visible, max(f.offset, f.logStart), f.covered); !slices.Equal(f.got, want) {
			w.fail("view", "fetch (read_committed: %t) %+v, want offsets %v", c.readCommitted, f, want)
		}
		w.Stats.Matches += len(f.got)
	}
}

// between returns the sorted offsets that lie in [from, to).
func between(offsets []kafkaproto.Offset, from, to kafkaproto.Offset) []kafkaproto.Offset {
	i, _ := slices.BinarySearch(offsets, from)
	j, _ := slices.BinarySearch(offsets, to)
	return offsets[i:max(i, j)]
}
