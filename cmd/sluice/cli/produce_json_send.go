package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
)

// recordOutcome is what has become of a record of a round.
type recordOutcome int

const (
	recordMissing recordOutcome = iota
	recordStored
	recordUncertain
)

// delivery is a record of a round.
type delivery struct {
	lineRecord
	outcome recordOutcome
	err     error
}

// continues reports whether a record has the partition of another, and the next line.
func (d *delivery) continues(previous *delivery) bool {
	return d.line == previous.line+1 && d.record.Partition == previous.record.Partition && d.record.Topic == previous.record.Topic
}

// roundSender sends the rounds of produce -J. Its client flushes only on request.
type roundSender struct {
	e         *env
	c         *client
	form      string
	unbatched *unbatched
	progress  *progress

	stored    map[string]int64 // records by topic
	rows      []sentRow
	restamped bool
}

// send returns the error of the first line that is not stored. A broker rejects a whole batch for one record or for its
// size, so send halves what was rejected until it is stored or a single record.
func (s *roundSender) send(round []*delivery) error {
	s.attempt(round)
	s.noteRestamping(round)

	failed := slices.DeleteFunc(slices.Clone(round), func(d *delivery) bool { return d.outcome == recordStored })
	if len(failed) == 0 {
		return nil
	}

	if other := slices.IndexFunc(failed, func(d *delivery) bool { return !blamesContent(d.err) }); other >= 0 {
		return s.explain(failed[other])
	}
	if len(failed) == 1 {
		return s.explain(failed[0])
	}

	half := len(failed) / 2
	if err := s.send(failed[:half]); err != nil {
		return err
	}
	return s.send(failed[half:])
}

func (s *roundSender) noteRestamping(round []*delivery) {
	sent := make([]*kgo.Record, len(round))
	for i, d := range round {
		sent[i] = d.record
	}
	s.restamped = s.restamped || s.c.dialer.rejections.Restamped(sent)
}

func blamesContent(err error) bool {
	return errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp) || isTooLarge(err)
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// attempt sends records once, and sets their outcomes. An interrupt does not end it, because they would stay uncertain.
func (s *roundSender) attempt(round []*delivery) {
	type ack struct {
		of   *delivery
		sent *kgo.Record
		err  error
	}
	sending := context.WithoutCancel(s.e.ctx)
	ctx, cancel := context.WithTimeout(sending, s.e.timeout)
	defer cancel()

	acks := make(chan ack, len(round))
	failed := make(chan struct{})
	fail := sync.OnceFunc(func() { close(failed) })
	s.c.dialer.rejections.Forget()
	for _, d := range round {
		d.outcome = recordUncertain
		d.err = kgo.ErrRecordTimeout
		s.unbatched.count.Add(1)
		s.c.Produce(sending, new(*d.record), func(sent *kgo.Record, err error) {
			acks <- ack{d, sent, err}
			if err != nil {
				fail()
			}
		})
	}

	s.unbatched.wait(ctx, failed)
	_ = s.c.Flush(ctx) // A record without an ack keeps the timeout as its error.

	for range round {
		var a ack
		select {
		case a = <-acks:
		case <-ctx.Done():
			if len(acks) == 0 {
				return
			}
			a = <-acks
		}

		a.of.err = a.err
		switch {
		case a.err == nil:
			a.of.outcome = recordStored
			a.of.record = a.sent
		case records.Rejected(a.err):
			a.of.outcome = recordMissing
		}
	}
}

func (s *roundSender) explain(d *delivery) error {
	r := d.record
	subject := "produce to " + r.Topic
	reason := s.c.dialer.rejections.Reason(r, d.err)

	var err error
	switch {
	case errors.Is(d.err, kerr.InvalidTimestamp):
		err = failf(exitFailed, "%s: the topic rejects the timestamp %s; raise its message.timestamp.before.max.ms or "+
			"message.timestamp.after.max.ms, or remove timestamp_ms from the input", subject, timeText(r.Timestamp.UnixMilli()))
	case isTooLarge(d.err):
		err = failf(exitFailed, "%s: a record of %s is too large; increase the topic's max.message.bytes or --max-message-bytes, "+
			"or compress it with -z", subject, bytesText(int64(sizeBound(r))))
	case errors.Is(d.err, kerr.UnknownTopicOrPartition):
		err = kafkaf(subject, d.err, "")
	default:
		err = s.e.untaken(s.c, r.Topic, r.Partition, s.c.explain(rejectionError(r, d.err, reason)))
	}
	return fmt.Errorf("line %d: %w", d.line, err)
}

// account counts the stored records of a round, and prints them for -o jsonl.
func (s *roundSender) account(round []*delivery) error {
	for _, d := range round {
		if d.outcome != recordStored {
			continue
		}

		r := d.record
		s.progress.done.Add(1)
		s.stored[r.Topic]++
		if s.form != "" {
			s.rows = append(s.rows, sentRow{r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()})
		}
	}
	if s.form != formLines {
		return nil
	}

	rows := s.rows
	s.rows = nil
	return show(s.e, formLines, sentListing(), rows)
}

func (s *roundSender) summarize() error {
	for _, topic := range slices.Sorted(mapKeys(s.stored)) {
		s.e.say("sent %s to %s", count(s.stored[topic], "record"), topic)
	}
	if s.restamped {
		s.e.warn("the broker has replaced timestamps with its own time, because of message.timestamp.type=LogAppendTime")
	}

	if s.form == formLines {
		return nil
	}
	return show(s.e, s.form, sentListing(), s.rows)
}
