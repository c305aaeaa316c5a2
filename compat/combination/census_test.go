//go:build synctests

package combination

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/internal/site"
)

// audit checks a census against the ledger. No transaction may be open.
func (w *lossWorld) audit() {
	w.T.Helper()
	var c census
	w.Eventually(func() (err error) { c, err = w.takeCensus(); return err })
	w.report(w.jobs.check(c)...)
}

// layout returns the current partitions and replicas of some topics, or of all.
func (w *lossWorld) layout(s *site.Site, topics ...string) (details kadm.TopicDetails) {
	w.T.Helper()
	w.Eventually(func() (err error) {
		admin := kadm.NewClient(s.Connect())
		defer admin.Close()
		details, err = admin.ListTopicsWithInternal(w.T.Context(), topics...)
		return errors.Join(err, details.Error())
	})
	return details
}

func (w *lossWorld) somePartitionOf(s *subject) partition {
	return partition{s.name, int32(w.rng.Float64() * float64(len(w.layout(w.Site, s.name)[s.name].Partitions)))}
}

// names returns the subjects and then the dead-letter topics, which is the direction in which a broker moves jobs.
func (w *lossWorld) names() (names []string) {
	for _, s := range w.subjects {
		names = append(names, s.name)
	}
	for _, q := range w.queues {
		names = append(names, "dlq."+q.name)
	}
	return names
}

func (w *lossWorld) list(s *site.Site, list offsetLister) (map[partition]int64, error) {
	admin, found := kadm.NewClient(s.Connect()), map[partition]int64{}
	defer admin.Close()
	listed, err := list(admin, w.T.Context(), w.names()...)
	listed.Each(func(o kadm.ListedOffset) { found[partition{o.Topic, o.Partition}] = o.Offset })
	return found, errors.Join(err, listed.Error())
}

func (w *lossWorld) takeCensus() (census, error) {
	c := census{copies: map[string][]place{}, letters: map[string][]place{}, notPending: map[string][]place{}}
	starts, err := w.list(w.Site, (*kadm.Client).ListStartOffsets)
	if err != nil {
		return c, err
	}
	// A record below this end that is still readable afterwards was uploaded, and not skipped as deleted.
	if c.uploadedEnds, err = w.list(w.Site, (*kadm.Client).ListLatestRemoteOffsets); err != nil {
		return c, err
	}
	for p := range c.uploadedEnds {
		c.uploadedEnds[p]++
	}
	client, topics := w.connector()(), w.layout(w.Site, w.names()...)
	defer client.Close()
	for i, name := range w.names() {
		into := c.copies
		if i >= len(w.subjects) {
			into = c.notPending
		}
		for _, p := range topics[name].Partitions {
			if err := w.read(client, topics[name].ID, p, starts[partition{name, p.Partition}], into); err != nil {
				return c, fmt.Errorf("read %s-%d: %w", name, p.Partition, err)
			}
		}
	}
	hasLetters := map[string]bool{}
	for _, at := range c.notPending {
		hasLetters[at[0].topic] = true
	}
	for _, q := range w.queues {
		if !hasLetters["dlq."+q.name] {
			continue
		}
		letters, err := w.pending(q)
		if err != nil {
			return c, err
		}
		for _, l := range letters {
			c.letters[l.Value] = append(c.letters[l.Value], place{partition{"dlq." + q.name, l.Partition}, l.Offset, l.Offset})
		}
	}
	c.starts, err = w.list(w.Site, (*kadm.Client).ListStartOffsets)
	c.ended = time.Now()
	return c, err
}

// read adds the places of a partition's committed records. It sends its own fetches, because a consumer hides the markers
// and cannot tell when it has reached the end.
func (w *lossWorld) read(client *kgo.Client, id kadm.TopicID, p kadm.PartitionDetail, offset int64, into map[string][]place) error {
	var records []*kgo.Record
	for {
		from := kmsg.NewFetchRequestTopicPartition()
		from.Partition, from.FetchOffset, from.PartitionMaxBytes = p.Partition, offset, 8<<20
		req := kmsg.NewPtrFetchRequest()
		req.IsolationLevel, req.Topics = 1, []kmsg.FetchRequestTopic{{Topic: p.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
		resp, err := req.RequestWith(w.T.Context(), client.Broker(int(p.Leader)))
		if err != nil || len(resp.Topics) == 0 {
			return errors.Join(err, errors.New("no partition in the response"))
		}
		got := &resp.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil || got.LastStableOffset < got.HighWatermark {
			return errors.Join(err, fmt.Errorf("offset %d, stable offset %d, end %d", offset, got.LastStableOffset, got.HighWatermark))
		}
		if offset >= got.HighWatermark {
			break
		}
		opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, IsolationLevel: kgo.ReadCommitted()}
		fetched, next := kgo.ProcessFetchPartition(opts, got, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || next == offset {
			return errors.Join(fetched.Err, fmt.Errorf("no progress at offset %d of %d", offset, got.HighWatermark))
		}
		records, offset = append(records, fetched.Records...), next
	}
	markers := map[int64]int64{} // the next one of each producer
	for _, r := range slices.Backward(records) {
		at := place{partition{p.Topic, p.Partition}, r.Offset, r.Offset}
		if r.Attrs.IsControl() {
			markers[r.ProducerID] = r.Offset
			continue
		}
		if r.Attrs.IsTransactional() {
			at.marker = max(r.Offset, markers[r.ProducerID])
		}
		into[string(r.Value)] = slices.Insert(into[string(r.Value)], 0, at)
	}
	return nil
}

// pendingLetter is a row of sluice redrive --list.
type pendingLetter struct {
	Partition int32
	Offset    int64
	Value     string
}

func (w *lossWorld) pending(q *subject) (letters []pendingLetter, err error) {
	r := w.Try("redrive dlq." + q.name + " --list -n 1000000 -o json")
	if r.Status != 0 {
		return nil, r.Err()
	}
	return letters, json.Unmarshal([]byte(r.Stdout), &letters)
}
