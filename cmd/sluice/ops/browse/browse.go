package browse

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	maxPageBytes = 8 << 20
	parallelism  = 4
)

// Matcher reports whether a record matches, or why that is unknown. It must not keep the record.
type Matcher func(*batch.Record) (bool, error)

// Query selects a page.
type Query struct {
	Topic      string
	Partitions []int32 // empty means all
	// From is the low end of the range, whose high end is the end of the log. After overrides it.
	From  offsets.Position
	After Cursor
	// Resume is Page.Next of the previous page.
	Resume      Cursor
	NewestFirst bool
	// Matcher, if set, returns the search for one partition. Partitions are searched in parallel.
	Matcher func(partition int32) Matcher
	// Uncommitted includes open and aborted transactions, and transaction markers.
	Uncommitted bool
	Limit       int
	// ScanFor limits the search for matches. Every partition is read at least once.
	ScanFor time.Duration
}

// Record is a record or a transaction marker. Its Location is not set.
type Record struct {
	ask.Record
	Marker string // COMMIT or ABORT
}

func (r *Record) size() int { return r.Bytes() + 48*len(r.Headers) }

// Page is the result of Read.
type Page struct {
	Records []Record
	Scanned int64
	// Undecided counts the records that are left out because the matcher has failed.
	Undecided records.Undecided
	// Next continues the query, and Remaining counts the offsets that it has left.
	Next      Cursor
	Remaining int64
	// Ends are the end offsets. As Query.After they select the records that arrive later.
	Ends Cursor
	// Unfinished means that ScanFor has ended the search in a partition.
	Unfinished bool
	// Offline lists the partitions that were left out because they have no leader.
	Offline []int32
}

// Read returns one page. Records of different partitions are ordered by timestamp.
func Read(ctx context.Context, c *ops.Client, q Query) (*Page, error) {
	return ops.Get(ctx, c, func(c *ops.Client) (*Page, error) {
		page := &Page{Next: Cursor{}, Ends: Cursor{}}
		scans, err := q.plan(ctx, c, page)
		if err == nil {
			err = q.run(ctx, scans, page)
		}
		return page, err
	})
}

func (q *Query) plan(ctx context.Context, c *ops.Client, page *Page) (scans []*scan, err error) {
	details, err := c.Topics(ctx, q.Topic)
	if err != nil {
		return nil, err
	}
	topic := details[0]
	online := q.online(topic, page)
	if len(online) == 0 {
		return nil, ops.Codef(ops.Unavailable, kerr.LeaderNotAvailable, "no selected partition of %s has a leader", q.Topic)
	}
	spans, err := offsets.Resolve(ctx, c, offsets.Query{
		Topics: []string{q.Topic}, Partitions: online, Range: offsets.Range{From: q.From}, Committed: !q.Uncommitted,
	})
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(q.ScanFor)
	for _, n := range online {
		span := spans[ops.Partition{Topic: q.Topic, Number: n}]
		page.Ends[n] = span.End
		s := &scan{query: q, low: max(span.From, q.After[n]), high: span.End, deadline: deadline, fetcher: fetcher{
			leader: c.Broker(int(topic.Partitions[n].Leader)), topic: q.Topic, topicID: topic.ID, partition: n, uncommitted: q.Uncommitted,
		}}
		if at, ok := q.Resume[n]; ok {
			s.advance(min(max(at, s.low), s.high))
		} else if q.Resume != nil {
			continue
		}
		scans = append(scans, s)
	}
	return scans, nil
}

// online returns the selected partitions that have a leader. The others keep their positions.
func (q *Query) online(topic kadm.TopicDetail, page *Page) (online []int32) {
	selected := q.Partitions
	if len(selected) == 0 {
		selected = topic.Partitions.Numbers()
	}
	for _, n := range selected {
		if topic.Partitions[n].Leader >= 0 {
			online = append(online, n)
			continue
		}
		page.Offline = append(page.Offline, n)
		page.Ends[n] = q.After[n] // A partition that After lacks is new.
		if q.After == nil {
			page.Ends[n] = UnknownEnd
		}
		if at, ok := q.Resume[n]; ok {
			page.Next[n] = at
		}
	}
	return online
}

func (q *Query) run(ctx context.Context, scans []*scan, page *Page) (failure error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	byPartition := map[int32]*scan{}
	task.Parallel(ctx, parallelism, func(first int) {
		for i := first; i < len(scans); i += parallelism {
			found, err := scans[i].run(ctx)
			mu.Lock()
			if failure = cmp.Or(failure, err); err != nil {
				cancel()
			}
			byPartition[scans[i].partition] = scans[i]
			merged := q.merge(page.Records, found)
			n := fitting(merged, q.Limit)
			for _, r := range merged[n:] {
				byPartition[r.ID.Partition].putBack(&r)
			}
			page.Records = slices.Delete(merged, n, len(merged))
			mu.Unlock()
		}
	})
	for _, s := range scans {
		page.Scanned += s.scanned
		page.Undecided.Add(s.undecided)
		page.Unfinished = page.Unfinished || s.unfinished
		if s.low < s.high {
			page.Next[s.partition] = s.position()
			page.Remaining += s.high - s.low
		}
	}
	return failure
}

// merge keeps the order within each list, even if its timestamps are not sorted.
func (q *Query) merge(a, b []Record) []Record {
	merged := make([]Record, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		older := cmp.Or(cmp.Compare(a[0].Timestamp, b[0].Timestamp), cmp.Compare(a[0].ID.Partition, b[0].ID.Partition)) < 0
		if older == q.NewestFirst {
			a, b = b, a
		}
		merged, a = append(merged, a[0]), a[1:]
	}
	return append(append(merged, a...), b...)
}

// fitting returns how many of the first records fit into a page.
func fitting(records []Record, limit int) int {
	bytes := 0
	for i := range records {
		if bytes += records[i].size(); i == limit || i > 0 && bytes > maxPageBytes {
			return i
		}
	}
	return len(records)
}
