package combination

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// printed is a line of sluice consume -J.
type printed struct {
	Topic       string
	Partition   int32
	Offset      int64
	TimestampMs int64 `json:"timestamp_ms"`
	Key, Value  string
	Headers     []struct{ Key, Value string }
}

func (p printed) headers() map[string]string {
	all := map[string]string{}
	for _, h := range p.Headers {
		all[h.Key] = h.Value
	}
	return all
}

func (w *world) parse(r site.Result) (records []printed) {
	w.T.Helper()
	w.Must(r.Err())
	for line := range strings.Lines(r.Stdout) {
		var p printed
		w.Must(json.Unmarshal([]byte(line), &p))
		records = append(records, p)
	}
	return records
}

type offsetLister func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// offsets lists an offset of each partition that producers write to.
func (w *world) offsets(s *site.Site, list offsetLister) map[partition]int64 {
	w.T.Helper()
	admin, found := kadm.NewClient(s.Connect()), map[partition]int64{}
	defer admin.Close()
	var names []string
	for _, t := range w.topics {
		names = append(names, t.name)
	}
	s.Eventually(func() error {
		listed, err := list(admin, w.T.Context(), names...)
		if err = errors.Join(err, listed.Error()); err != nil {
			return err
		}
		listed.Each(func(o kadm.ListedOffset) { found[partition{o.Topic, o.Partition}] = o.Offset })
		if len(found) != len(names)*partitionCount {
			return fmt.Errorf("some partitions have no offset: %v", found)
		}
		return nil
	})
	return found
}

// logStarts lists the log start offsets, and adds those of the queues to the histories of their groups.
func (w *world) logStarts() map[partition]int64 {
	w.T.Helper()
	starts, now := w.offsets(w.Site, (*kadm.Client).ListStartOffsets), time.Now()
	for _, g := range w.groups {
		for p := range int32(partitionCount) {
			at := queuecheck.Position{Partition: p, Offset: starts[partition{g.topic, p}]}
			w.locked(func() {
				w.seen[g.name].starts = append(w.seen[g.name].starts, queuecheck.LogStart{Position: at, Seen: now})
			})
		}
	}
	return starts
}

// audit reads every topic and view, and checks them against the ledger. No producer may run.
func (w *world) audit() (found []violation) {
	w.T.Helper()
	var ends map[partition]int64
	w.Eventually(func() error {
		ends = w.offsets(w.Site, (*kadm.Client).ListEndOffsets)
		if stable := w.offsets(w.Site, (*kadm.Client).ListCommittedOffsets); !maps.Equal(stable, ends) {
			return fmt.Errorf("a transaction hangs: the stable offsets are %v, and the ends %v", stable, ends)
		}
		return nil
	})
	var topics, views string
	for _, t := range w.topics {
		if topics += " " + t.name; t.view != nil {
			views += " " + t.viewName()
		}
	}
	var readers sync.WaitGroup
	var ofTopics, ofViews site.Result
	local, began := w.offsets(w.Site, (*kadm.Client).ListLocalLogStartOffsets), time.Now()
	readers.Go(func() { ofTopics = w.Try("consume -e -J --read-committed" + topics) })
	readers.Go(func() { ofViews = w.Try("consume -e -J --read-committed" + views) })
	readers.Wait()
	records := map[partition][]record{}
	for _, p := range append(w.parse(ofTopics), w.parse(ofViews)...) {
		at := partition{p.Topic, p.Partition}
		records[at] = append(records[at], record{p.headers()["id"], p.Key, p.Value, p.Offset})
		if p.Offset < local[at] {
			w.fromBucket++
		}
	}
	starts, ended := w.logStarts(), time.Now()
	for _, t := range w.topics {
		for n := range int32(partitionCount) {
			p := partition{t.name, n}
			r := reading{partition: p, records: records[p], start: starts[p], end: ends[p], began: began, ended: ended}
			if found = append(found, w.ledger.check(r)...); t.view != nil {
				r.view, r.records = true, records[partition{t.viewName(), n}]
				found = append(found, w.ledger.check(r)...)
			}
		}
	}
	w.log("audited %d records; read from the bucket so far: %d; removed: %v", w.lastID.Load(), w.fromBucket, w.ledger.removals())
	return found
}

// drainQueues runs the consumers until acked retention has emptied the queues, and checks what the groups received.
func (w *world) drainQueues() (found []violation) {
	w.T.Helper()
	consumers, ends := w.startConsumers(), w.offsets(w.Site, (*kadm.Client).ListEndOffsets)
	w.AwaitProgress(func() (finished int64, err error) {
		starts := w.logStarts()
		for _, g := range w.groups {
			w.locked(func() { finished += int64(len(w.seen[g.name].deliveries)) })
			for n := range int32(partitionCount) {
				if p := (partition{g.topic, n}); starts[p] < ends[p] {
					err = cmp.Or(err, fmt.Errorf("the queue %s does not drain: it starts at %d and ends at %d", p, starts[p], ends[p]))
				}
			}
		}
		return finished, err
	})
	consumers.stop()
	for _, p := range w.parse(w.Try("consume -e -J " + letterTopic)) {
		d, err := queuecheck.ParseDeadLetter(p.Value, p.headers())
		w.Must(err)
		w.seen[d.Group].letters = append(w.seen[d.Group].letters, letter{d, time.UnixMilli(p.TimestampMs)})
	}
	for _, g := range w.groups {
		seen := w.seen[g.name]
		w.log("group %s had %d deliveries and %d dead letters", g.name, len(seen.deliveries), len(seen.letters))
		found = append(found, w.ledger.checkQueue(g.rules(), *seen)...)
	}
	return found
}
