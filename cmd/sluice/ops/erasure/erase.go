package erasure

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// Topic is a topic and the client that reaches it.
type Topic struct {
	Client *ops.Client
	Name   string
	// Patience bounds the retries of each request.
	Patience time.Duration
}

// Policy returns whether the topic is compacted, and by a deadline. Unlike DescribeConfigs, it needs only Read.
func (t Topic) Policy(ctx context.Context) (*ask.FileResult, error) {
	ctx, cancel := context.WithTimeout(ctx, t.Patience)
	defer cancel()
	if _, err := t.Client.Topics(ctx, t.Name); err != nil {
		return nil, err
	}
	return ops.Get(ctx, t.Client, func(c *ops.Client) (*ask.FileResult, error) { return t.searchPage(ctx, c, &ask.FileQuery{}) })
}

// newest looks up the newest committed record of a key in each partition that has one. Nil partitions mean all.
func (t Topic) newest(ctx context.Context, key []byte, partitions []int32) (map[int32]ask.NewestRecord, error) {
	const page = 100
	newest := make(map[int32]ask.NewestRecord)
	for q := (ask.Query{Topic: t.Name, Value: key, Partitions: partitions, NoValues: true, Limit: page}); ; {
		found, err := records.FindRetrying(ctx, t.Client, q, t.Patience, nil)
		if err != nil {
			return nil, err
		}
		if err := found.Skipped(); err != nil {
			return nil, ops.Errorf(ops.Unavailable, "%w", err)
		}
		for _, p := range found.Partitions {
			if p.Undecided != nil {
				newest[p.Partition] = ask.NewestRecord{Undecided: true}
			}
		}
		for _, r := range found.Records {
			if _, seen := newest[r.ID.Partition]; !seen {
				newest[r.ID.Partition] = ask.NewestRecord{Timestamp: r.Timestamp, Tombstone: r.Tombstone()}
			}
		}
		left, err := ask.ParseCursor(found.Next)
		maps.DeleteFunc(left, func(partition int32, _ kafkaproto.Offset) bool { _, seen := newest[partition]; return seen })
		if q.Next = left.String(); len(left) == 0 {
			return newest, err
		}
	}
}

// isLive counts any record of an open transaction as a value, because the transaction may commit.
func isLive(r ask.NewestRecord) bool { return !r.Tombstone || r.Undecided }

// Live returns the partitions in which a key has a value that no tombstone follows.
func (t Topic) Live(ctx context.Context, key []byte) ([]int32, error) {
	newest, err := t.newest(ctx, key, nil)
	maps.DeleteFunc(newest, func(_ int32, r ask.NewestRecord) bool { return !isLive(r) })
	return slices.Sorted(maps.Keys(newest)), err
}

// trimmed returns the partitions whose files can have values before the log start. No lookup finds those, and compaction
// keeps them until they have a tombstone.
func (t Topic) trimmed(ctx context.Context) (partitions []int32) {
	ctx, cancel := context.WithTimeout(ctx, t.Patience)
	defer cancel()
	starts, _ := t.Client.Admin.ListStartOffsets(ctx, t.Name) // A lookup in an unavailable partition fails.
	for partition, start := range starts[t.Name] {
		if start.Offset > 0 {
			partitions = append(partitions, partition)
		}
	}
	return partitions
}

// Tombstone is a record that erases a key.
type Tombstone struct {
	// Key is an index of the named keys. The record has one of its forms.
	Key    int
	Record *kgo.Record
}

// Tombstones returns the records that erase the keys. It fails unless it could search every partition.
func (c *Check) Tombstones(ctx context.Context) (all []Tombstone, err error) {
	trimmed := c.trimmed(ctx)
	s, err := c.survey(ctx, len(trimmed) == 0)
	if err != nil {
		return nil, err
	}
	unled := slices.DeleteFunc(slices.Sorted(maps.Keys(c.ends)), s.isLed)
	if len(unled) > 0 && len(trimmed) == 0 && c.Keys.byValue() { // A lookup finds no other spelling, which may be only in the bucket.
		if s, err = c.survey(ctx, false); err != nil {
			return nil, err
		}
		unled = slices.DeleteFunc(slices.Sorted(maps.Keys(c.ends)), s.isLed)
	}
	c.ends = nil // A check must cover the tombstones.
	if c.Keys.byValue() {
		if err := s.checkSpellings(unled); err != nil {
			return nil, err
		}
	}

	for form, stored := range c.Keys.forms {
		newest := make(map[int32]ask.NewestRecord)
		if len(unled) > 0 {
			if newest, err = c.newest(ctx, stored, unled); err != nil {
				return nil, err
			}
		}
		for partition, leader := range s.leaders {
			if r, found := s.newest[replicaForm{broker: leader, partition: partition, form: form}]; found {
				newest[partition] = r
			}
		}
		if len(newest) > 0 {
			c.Keys.found[string(stored)] = true
		}

		for _, v := range s.sightings { // A value before the log start has no newest record.
			if v.Key != form || !v.NeedsTombstone || !slices.Contains(trimmed, v.Partition) {
				continue
			}
			if _, found := newest[v.Partition]; !found {
				newest[v.Partition] = ask.NewestRecord{}
			}
		}
		for _, partition := range slices.Sorted(maps.Keys(newest)) {
			if isLive(newest[partition]) {
				all = append(all, c.tombstone(form, partition))
			}
		}
	}
	if err := c.Keys.checkTypes(); err != nil {
		return nil, err
	}
	return all, nil
}

func (c *Check) tombstone(form int, partition int32) Tombstone {
	keys := c.Keys
	t := Tombstone{Key: keys.owners[form], Record: &kgo.Record{Topic: c.Name, Partition: partition, Key: keys.forms[form]}}
	if keys.mapper == nil {
		return t
	}

	text := keys.named[t.Key]
	if keys.isSpelling(t.Key, t.Record.Key) { // Without a prefix, such a key is its own text.
		text = t.Record.Key
	}
	if header := keys.mapper.Header(text, t.Record.Key); header != nil {
		t.Record.Headers = []kgo.RecordHeader{{Key: schemas.Key.Header(), Value: header}}
	}
	return t
}
