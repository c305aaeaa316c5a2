package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// maxKeptTopics ends a warm-up or a spell early, so that a fast broker does not run out of file descriptors.
const maxKeptTopics = 300

// requestRun is one run of a requestCase on one system. The names of its topics and groups begin with o.Topic.
type requestRun struct {
	o       loadOptions
	set     topicSet
	brokers []string
	client  *kgo.Client
	admin   *kadm.Client
	ctx     context.Context
	cancel  context.CancelFunc

	topics               []string
	filledFrom, filledTo time.Time
	names                atomic.Int64
	kept                 atomic.Int64 // topics that loads have created and not deleted
	closers              []func()     // of the current load's connections
}

func newRequestRun(o loadOptions, set topicSet) (*requestRun, error) {
	client, err := o.newClient(kgo.MetadataMinAge(10*time.Millisecond), kgo.RequestTimeoutOverhead(givenUp))
	if err != nil {
		return nil, err
	}

	r := &requestRun{o: o, set: set, brokers: strings.Split(o.Address, ","), client: client, admin: kadm.NewClient(client)}
	r.ctx, r.cancel = context.WithTimeout(context.Background(), senderTimeout)
	r.admin.SetTimeoutMillis(int32(givenUp.Milliseconds()))
	return r, nil
}

func (r *requestRun) newName() string { return fmt.Sprint(r.o.Topic, "-", r.names.Add(1)) }

// createTopics creates and fills the set.
func (r *requestRun) createTopics() error {
	if r.set.count == 0 {
		return nil
	}

	for range r.set.count {
		r.topics = append(r.topics, r.newName())
	}
	if err := r.create(r.set.partitions, r.topics...); err != nil {
		return err
	}

	defer r.disconnect()
	writers := make([]operation, min(r.set.batches, 20))
	for i := range writers {
		var err error
		if writers[i], err = producing(storedBatch, r.set.partitions)(r, i); err != nil {
			return err
		}
	}

	var begun atomic.Int64
	begun.Store(int64(len(writers)))
	r.filledFrom = time.Now()
	err := repeatWhile(writers, func() bool { return begun.Add(1) <= int64(r.set.batches) })
	r.filledTo = time.Now()
	return err
}

// create returns once the leader of each partition responds.
func (r *requestRun) create(partitions int, topics ...string) error {
	created, err := r.admin.CreateTopics(r.ctx, int32(partitions), int16(len(r.brokers)), r.set.config, topics...)
	if err := cmp.Or(err, created.Error()); err != nil {
		return err
	}

	return untilReady(func() error {
		ends, err := r.admin.ListEndOffsets(r.ctx, topics...)
		if slices.ContainsFunc(topics, func(topic string) bool { return len(ends[topic]) != partitions }) {
			return cmp.Or[error](err, kerr.LeaderNotAvailable)
		}
		return cmp.Or(err, ends.Error())
	})
}

// untilReady repeats an operation that fails until a leader or a coordinator is ready.
func untilReady(op operation) error {
	for began := time.Now(); ; time.Sleep(2 * time.Millisecond) {
		if err := op(); err == nil || time.Since(began) > givenUp {
			return err
		}
	}
}

// measure counts operations as records. No operation is in progress at either end of the spell.
func (r *requestRun) measure(load requestLoad) (loadResult, error) {
	defer r.disconnect()
	ops := make([]operation, load.workers)
	for i := range ops {
		var err error
		if ops[i], err = load.prepare(r, i); err != nil {
			return loadResult{}, err
		}
	}

	var done atomic.Int64
	runFor := func(d time.Duration) error {
		began := time.Now()
		kept := r.kept.Load()
		return repeatWhile(ops, func() bool {
			done.Add(1)
			return time.Since(began) < d && r.kept.Load()-kept < maxKeptTopics
		})
	}
	if err := runFor(r.o.Warm); err != nil {
		return loadResult{}, err
	}

	s, err := r.o.begin(&done)
	if err := cmp.Or(err, runFor(r.o.Spell)); err != nil {
		return loadResult{}, err
	}
	return s.end()
}

// repeatWhile runs the operations in parallel, and calls again after each one.
func repeatWhile(ops []operation, again func() bool) error {
	var workers errgroup.Group
	for _, op := range ops {
		workers.Go(func() error {
			for {
				if err := op(); err != nil || !again() {
					return err
				}
			}
		})
	}
	return workers.Wait()
}

// dial connects a worker to a broker until the load ends.
func (r *requestRun) dial(worker int) (*wire, error) {
	w, err := dialWireWithin(r.brokers[worker%len(r.brokers)], givenUp)
	if err == nil {
		r.closers = append(r.closers, w.close)
	}
	return w, err
}

func (r *requestRun) disconnect() {
	for _, closer := range r.closers {
		closer()
	}
	r.closers = nil
}

func (r *requestRun) deleteTopic(topic string) error {
	_, err := r.admin.DeleteTopic(r.ctx, topic)
	return err
}

// close deletes the set and the topics that loads have left.
func (r *requestRun) close() error {
	defer r.admin.Close()
	defer r.cancel()

	return untilReady(func() error { // Kafka may still list a topic that a load has deleted.
		listed, err := kmsg.NewPtrMetadataRequest().RequestWith(r.ctx, r.client) // kadm would use a cache.
		if err != nil {
			return err
		}

		var own []string
		for _, t := range listed.Topics {
			if strings.HasPrefix(*t.Topic, r.o.Topic) {
				own = append(own, *t.Topic)
			}
		}
		deleted, err := r.admin.DeleteTopics(r.ctx, own...)
		return cmp.Or(err, deleted.Error())
	})
}
