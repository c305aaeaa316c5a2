package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// method surveys one broker.
var method = host.Method[surveyRequest, report]{
	ID: 0x520, Request: host.JSON[surveyRequest](), Response: host.JSON[report](), Timeout: requestTimeout, StreamLimit: maxSurveyBytes,
}

const (
	// statusTimeout is how long a survey without a step waits for a broker. It takes one round trip within this cluster.
	statusTimeout = 5 * time.Second
	// maxSurveyBytes limits one broker's response.
	maxSurveyBytes = 256 << 20
)

// step is work that every broker does before it responds to a survey.
type step string

const (
	stepSettle      step = "settle"       // wait until the logs are committed, and report the open transactions
	stepOpen        step = "open"         // report the open transactions and change nothing; needs feature level 7
	stepGroups      step = "groups"       // copy the group offsets that are available
	stepFinalGroups step = "final-groups" // copy all group offsets
	stepEnd         step = "end"          // end the open transactions
)

// surveyRequest asks a broker for its share of a mirror.
type surveyRequest struct {
	Mirror string `json:"mirror"`
	// Image is the metadata version that the broker must apply first.
	Image int64 `json:"image"`
	Step  step  `json:"step,omitempty"`
	// Producers makes stepSettle and stepOpen also report these producers' last ended transactions.
	Producers []int64 `json:"producers,omitempty"`
}

// report is the response of one broker, or the union of all responses.
type report struct {
	Partitions   []mirrors.Partition `json:"partitions,omitempty"`
	Notes        notes               `json:"notes,omitempty"`
	Transactions []transaction       `json:"transactions,omitempty"`
	Shards       []int32             `json:"shards,omitempty"` // whose groups were copied
	// Skipped has the end of the last offsets that each partition has skipped.
	Skipped map[string]kafkaproto.Offset `json:"skipped,omitempty"`
}

func partitionOf(p mirrors.Partition) kafkaproto.TopicPartition {
	return kafkaproto.TopicPartition{Topic: p.Topic, Partition: p.Partition}
}

// survey sends a request to all brokers that are alive. The result has one row for each partition of the mirror.
func (s *Service) survey(ctx context.Context, req surveyRequest) report {
	if req.Step == "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, statusTimeout)
		defer cancel()
	}
	img := s.image.Load()
	req.Image = img.Version()
	all := report{Skipped: make(map[string]kafkaproto.Offset)}
	var mu sync.Mutex
	rows := make(map[kafkaproto.TopicPartition]mirrors.Partition)
	all.Notes = inParallel(ctx, img.Nodes(), func(n *meta.Node, found *notes) {
		if !s.o.Peers.Alive(n.ID) {
			return
		}
		one, err := method.Call(ctx, s.o.Peers, n.ID, req)
		if err != nil && !n.IsBroker() && n.ID != s.o.Controller.Leadership().Leader {
			return // A standby controller has no part in a mirror.
		}
		if err != nil {
			found.warnf("", "", "broker %d did not report: %s", n.ID, textOf(err))
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, p := range one.Partitions {
			if other, twice := rows[partitionOf(p)]; !twice || p.End > other.End { // a deposed leader may not know it yet
				rows[partitionOf(p)], all.Skipped[partitionOf(p).String()] = p, one.Skipped[partitionOf(p).String()]
			}
		}
		*found, all.Transactions, all.Shards = one.Notes, append(all.Transactions, one.Transactions...), append(all.Shards, one.Shards...)
	})
	for _, t := range topicsOf(img, req.Mirror) {
		for n := range t.Partitions {
			tp := kafkaproto.TopicPartition{Topic: t.Name, Partition: int32(n)}
			all.Partitions = append(all.Partitions, cmp.Or(rows[tp], unknownPartition(tp)))
		}
	}
	return all
}

// respond does this broker's part of a survey.
func (s *Service) respond(ctx context.Context, _ kafkaproto.NodeID, req surveyRequest) (one report, err error) {
	if err := s.o.Controller.AwaitVersion(ctx, req.Image); err != nil {
		return one, err
	}
	img := s.image.Load()
	m := img.Mirror(req.Mirror)
	if m == nil || m.State == mirrors.Promoted {
		return one, nil
	}
	r, err := s.runner(m.Name)
	if err != nil {
		return one, err
	}
	s.appending.Lock() // waits for the appends of earlier versions (M5)
	led := s.ledPartitions(img, m.Name)
	s.appending.Unlock()
	switch req.Step {
	case "":
		one.Notes = slices.Concat(r.topicNotes.get(), r.groupNotes.get())
	case stepGroups, stepFinalGroups:
		one.Shards = s.ledShards()
		one.Notes = slices.Concat(r.syncGroups(ctx, m, one.Shards, req.Step == stepFinalGroups), r.checkProducerIDs(ctx, m), r.deletedEarly(img, m, led))
		if ctx.Err() == nil {
			r.groupNotes.replace(one.Notes, r.log)
		}
		if r.offerStarts(ctx, m); req.Step == stepFinalGroups {
			err = r.trim(m, led)
		}
	case stepSettle:
		one.Notes = r.groups.clamped()
		one.Transactions, err = r.settle(ctx, m, led, req.Producers)
	case stepOpen:
		one.Notes, one.Transactions = r.groups.clamped(), transactionsOf(led, req.Producers)
	case stepEnd:
		err = r.endTransactions(ctx, m, led)
	default:
		err = fmt.Errorf("unknown step %.40q", req.Step)
	}
	for _, p := range led {
		one.Partitions = append(one.Partitions, r.copier.status(img, m, p))
	}
	if req.Step == "" { // after the ends, so that none has passed a skip that is left out
		var skips notes
		skips, one.Skipped = r.copier.skipped(led)
		one.Notes = append(one.Notes, skips...)
	}
	return one, err
}

// complete returns an error unless the leader of every partition has responded.
func (r *report) complete() error {
	for _, p := range r.Partitions {
		if p.Leader < 0 {
			return rejectf("the leader of %s did not respond; check sluice cluster health and try again", partitionOf(p))
		}
	}
	return nil
}
