package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// clientLeadIn is the unmeasured time of a client at full speed, and lightLeadIn that after the first record of a light load.
	clientLeadIn = time.Second
	lightLeadIn  = 500 * time.Millisecond

	// backlogRecords is the size of the topic that the groups read at full speed.
	backlogRecords = 1_000_000
	// backlogMargin is not measured at either end of the topic, so that a client fetches as far ahead at both samples.
	backlogMargin = backlogRecords / 10
)

// clientRun is one run of a row on one system.
type clientRun struct {
	clientRow
	programs clientPrograms
	sys      *system
	topic    string
	spell    time.Duration
	disks    sustainedDisks // empty on the local disk
	begun    func()         // is called when the measurement begins

	admin   *kadm.Client
	started []*clientProgram
}

// measure runs the row's clients. None of them runs when it returns.
func (r *clientRun) measure() (clientResult, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(r.sys.addresses(), ",")...))
	if err != nil {
		return clientResult{}, err
	}
	r.admin = kadm.NewClient(client)
	defer r.close()

	switch {
	case r.readsBacklog():
		return r.readBacklog()
	case r.rate > 0:
		return r.paced()
	default:
		return r.flatOut()
	}
}

func (r *clientRun) close() {
	for _, c := range r.started {
		c.stop()
	}
	r.admin.Close()
}

func (r *clientRun) start(arguments ...string) (*clientProgram, error) {
	c, err := r.programs.start(r.client, r.sys, arguments...)
	if err == nil {
		r.started = append(r.started, c)
	}
	return c, err
}

func (r *clientRun) startGroup() (*clientProgram, error) {
	return r.start(r.topic, fmt.Sprint("group-", time.Now().UnixNano()))
}

func (r *clientRun) begin(records int64) (clientSample, error) {
	r.begun()
	return sampleClients(r.sys, r.started, records)
}

func (r *clientRun) end(before clientSample, records int64) (clientResult, error) {
	if records <= before.records {
		return clientResult{}, errors.New("the client has handled no record during the measurement")
	}

	after, err := sampleClients(r.sys, r.started, records)
	return after.since(before), err
}

// awaitStored waits until consumers can read at least so many records, and returns how many they can.
func (r *clientRun) awaitStored(records int64) (int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), clientPatience)
	defer cancel()

	for ; ; time.Sleep(10 * time.Millisecond) {
		ends, err := r.admin.ListEndOffsets(ctx, r.topic)
		err = errors.Join(err, ends.Error())

		var stored int64
		ends.Each(func(o kadm.ListedOffset) { stored += o.Offset })
		if err == nil && stored >= records {
			return stored, nil
		}
		if ctx.Err() != nil {
			return 0, errors.Join(fmt.Errorf("the topic has not reached %d records", records), err)
		}
	}
}

// flatOut measures a producer's second round.
func (r *clientRun) flatOut() (clientResult, error) {
	producer, err := r.start(r.topic)
	if err != nil {
		return clientResult{}, err
	}
	sent, err := r.round(producer, clientLeadIn)
	if err != nil {
		return clientResult{}, err
	}

	before, err := r.begin(sent)
	if err != nil {
		return clientResult{}, err
	}
	sent, err = r.round(producer, r.spell)
	if err != nil {
		return clientResult{}, err
	}
	return r.end(before, sent)
}

// round writes at full speed, and returns the records of all rounds. It ends when they are replicated, whatever the client's
// acks, and on volumes when they are on the devices.
func (r *clientRun) round(producer *clientProgram, d time.Duration) (sent int64, err error) {
	finish := r.disks.writeBack()
	defer func() { err = errors.Join(err, finish()) }()

	if err := producer.send(d, 0); err != nil {
		return 0, err
	}
	sent, err = producer.count()
	if err != nil {
		return 0, err
	}

	stored, err := r.awaitStored(sent)
	if err == nil && stored != sent {
		return 0, fmt.Errorf("the client has sent %d records, but the topic has %d", sent, stored)
	}
	return sent, err
}

// paced measures a part of one long round, and counts the records by the topic's offsets. A group must read them all.
func (r *clientRun) paced() (clientResult, error) {
	awaitRead, err := r.startPaced()
	if err != nil {
		return clientResult{}, err
	}
	time.Sleep(lightLeadIn)

	stored, err := r.awaitStored(0)
	if err != nil {
		return clientResult{}, err
	}
	before, err := r.begin(stored)
	if err != nil {
		return clientResult{}, err
	}
	time.Sleep(time.Until(before.at.Add(r.spell)))

	stored, err = r.awaitStored(0)
	if err != nil {
		return clientResult{}, err
	}
	result, err := r.end(before, stored)
	return result, errors.Join(err, awaitRead(stored))
}

// startPaced returns once records flow. Its result waits until the row's group, if any, has read so many.
func (r *clientRun) startPaced() (awaitRead func(records int64) error, err error) {
	awaitRead = func(int64) error { return nil }
	if r.consumes {
		consumer, err := r.startGroup()
		if err != nil {
			return nil, err
		}
		awaitRead = func(records int64) error {
			_, err := consumer.awaitRead(records)
			return err
		}
	}

	producer, err := r.start(r.topic)
	if err != nil {
		return nil, err
	}
	if err := producer.send(clientPatience, r.rate); err != nil {
		return nil, err
	}

	stored, err := r.awaitStored(1)
	if err != nil {
		return nil, err
	}
	return awaitRead, awaitRead(stored)
}

// readBacklog measures a new group on the filled topic, for the spell or until it is near the end.
func (r *clientRun) readBacklog() (clientResult, error) {
	consumer, err := r.startGroup()
	if err != nil {
		return clientResult{}, err
	}
	if _, err := consumer.awaitRead(1); err != nil {
		return clientResult{}, err
	}
	read, err := consumer.readUntil(backlogMargin, time.Now().Add(clientLeadIn))
	if err != nil {
		return clientResult{}, err
	}

	before, err := r.begin(read)
	if err != nil {
		return clientResult{}, err
	}
	read, err = consumer.readUntil(backlogRecords-backlogMargin, before.at.Add(r.spell))
	if err != nil {
		return clientResult{}, err
	}
	return r.end(before, read)
}
