package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// maxRemembered bounds the origins that a run remembers in order to recognize repeated dead letters.
const maxRemembered = 100_000

// Options describe a run.
type Options struct {
	Topic string // the dead-letter topic
	Group string // stores the progress, and is the transactional id
	To    string // replaces the original topics, if set
	// Origins names the topics that a dead letter may refer to although no broker of this cluster marked it.
	Origins []string
	Limit   int64 // the maximum number of records; 0 means all
	DryRun  bool
	Discard bool // finishes the dead letters without sending their records
	Selection
	Timeout time.Duration // of each read and each transaction
	// OnSkip receives each ErrUnrecoverable and ErrNoDestination that the run has passed. If it is nil, the first one ends the run.
	OnSkip func(error)
	// OnBatch, if set, receives the number of records of each committed transaction.
	OnBatch func(records int)
}

// Result counts the committed work of a run.
type Result struct {
	Records   map[string]int64 // by destination topic
	Skipped   int64
	Kept      int64 // the skipped dead letters that stay pending
	Repeated  int64 // dead letters of a record that the run had already sent
	Discarded int64
	Ends      []int64 // of the dead-letter partitions at the start
	// Groups counts the sent and discarded dead letters by the group that they name. It has at most maxGroups.
	Groups map[string]int64
}

type run struct {
	Options
	cl       retry.Client
	logs     *logs
	left     int64 // records until Limit
	sent     map[identity]bool
	result   Result
	ender    *kgo.Client // see endWithoutRecords
	enforced *bool       // see enforcesACLs
}

// Run redrives the selected dead letters that exist when it starts, so a record that fails again waits for the next run.
// The client needs ClientOptions. The result is valid after an error too.
func Run(ctx context.Context, cl retry.Client, o Options) (Result, error) {
	r := &run{
		Options: o, cl: cl, logs: newLogs(cl.Client), left: cmp.Or(o.Limit, math.MaxInt64),
		sent: make(map[identity]bool), result: Result{Records: make(map[string]int64), Groups: make(map[string]int64)},
	}
	progress, err := r.start(ctx)
	if err != nil {
		return r.result, err
	}
	defer r.close(ctx)
	sets, err := o.offsets(o.Topic, progress)
	for partition := 0; err == nil && partition < len(sets); partition++ {
		err = r.drain(ctx, int32(partition), progress[partition], sets[partition])
	}
	return r.result, err
}

// start fences earlier runs and returns the progress of each partition.
func (r *run) start(ctx context.Context) ([]Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if !r.DryRun {
		if err := retry.Do(ctx, func() error { _, _, err := r.cl.ProducerID(ctx); return err }); err != nil {
			return nil, fmt.Errorf("transactional id %q: %w", r.Group, err)
		}
	}
	progress, err := readProgress(ctx, r.cl, r.logs, r.Options, !r.DryRun)
	for _, p := range progress {
		r.result.Ends = append(r.result.Ends, p.End)
	}
	return progress, err
}

// close waits briefly for the markers of the last transaction, so that the user's next request sees the progress.
func (r *run) close(ctx context.Context) {
	if r.ender != nil {
		r.ender.Close()
	}
	if !r.DryRun {
		ctx, cancel := context.WithTimeout(ctx, abortTimeout)
		defer cancel()
		_, _ = readProgress(ctx, r.cl, r.logs, r.Options, true) // The progress is committed either way.
	}
}

// drain finishes the selected dead letters among a set of offsets.
func (r *run) drain(ctx context.Context, partition int32, progress Progress, set finished.Ranges) error {
	for len(set) > 0 && r.left > 0 {
		b := &batch{partition: partition, next: set[0].From}
		stopped := r.fill(ctx, b, set)
		if done := set.Within(finished.Below(b.next)).Without(finished.RangesOf(b.unselected...)); len(done) > 0 && !r.DryRun {
			progress = progress.finish(done)
			b.progress = progress
			if err := r.commit(ctx, b); err != nil {
				return fmt.Errorf("dead letters from %s/%d@%d: %w", r.Topic, partition, done[0].From, err)
			}
		}
		for _, record := range b.records {
			r.result.Records[record.Topic]++
		}
		for _, err := range b.skipped {
			if r.OnSkip(err); errors.Is(err, ErrNoDestination) {
				r.result.Kept++
			}
		}
		if r.OnBatch != nil {
			r.OnBatch(len(b.records) + b.discarded)
		}
		r.result.addGroups(b.groups)
		r.result.Skipped += int64(len(b.skipped))
		r.result.Repeated += b.repeated
		r.result.Discarded += int64(b.discarded)
		if err := cmp.Or(ctx.Err(), stopped); err != nil {
			return err
		}
		set = set.Without(finished.Below(b.next))
	}
	return nil
}

// fill adds the first dead letters of a set to a batch. After an error the batch holds those that precede the failed one.
func (r *run) fill(ctx context.Context, b *batch, set finished.Ranges) error {
	letters, next, err := r.logs.letters(ctx, r.Options, b.partition, set)
	if err != nil {
		return err
	}
	for _, letter := range letters {
		switch b.next = letter.Offset; {
		case r.left == 0:
			return nil
		case !r.matches(letter):
			b.unselected = append(b.unselected, finished.Range{From: letter.Offset, To: letter.Offset + 1})
			continue
		case r.Discard:
			b.discarded++
			b.groups = append(b.groups, LetterOf(letter).Group)
			r.left--
			continue
		}
		full, err := r.take(ctx, b, letter)
		missing := errors.Is(err, ErrUnrecoverable)
		if missing && hasCopy(letter) {
			err = fmt.Errorf("%s; %w", err.Error(), ErrNoDestination)
		}
		if err != nil {
			err = fmt.Errorf("dead letter %s/%d@%d: %w", r.Topic, b.partition, letter.Offset, err)
		}
		if missing && r.OnSkip != nil {
			if b.skipped = append(b.skipped, err); hasCopy(letter) {
				b.unselected = append(b.unselected, finished.Range{From: letter.Offset, To: letter.Offset + 1})
			}
		} else if full || err != nil {
			return err
		}
	}
	b.next = next
	return nil
}

// take adds the record of one dead letter to a batch, unless the batch is full.
func (r *run) take(ctx context.Context, b *batch, letter *kgo.Record) (full bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	from, err := originOf(letter)
	if err != nil && (r.To == "" || !hasCopy(letter)) {
		return false, err
	}
	id := identityOf(from, letter)
	group := LetterOf(letter).Group
	if r.sent[id] {
		b.repeated++
		return false, nil
	}
	if r.To == "" || !hasCopy(letter) {
		if err := r.checkOrigin(ctx, from); err != nil {
			return false, err
		}
	}
	if !hasCopy(letter) {
		if letter, err = r.logs.original(ctx, from); err != nil {
			return false, err
		}
	}
	destination, err := r.logs.topic(ctx, cmp.Or(r.To, from.topic))
	if err != nil {
		return false, err
	}
	name, limit, err := r.logs.writable(ctx, cmp.Or(r.To, from.topic))
	if err != nil {
		return false, err
	}
	record := contentOf(letter)
	record.Topic, record.Partition = name, from.partition%int32(max(len(destination.leaders), 1))
	if !b.add(record, limit) {
		return true, nil
	}
	b.groups = append(b.groups, group)
	r.left--
	if len(r.sent) == maxRemembered {
		clear(r.sent)
	}
	r.sent[id] = from.topicID != "" // without the id, the same offset may belong to another topic of that name
	return false, nil
}
