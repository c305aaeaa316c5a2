//go:build synctests

package transactions

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// instance is one run of a transactional application. It writes each value to every partition of its topic.
type instance struct {
	*kgo.Client
	site  *site.Site
	topic string
}

const fencedPartitions = 3

// beginInstance fences the earlier instances of the topic's application, and begins a transaction.
func beginInstance(s *site.Site, topic string, transactionVersion int) instance {
	opts := []kgo.Opt{kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if transactionVersion == 1 {
		opts = append(opts, kgo.MaxVersions(kversion.V3_7_0()))
	}

	in := instance{Client: s.Connect(opts...), site: s, topic: topic}
	_, _, err := in.ProducerID(s.T.Context())
	s.Must(err)
	s.Must(in.BeginTransaction())
	return in
}

func (in instance) write(value string) error {
	var records []*kgo.Record
	for p := range int32(fencedPartitions) {
		records = append(records, &kgo.Record{Topic: in.topic, Partition: p, Value: []byte(value)})
	}
	return in.ProduceSync(in.site.T.Context(), records...).FirstErr()
}

func (in instance) commit() error { return in.EndTransaction(in.site.T.Context(), kgo.TryCommit) }

// wantCommitted fails unless each partition begins with exactly these committed values.
func wantCommitted(s *site.Site, topic string, want ...string) {
	ctx, cancel := context.WithTimeout(s.T.Context(), time.Minute)
	defer cancel()
	consumer := s.Connect(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))

	var got [fencedPartitions][]string
	for read := 0; read < fencedPartitions*len(want); {
		fetches := consumer.PollFetches(ctx)
		s.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			got[r.Partition] = append(got[r.Partition], string(r.Value))
			read++
		}
	}

	for p, values := range got {
		if !slices.Equal(values, want) {
			s.T.Errorf("partition %d has %q, want %q", p, values, want)
		}
	}
}

// TestSuccessorOutlastsFencedProducer lets a replaced producer write and commit in the middle of its successor's transaction.
func TestSuccessorOutlastsFencedProducer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, append([]string{"default.replication.factor=3"}, settings...)...)
		admin := kadm.NewClient(s.Connect())

		for _, c := range []struct {
			old, successor  int // transaction versions
			wrote, failover bool
		}{
			{old: 2, successor: 2}, {old: 2, successor: 1}, {old: 1, successor: 2, wrote: true}, {old: 1, successor: 1, wrote: true},
			{old: 2, successor: 2, wrote: true, failover: true},
		} {
			topic := fmt.Sprintf("v%d-v%d-%t", c.old, c.successor, c.failover)
			t.Log(topic)
			_, err := admin.CreateTopic(t.Context(), fencedPartitions, -1, nil, topic)
			s.Must(err)

			old := beginInstance(s, topic, c.old)
			if c.wrote {
				s.Must(old.write("aborted"))
			}
			successor := beginInstance(s, topic, c.successor)
			s.Must(successor.write("a"))
			s.Must(successor.write("b"))
			if c.failover {
				s.Leader(topic).Kill()
			}

			if old.write("fenced") == nil || old.commit() == nil {
				t.Fatal("the replaced producer was not fenced")
			}

			s.Must(successor.write("c"))
			s.Must(successor.commit())
			s.Must(successor.BeginTransaction())
			s.Must(successor.write("d"))
			s.Must(successor.commit())
			wantCommitted(s, topic, "a", "b", "c", "d")
		}
	})
}
