package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
)

// methodOffer asks the leader to fetch and append a round. The response has an outcome for each part. It needs feature level 14.
var methodOffer = host.Method[offer, []outcome]{
	ID: 0x640, Request: host.JSON[offer](), Response: host.JSON[[]outcome](), Timeout: 30 * time.Second,
}

// streamRound takes an offer, and returns the batches of all its parts back to back.
const streamRound uint16 = 0x641

// offer describes a round. Its Number is unique only until the sender restarts, so a fetch must repeat the parts too.
type offer struct {
	Number uint64 `json:"number"`
	Parts  []part `json:"parts"`
}

// part is a number of consecutive batches of one partition.
type part struct {
	Topic     kafkaproto.TopicID `json:"topic"`
	Partition int32              `json:"partition"`
	Batches   int                `json:"batches"`
}

// outcome says that the first batches of a part were appended, and that the others were not.
type outcome struct {
	Appended int `json:"appended"`
	// Code is the Kafka error of the next batch, or 0.
	Code int16 `json:"code,omitempty"`
}

var errWithdrawn = errors.New("the batches are no longer offered")

// offers are the rounds that no leader has fetched yet. Whoever removes one decides its fate (F2).
type offers struct {
	mu       sync.Mutex
	last     uint64
	byNumber map[uint64]offered
}

type offered struct {
	to      kafkaproto.NodeID
	parts   []part
	batches net.Buffers
}

func (o *offers) add(to kafkaproto.NodeID, round []load) offer {
	next := offered{to: to}
	for _, l := range round {
		next.parts = append(next.parts, part{Topic: l.id.Topic, Partition: l.id.Partition, Batches: len(l.batches)})
		for _, q := range l.batches {
			next.batches = append(next.batches, q.records)
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.last++
	o.byNumber[o.last] = next
	return offer{Number: o.last, Parts: next.parts}
}

// withdraw ends an offer, and reports whether the leader had fetched it.
func (o *offers) withdraw(made offer) (fetched bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, open := o.byNumber[made.Number]
	delete(o.byNumber, made.Number)
	return !open
}

// fetch serves streamRound.
func (o *offers) fetch(_ context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
	asked, err := methodOffer.Request.Decode(body)
	if err != nil {
		return nil, err
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	round, open := o.byNumber[asked.Number]
	if !open || round.to != from || !slices.Equal(round.parts, asked.Parts) {
		return nil, errWithdrawn
	}
	delete(o.byNumber, asked.Number)
	return io.NopCloser(&round.batches), nil
}
