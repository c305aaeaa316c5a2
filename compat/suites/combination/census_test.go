//go:build synctests

package combination

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// audit checks a census against the ledger. No transaction may be open.
func (w *lossWorld) audit() {
	w.T.Helper()
	var all []census
	w.Eventually(func() (err error) { all, err = w.takeCensus(leaderOf); return err })
	w.report(w.jobs.check(all[0])...)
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
	admin := kadm.NewClient(s.Connect())
	defer admin.Close()
	return w.listWith(admin, list)
}

func (w *lossWorld) listWith(admin *kadm.Client, list offsetLister) (map[partition]int64, error) {
	found := map[partition]int64{}
	listed, err := list(admin, w.T.Context(), w.names()...)
	listed.Each(func(o kadm.ListedOffset) { found[partition{o.Topic, o.Partition}] = o.Offset })
	return found, errors.Join(err, listed.Error())
}

func leaderOf(p kadm.PartitionDetail) []int32 { return []int32{p.Leader} }

// takeCensus reads each partition from some brokers. The nth census has what the nth of them returned, or else the last.
func (w *lossWorld) takeCensus(readFrom func(kadm.PartitionDetail) []int32) ([]census, error) {
	client := w.connector()()
	defer client.Close()
	admin, replicas := kadm.NewClient(client), 1
	topics, topicsErr := admin.ListTopics(w.T.Context(), w.names()...)
	starts, startsErr := w.listWith(admin, (*kadm.Client).ListStartOffsets)
	ends, endsErr := w.listWith(admin, (*kadm.Client).ListEndOffsets)
	// A record below this end that is still readable afterwards was uploaded, and not skipped as deleted.
	uploadedEnds, err := w.listWith(admin, (*kadm.Client).ListLatestRemoteOffsets)
	if err = errors.Join(topicsErr, topics.Error(), startsErr, endsErr, err); err != nil {
		return nil, err
	}
	for p := range uploadedEnds {
		uploadedEnds[p]++
	}
	topics.EachPartition(func(p kadm.PartitionDetail) { replicas = max(replicas, len(readFrom(p))) })
	all := make([]census, replicas)
	for n := range all {
		all[n] = census{
			copies: map[string][]place{}, letters: map[string][]place{}, notPending: map[string][]place{},
			uploadedEnds: uploadedEnds,
		}
	}
	for i, name := range w.names() {
		for _, p := range topics[name].Partitions {
			at, brokers := partition{name, p.Partition}, readFrom(p)
			log := fetched{end: ends[at]}
			for n, c := range all {
				if n < len(brokers) {
					if log, err = w.read(client.Broker(int(brokers[n])), topics[name].ID, at, starts[at], log.end); err != nil {
						return nil, fmt.Errorf("read %s from broker %d: %w", at, brokers[n], err)
					}
				}
				switch {
				case i >= len(w.subjects):
					log.locate(at, c.notPending)
				case w.subjects[i].compacted:
					all[n].readings = append(c.readings, reading{partition: at, records: log.keyed(), end: log.end})
				default:
					log.locate(at, c.copies)
				}
			}
		}
	}
	if err := w.findPending(all); err != nil {
		return nil, err
	}
	starts, err = w.listWith(admin, (*kadm.Client).ListStartOffsets)
	for n := range all {
		all[n].starts, all[n].ended = starts, time.Now()
	}
	return all, err
}

// findPending adds the pending dead letters. It takes their values from the logs, because JSON cannot hold every value.
func (w *lossWorld) findPending(all []census) error {
	values, hasLetters := map[place]string{}, map[string]bool{}
	for value, places := range all[0].notPending {
		for _, at := range places {
			values[at], hasLetters[at.topic] = value, true
		}
	}
	for _, q := range w.queues {
		if !hasLetters["dlq."+q.name] {
			continue
		}
		letters, err := w.pending(q)
		if err != nil {
			return err
		}
		for _, l := range letters {
			at := place{partition{"dlq." + q.name, l.Partition}, l.Offset, l.Offset}
			value, wasRead := values[at]
			if !wasRead {
				return fmt.Errorf("the dead letter at %s is pending, but was not read", at)
			}
			for _, c := range all {
				if slices.Contains(c.notPending[value], at) {
					c.letters[value] = append(c.letters[value], at)
				}
			}
		}
	}
	return nil
}

// fetched is the committed records and the markers of a replica.
type fetched struct {
	records []*kgo.Record
	end     int64
}

// read fetches a replica, which must have reached an end. It sends its own requests, because a consumer hides the markers
// and cannot tell when it has reached the end.
func (w *lossWorld) read(broker *kgo.Broker, id kadm.TopicID, p partition, offset, end int64) (log fetched, err error) {
	for waits := false; ; {
		got, err := fetchCommitted(w.T.Context(), broker, id, p, offset, waits)
		if err != nil {
			return log, err
		}
		if got.LogStartOffset > offset {
			offset = got.LogStartOffset
			continue
		}
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil || got.LastStableOffset < max(got.HighWatermark, end) {
			return log, errors.Join(err, fmt.Errorf("offset %d, stable offset %d, end %d", offset, got.LastStableOffset, max(got.HighWatermark, end)))
		}
		if log.end = got.HighWatermark; offset >= log.end {
			return log, nil
		}
		opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, IsolationLevel: kgo.ReadCommitted()}
		part, next := kgo.ProcessFetchPartition(opts, got, kgo.DefaultDecompressor(), nil)
		if part.Err != nil || next == offset && waits {
			return log, errors.Join(part.Err, fmt.Errorf("no progress at offset %d of %d", offset, log.end))
		}
		log.records, offset, waits = append(log.records, part.Records...), next, next == offset
	}
}

// fetchCommitted sends one Fetch. It can wait for a download from the bucket.
func fetchCommitted(ctx context.Context, broker *kgo.Broker, id kadm.TopicID, p partition, offset int64, waits bool) (
	*kmsg.FetchResponseTopicPartition, error,
) {
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset, from.PartitionMaxBytes = p.number, offset, 8<<20
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.Topics = 1, []kmsg.FetchRequestTopic{{Topic: p.topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	if waits {
		req.MinBytes, req.MaxWaitMillis = 1, 2000
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) == 0 {
		return nil, errors.Join(err, errors.New("no partition in the response"))
	}
	return &resp.Topics[0].Partitions[0], nil
}

// locate adds the place of each record.
func (f fetched) locate(p partition, into map[string][]place) {
	markers := map[int64]int64{} // the next one of each producer
	for _, r := range slices.Backward(f.records) {
		at := place{p, r.Offset, r.Offset}
		if r.Attrs.IsControl() {
			markers[r.ProducerID] = r.Offset
			continue
		}
		if r.Attrs.IsTransactional() {
			at.marker = max(r.Offset, markers[r.ProducerID])
		}
		into[string(r.Value)] = slices.Insert(into[string(r.Value)], 0, at)
	}
}

// keyed returns the records without the markers. The first header of a write is its id.
func (f fetched) keyed() (records []record) {
	for _, r := range f.records {
		if !r.Attrs.IsControl() {
			records = append(records, record{string(r.Headers[0].Value), string(r.Key), string(r.Value), r.Offset})
		}
	}
	return records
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
