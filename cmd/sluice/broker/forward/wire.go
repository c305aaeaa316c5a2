package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
)

// methodOffer asks the leader to fetch and append a round. It needs feature level 14.
var methodOffer = host.Method[roundName, outcome]{
	ID: 0x640, Request: host.Binary[roundName](), Response: host.Binary[outcome](), Timeout: 30 * time.Second,
}

// streamRound takes a roundName, and returns the round's batches back to back.
const streamRound uint16 = 0x641

// roundName identifies a round among those of its sender. It has the partition, so that a request from before the
// sender's restart cannot fetch the batches of another.
type roundName struct {
	Topic     kafkaproto.TopicID
	Partition int32
	Number    uint64
}

// outcome says that the first batches of a round were appended, and that the others were not.
type outcome struct {
	Appended int32
	// Code is the Kafka error of the next batch, or 0.
	Code int16
}

var errWithdrawn = errors.New("the batches are no longer offered")

// offers are the rounds that no leader has fetched yet. Whoever removes one decides its fate (F2).
type offers struct {
	mu     sync.Mutex
	last   uint64
	byName map[roundName]offered
}

type offered struct {
	to      kafkaproto.NodeID
	batches net.Buffers
}

func (o *offers) add(id kafkaproto.PartitionID, to kafkaproto.NodeID, round []queued) roundName {
	batches := make(net.Buffers, len(round))
	for i, q := range round {
		batches[i] = q.records
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byName == nil {
		o.byName = make(map[roundName]offered)
	}
	o.last++
	name := roundName{Topic: id.Topic, Partition: id.Partition, Number: o.last}
	o.byName[name] = offered{to: to, batches: batches}
	return name
}

// withdraw ends an offer, and reports whether the leader had fetched it.
func (o *offers) withdraw(name roundName) (fetched bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, open := o.byName[name]
	delete(o.byName, name)
	return !open
}

// fetch serves streamRound.
func (o *offers) fetch(_ context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
	name, err := methodOffer.Request.Decode(body)
	if err != nil {
		return nil, err
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	round, open := o.byName[name]
	if !open || round.to != from {
		return nil, errWithdrawn
	}
	delete(o.byName, name)
	return io.NopCloser(&round.batches), nil
}
