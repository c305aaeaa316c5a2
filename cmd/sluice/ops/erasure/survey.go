package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/keyforms"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// pageMillis bounds one request, which reads at least one whole segment.
const pageMillis = 300_000

// noBroker stands for the bucket, and for a partition as a whole.
const noBroker = -1

var errNoSearch = errors.New("the broker cannot search its files")

// sighting is a finding of a broker, or of noBroker. Its Key is an index of the forms.
type sighting struct {
	ask.Finding
	broker int32
}

func unsearched(partition, broker int32, place, note string) sighting {
	return sighting{ask.Finding{Partition: partition, Key: -1, Place: place, WithinMs: -1, Note: note}, broker}
}

type replicaForm struct {
	broker, partition int32
	form              int
}

// survey is the result of one search of the files.
type survey struct {
	layout    *layout
	sightings []sighting
	newest    map[replicaForm]ask.NewestRecord
	// leaders has the partitions whose leader has reported the newest record of every form. The others need lookups.
	leaders map[int32]int32
	stopped []int32
}

func (s *survey) isLed(partition int32) bool {
	_, led := s.leaders[partition]
	return led
}

// survey searches until the files show no further form of the keys. With leadersOnly it omits followers and the bucket.
func (c *Check) survey(ctx context.Context, leadersOnly bool) (*survey, error) {
	_, _ = c.Keys.expand() // The files can still resolve a doubt, by showing plain keys.
	for {
		schemas := len(c.Keys.jsonSchemas())
		s, err := c.surveyOnce(ctx, leadersOnly)
		if err != nil {
			return nil, err
		}
		added, err := c.Keys.expand()
		if errors.Is(err, keyforms.ErrNoMatch) { // Not earlier, because a version with a list would add a doubt.
			c.Keys.mapper.AddRecordVersions(ctx)
			var more bool
			more, err = c.Keys.expand()
			added = added || more
		}
		added = added || len(c.Keys.jsonSchemas()) > schemas
		if err != nil || !added {
			return s, err
		}
		c.ends = nil // No partition is clear of the new forms.
	}
}

func (c *Check) surveyOnce(ctx context.Context, leadersOnly bool) (*survey, error) {
	layout, err := c.prepare(ctx)
	if err != nil {
		return nil, err
	}
	s := &survey{sightings: layout.unsearchable(c.ends), newest: make(map[replicaForm]ask.NewestRecord), leaders: make(map[int32]int32)}
	s.layout = layout
	ends := make(map[int32]kafkaproto.Offset)
	for partition, end := range c.ends {
		ends[partition] = max(end, 0)
	}

	results := make([]ask.FileResult, len(layout.up))
	var running sync.WaitGroup
	for i, broker := range layout.up { // A broker can have files of a partition that has moved away.
		q := ask.FileQuery{Keys: c.Keys.forms, Ends: maps.Clone(ends)}
		if leadersOnly {
			maps.DeleteFunc(q.Ends, func(partition int32, _ kafkaproto.Offset) bool {
				return layout.topic.Partitions[partition].Leader != broker
			})
		}
		if len(q.Ends) > 0 {
			running.Go(func() { results[i] = c.search(ctx, c.Client.Broker(int(broker)), broker, q) })
		}
	}
	running.Wait()

	var bucketSearcher kmsg.Requestor = c.Client
	for i, broker := range layout.up {
		c.merge(ctx, s, broker, &results[i])
		if results[i].SetAside {
			bucketSearcher = c.Client.Broker(int(broker))
		}
	}
	if !leadersOnly { // The bucket is last, because a replica that has a value can still upload it.
		result := c.search(ctx, bucketSearcher, noBroker, ask.FileQuery{Keys: c.Keys.forms, Ends: ends, Bucket: true})
		c.merge(ctx, s, noBroker, &result)
	}

	if c.Keys.byValue() {
		c.Keys.mapper.FindsSpellings = true
	}
	return s, ctx.Err()
}

