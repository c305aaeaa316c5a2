package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicsOf lists the topics of the places once each.
func topicsOf(places []Place) []string {
	var topics []string
	for _, p := range places {
		if !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	return topics
}

// storedIn notes which partitions of an OffsetCommit were answered without an error.
func storedIn(stored map[Place]bool) func(*kgo.Client, *kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse, error) {
	return func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err != nil || resp == nil {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				stored[Place{t.Topic, p.Partition}] = p.ErrorCode == 0
			}
		}
	}
}

// Finish reads every place from its first offset to its end, with a client of its own, and gives all that
// the clients saw. Everything has been stopped.
func (l *Load) Finish() (*History, error) {
	if slices.ContainsFunc(l.r.history.Commits, func(c Commit) bool { return c.Unanswered }) {
		var err error
		if l.r.history.stored, err = l.readStored(); err != nil {
			return nil, fmt.Errorf("read %s: %w", offsetsTopic, err)
		}
	}
	return l.finish()
}

func (l *Load) finish() (*History, error) {
	var err error
	if l.r.history.Final, err = l.readFinal(); err != nil {
		return nil, fmt.Errorf("read the logs: %w", err)
	}
	return &l.r.history, nil
}

// FinishOn is Finish with the logs of another cluster, such as a restored one.
func (l *Load) FinishOn(seeds []string) (*History, error) {
	l.o.Seeds = seeds
	l.r.history.stored = storedCommits{partial: true} // That cluster does not have the order of the commits.
	return l.finish()
}

// fromStart are the first offsets of all places.
func (l *Load) fromStart() map[string]map[int32]kgo.Offset {
	from := map[string]map[int32]kgo.Offset{}
	for _, p := range l.o.Places {
		if from[p.Topic] == nil {
			from[p.Topic] = map[int32]kgo.Offset{}
		}
		from[p.Topic][p.Partition] = kgo.NewOffset().At(0)
	}
	return from
}

func (l *Load) readFinal() (map[Place]Log, error) {
	cl, err := l.client(kgo.ConsumePartitions(l.fromStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	logs, err := l.ends(ctx, kadm.NewClient(cl))
	if err != nil {
		return nil, err
	}
	left := 0
	for _, log := range logs {
		if log.End > 0 {
			left++
		}
	}
	for left > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			return logs, err
		}
		for _, e := range fetches.Errors() {
			if !kerr.IsRetriable(e.Err) { // the client asks again, of a leader that has just changed for one
				return logs, fmt.Errorf("%s-%d to its end: %w", e.Topic, e.Partition, e.Err)
			}
		}
		fetches.EachRecord(func(r *kgo.Record) {
			p := Place{r.Topic, r.Partition}
			log := logs[p]
			log.Entries = append(log.Entries, decode(p, r.Offset, r.Value))
			logs[p] = log
			if r.Offset == log.End-1 {
				left--
			}
		})
	}
	return logs, nil
}

// ends asks for the end of every place, until all are told: a leader may have just changed.
func (l *Load) ends(ctx context.Context, admin *kadm.Client) (map[Place]Log, error) {
	for {
		ends, err := admin.ListEndOffsets(ctx, topicsOf(l.o.Places)...)
		logs := map[Place]Log{}
		for _, p := range l.o.Places {
			if end, ok := ends.Lookup(p.Topic, p.Partition); ok && end.Err == nil {
				logs[p] = Log{End: end.Offset}
			} else {
				err = errors.Join(err, fmt.Errorf("no end of %s: %w", p, end.Err))
			}
		}
		if len(logs) == len(l.o.Places) {
			return logs, nil
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(50 * time.Millisecond):
		}
	}
}
