package queuecheck

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

// DelayHeader is the header in which a workload sends Record.NotBefore, in epoch milliseconds.
const DelayHeader = "not-before"

// History is everything observed in one run.
type History struct {
	Groups      []Group
	Records     []Record // every record that the groups must receive
	Deliveries  []*Delivery
	DeadLetters []DeadLetter
	LogStarts   []LogStart
}

// Group is a share group that is listed in the topic's retention.acked.groups.
type Group struct {
	Name          string
	DeliveryLimit int
	KeyOrder      bool
	Delays        bool // it honours DelayHeader
}

// Settings returns the group settings that the rules assume.
func (g Group) Settings(deadLetterTopic string) map[string]string {
	s := map[string]string{
		"share.auto.offset.reset":                   "earliest",
		"share.isolation.level":                     "read_committed",
		"share.delivery.count.limit":                strconv.Itoa(g.DeliveryLimit),
		"errors.deadletterqueue.topic.name":         deadLetterTopic,
		"errors.deadletterqueue.copy.record.enable": "true",
	}
	if g.KeyOrder {
		s["share.order"] = "key"
	}
	if g.Delays {
		s["share.delay.header"] = DelayHeader
	}
	return s
}

// Position is an offset in a partition of the queue.
type Position struct {
	Partition int32
	Offset    int64
}

// Record is a committed record.
type Record struct {
	Position
	Key       string // empty: not ordered
	Value     string
	NotBefore time.Time
}

// Ack is an acknowledgement type, numbered as in the protocol.
type Ack int8

// The acknowledgements that end a delivery. Zero means that the consumer sent none.
const (
	Accept Ack = iota + 1
	Release
	Reject
)

// ChooseAck draws a workload's acknowledgement. Some offsets are always released, so that they reach the delivery limit.
func ChooseAck(rng *rand.Rand, offset int64) Ack {
	switch n := rng.IntN(100); {
	case n < 12 || offset%64 == 7:
		return Release
	case n < 16:
		return Reject
	default:
		return Accept
	}
}

// Delivery is one record that a consumer acquired, and the consumer's acknowledgement.
type Delivery struct {
	Position
	Group string
	Value string

	Requested  time.Time // no later than the sending of the fetch request
	Received   time.Time // no earlier than its response
	BrokerTime time.Time // the broker's clock at Received

	Ack       Ack
	AckSent   time.Time
	Confirmed time.Time // zero without a successful response
}

// final reports whether the acknowledgement, if it took effect, ended all deliveries of the record.
func (d *Delivery) final() bool { return d.Ack == Accept || d.Ack == Reject }

// DeadLetter is a record of the dead-letter topic.
type DeadLetter struct {
	Position   // of the original
	Group      string
	Value      string
	Deliveries int
}

// ParseDeadLetter reads the headers that KIP-1191 defines.
func ParseDeadLetter(value string, headers map[string]string) (DeadLetter, error) {
	const prefix = "__dlq.errors."
	d := DeadLetter{Group: headers[prefix+"group"], Value: value}
	numbers := headers[prefix+"partition"] + " " + headers[prefix+"offset"] + " " + headers[prefix+"delivery.count"]
	if _, err := fmt.Sscan(numbers, &d.Partition, &d.Offset, &d.Deliveries); err != nil {
		return d, fmt.Errorf("invalid dead-letter headers %q: %w", headers, err)
	}
	return d, nil
}

// LogStart is a log start offset that a broker reported.
type LogStart struct {
	Position
	Seen time.Time
}