// merge adds a broker's result to a survey, and to what is known of the keys.
func (c *Check) merge(ctx context.Context, s *survey, broker int32, result *ask.FileResult) {
	incomplete := make(map[int32]bool)
	for _, f := range result.Findings {
		if c.Keys.learnSpelling(f) { // The survey is repeated with that form, unless it has it.
			continue
		}
		if f.Key >= 0 {
			c.Keys.found[string(c.Keys.forms[f.Key])] = true
		} else if f.WithinMs < 0 && !f.NeedsAction {
			incomplete[f.Partition] = true
		}
		s.sightings = append(s.sightings, sighting{f, broker})
	}
	for _, r := range result.Newest {
		c.Keys.found[string(c.Keys.forms[r.Key])] = true
		at := replicaForm{broker: broker, partition: r.Partition, form: r.Key}
		if other, known := s.newest[at]; !known || r.Offset > other.Offset {
			s.newest[at] = r
		}
	}
	for _, partition := range result.Leads {
		if !incomplete[partition] {
			s.leaders[partition] = broker
		}
	}

	c.keepsDeleted = cmp.Or(result.KeepsDeleted, c.keepsDeleted)
	c.keepsUnknown = cmp.Or(result.KeepsUnknown, c.keepsUnknown)
	s.stopped = append(s.stopped, result.Stopped...)
	if c.Keys.mapper != nil {
		c.Keys.mapper.Observe(ctx, result.KeySchemas, result.PlainKeys)
	}
}

// search joins all pages of a broker's disk, or with noBroker of the bucket. A failure is a finding for each partition.
func (c *Check) search(ctx context.Context, to kmsg.Requestor, broker int32, q ask.FileQuery) ask.FileResult {
	all := ask.FileResult{Broker: noBroker}
	for keys, first := q.Keys, 0; ; {
		q.Keys = keys[first:min(first+ask.MaxFileKeys, len(keys))]
		c.Keys.compareByValue(&q)
		page, err := c.searchPage(ctx, to, &q)
		misdirected := err == nil && broker != noBroker && int32(page.Broker) != broker
		if misdirected {
			err = fmt.Errorf("its address leads to broker %d; check advertised.listeners", page.Broker)
		}
		if err != nil {
			f := ask.Finding{Key: -1, Place: "broker", WithinMs: -1, Note: err.Error(), NeedsAction: misdirected}
			if broker == noBroker {
				f.Place = "bucket"
			}
			for f.Partition = range q.Ends {
				all.Findings = append(all.Findings, f)
			}
			all.Leads = nil
			return all
		}

		appendPage(&all, page, first)
		if q.Next = page.Next; q.Next == "" {
			first += ask.MaxFileKeys
		}
		if q.Next == "" && first >= len(keys) {
			return all
		}
	}
}

// appendPage adds a page whose keys begin at an index of the forms.
func appendPage(all, page *ask.FileResult, first int) {
	for _, f := range page.Findings {
		if f.Key >= 0 {
			f.Key += first
		}
		all.Findings = append(all.Findings, f)
	}
	for _, r := range page.Newest {
		r.Key += first
		all.Newest = append(all.Newest, r)
	}
	all.Broker = page.Broker
	all.SetAside = page.SetAside
	all.KeepsDeleted = cmp.Or(page.KeepsDeleted, all.KeepsDeleted)
	all.KeepsUnknown = cmp.Or(page.KeepsUnknown, all.KeepsUnknown)
	all.Leads = append(all.Leads, page.Leads...)
	all.Stopped = append(all.Stopped, page.Stopped...)
	all.KeySchemas = append(all.KeySchemas, page.KeySchemas...)
	all.PlainKeys = all.PlainKeys || page.PlainKeys
}

func (t Topic) searchPage(ctx context.Context, to kmsg.Requestor, q *ask.FileQuery) (*ask.FileResult, error) {
	// With At, an earlier release reads one record instead of scanning the topic.
	reply, err := to.Request(ctx, &ask.Request{TimeoutMillis: pageMillis, Query: ask.Query{Topic: t.Name, At: &ask.At{}, NoValues: true, Files: q}})
	if err != nil {
		return nil, err
	}
	switch resp := reply.(*ask.Response); {
	case resp.ErrorCode != 0:
		return nil, ops.Explain("topic "+t.Name, kerr.ErrorForCode(resp.ErrorCode), *cmp.Or(resp.ErrorMessage, new("")))
	case resp.Answer == nil || resp.Answer.Files == nil:
		return nil, errNoSearch
	default:
		return resp.Answer.Files, nil
	}
}
