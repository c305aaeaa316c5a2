package cli

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// idleEnd is how long a bounded read waits before it checks for an end that no record marks: compaction may have taken
// the last records of the range away. The check asks the leader, so a slow fetch cannot end the range early.
const idleEnd = time.Second

// reader reads the ranges of partitions that are still open, or those that a group gives it.
type reader struct {
	o         *consumeFlags
	opts      []kgo.Opt
	open      offsets.Spans // what is left of each partition's range
	bounded   bool
	left      int64         // records of -n that are still to come; MaxInt64 without a bound
	group     *assignment   // nil without a group
	taken     []*kgo.Record // the group's records whose output is not yet written
	fetches   *fetchCounter
	failures  pollFailures
	progress  *progress
	said      string    // the format of the last message about a wait
	heldSince time.Time // when an open transaction was found to hold back the next record
	held      *browse.HeldRange
}

func (o *consumeFlags) newReader() reader {
	r := reader{
		o: o, open: make(offsets.Spans), bounded: o.offsets.Bounded, left: math.MaxInt64,
		fetches: &fetchCounter{},
	}
	if o.count > 0 {
		r.left = o.count
	}
	r.opts = []kgo.Opt{
		kgo.FetchMaxWait(500 * time.Millisecond), kgo.WithHooks(r.fetches), kgo.KeepControlRecords(),
		kgo.MetadataMinAge(groupMetadataAge), kgo.KeepRetryableFetchErrors(),
	}
	if o.committed {
		r.opts = append(r.opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return r
}

// directReader reads given ranges.
func directReader(o *consumeFlags, spans offsets.Spans) reader {
	r := o.newReader()
	from := make(map[string]map[int32]kgo.Offset)
	for k, s := range spans {
		if s.From >= s.To {
			continue
		}
		r.open[k] = s
		if from[k.Topic] == nil {
			from[k.Topic] = make(map[int32]kgo.Offset)
		}
		from[k.Topic][k.Number] = kgo.NewOffset().At(s.From)
	}
	// A proxy closes new connections while its broker is down. The client would take that for a wrong TLS setting.
	r.opts = append(r.opts, kgo.ConsumePartitions(from), kgo.AlwaysRetryEOF())
	return r
}

// groupReader reads as a member of a group. With -e it stops where the logs end now, so it first
// learns where the group stands.
func groupReader(ctx context.Context, c *client, o *consumeFlags, topics []string) (reader, error) {
	r := o.newReader()
	r.group = new(assignment)
	r.opts = append(r.opts, r.group.hooks()...)
	reset := kgo.NewOffset().AtStart()
	if o.offsets.From.Whence == offsets.FromEnd {
		reset = kgo.NewOffset().AtEnd()
	}
	r.opts = append(r.opts, kgo.ConsumerGroup(o.group), kgo.ConsumeTopics(topics...),
		kgo.ConsumeResetOffset(reset), kgo.AutoCommitMarks())
	g, err := groups.Lookup(ctx, c.service(), o.group, false)
	if err != nil {
		return r, groupadmin.ExplainDenial(err, "Read", o.group) // Read implies Describe
	}
	if g.Type == groupadmin.Share {
		return r, failf(exitConflict, "group %q is a share group; add --share", o.group)
	}
	spans, err := o.resolve(ctx, c, topics)
	if o.commitStart {
		r.opts = append(r.opts, commitStart(spans))
	}
	if err = cmp.Or(groups.ProtectProgress("consume with", o.group, topics...), err); err != nil || !r.bounded {
		return r, err
	}
	committed, err := c.groups().Positions(ctx, g)
	if err != nil {
		return r, err
	}
	for k, s := range spans {
		if at, ok := committed[k]; ok && at.Offset >= s.Start {
			s.From = at.Offset
		}
		if s.From < s.To {
			r.open[k] = s
		}
	}
	if o.commitStart && r.finished() {
		err = storeStart(ctx, c, g, spans, committed)
	}
	return r, err
}

// storeStart is commitStart for a run that has nothing to read, and so does not join the group.
func storeStart(ctx context.Context, c *client, g groupadmin.Group, spans offsets.Spans, committed groupadmin.Positions) error {
	var starts kadm.Offsets
	for k, s := range spans {
		if _, has := committed[k]; !has {
			starts.AddOffset(k.Topic, k.Number, s.From, -1)
		}
	}
	if len(starts) == 0 {
		return nil
	}

	err := c.groups().Reset(ctx, g, starts)
	if errors.Is(err, kerr.UnknownMemberID) { // The group has members, and only they may commit.
		return nil
	}
	return err
}

// commitStart makes a member commit its start in each partition without a committed offset, as Java's consumer does.
// Otherwise the group's next run would start at a later end, and skip the records in between.
func commitStart(spans offsets.Spans) kgo.Opt {
	return kgo.OnOffsetsFetched(func(_ context.Context, c *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
		starts := map[string]map[int32]kgo.EpochOffset{}
		for _, t := range resp.Groups[0].Topics { // The client has checked that the response has its group.
			starts[t.Topic] = map[int32]kgo.EpochOffset{}
			for _, p := range t.Partitions {
				span, known := spans[ops.Partition{Topic: t.Topic, Number: p.Partition}]
				if known && p.ErrorCode == 0 && p.Offset < 0 {
					starts[t.Topic][p.Partition] = kgo.EpochOffset{Epoch: -1, Offset: span.From}
				}
			}
		}

		c.SetOffsets(starts) // That also marks them for the next commit.
		return nil
	})
}

// run reads and prints until nothing is left to come.
func (r *reader) run(e *env, c *client, p *printer) error {
	r.progress = e.startProgress("consuming", "record", true)
	defer r.progress.stop()
	r.progress.total.Store(r.expected())
	r.failures.say = r.progress.say
	c.dialer.reportOutages(r.progress.say)
	explainChange := e.watchClusterID(c)
	err := explainChange(r.poll(e, c, p))
	if r.group != nil {
		err = errors.Join(err, r.commit(e, c))
	}
	return err
}

func (r *reader) poll(e *env, c *client, p *printer) error {
	last, seen := time.Now(), r.fetches.n.Load()
	lastRecord := last
	for !r.finished() {
		r.o.discovery.poll(e.ctx, c)
		ctx, cancel := context.WithTimeout(e.ctx, 250*time.Millisecond)
		got := c.PollRecords(ctx, int(min(r.left, 10_000)))
		cancel()
		if e.ctx.Err() != nil {
			return e.ctx.Err()
		}
		n, err := r.take(c, p, got)
		if err := errors.Join(err, r.flush(c, p), c.dialer.login.checkTicket(e.timeout)); err != nil {
			return err
		}
		if n > 0 {
			lastRecord = time.Now()
			r.heldSince = time.Time{}
		} else if e.records.Idle > 0 && time.Since(lastRecord) >= e.records.Idle {
			return nil
		}
		if n > 0 || r.failures.last.After(last) { // a topic that was deleted and created again would seem to have ended
			last, seen = time.Now(), r.fetches.n.Load()
			continue
		}
		// Nothing is written that could fail: "sluice consume orders | head -1" would wait for the next record.
		if unheard(e.stdout) {
			return syscall.EPIPE
		}
		if r.bounded && time.Since(last) > idleEnd && (r.fetches.n.Load() >= seen+2 || r.group != nil && r.group.leavesToOthers(r.open)) {
			if done, err := r.ended(e, c); done || err != nil {
				return err
			}
			c.ForceMetadataRefresh()
			last, seen = time.Now(), r.fetches.n.Load()
		}
	}
	return nil
}

// expected returns an upper bound of the number of records to print, or 0 if there is none.
func (r *reader) expected() (n int64) {
	if !r.bounded {
		return r.o.count
	}
	for _, s := range r.open {
		n += s.To - s.From
	}
	return min(n, r.left)
}

// finished tells that all is printed that was asked for.
func (r *reader) finished() bool {
	return r.left == 0 || len(r.open) == 0 && (r.bounded || r.group == nil)
}

// take prints the records of one poll and gives their number, those that are not printed included.
func (r *reader) take(c *client, p *printer, got kgo.Fetches) (n int, err error) {
	err = c.explain(r.failures.check(got))
	got.EachPartition(func(t kgo.FetchTopicPartition) {
		for _, rec := range t.Records {
			n++
			if err == nil {
				err = r.one(c, p, &t.FetchPartition, rec)
			}
		}
	})
	return n, err
}

// flush writes the output of one poll. The group may commit those records only after that has succeeded.
func (r *reader) flush(c *client, p *printer) error {
	taken := r.taken
	r.taken = nil
	if err := p.flush(); err != nil {
		return err
	}

	for _, rec := range taken { // One call would sort them.
		c.MarkCommitRecords(rec)
	}
	return nil
}

// one prints a record if it is in the range, and closes the partition at the range's end.
func (r *reader) one(c *client, p *printer, fp *kgo.FetchPartition, rec *kgo.Record) error {
	k := ops.Partition{Topic: rec.Topic, Number: rec.Partition}
	span, open := r.open[k]
	if r.bounded && (!open || rec.Offset >= span.To) {
		r.close(c, k)
		return nil
	}
	if !rec.Attrs.IsControl() && r.left > 0 && (r.o.keep == nil || r.o.keep(rec)) {
		if err := p.add(fp, rec); err != nil {
			return err
		}
		r.left--
		r.progress.done.Add(1)
	}
	if open {
		span.From = rec.Offset + 1
		r.open[k] = span
	}
	if r.group != nil {
		r.taken = append(r.taken, rec)
	}
	if r.bounded && rec.Offset >= span.To-1 {
		r.close(c, k)
	}
	return nil
}

func (r *reader) close(c *client, k ops.Partition) {
	delete(r.open, k)
	c.PauseFetchPartitions(map[string][]int32{k.Topic: {k.Number}})
}

// commit saves what was printed, also after an interrupt.
func (r *reader) commit(e *env, c *client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(e.ctx), e.timeout)
	defer cancel()
	if err := retry.Do(ctx, func() error { return c.CommitMarkedOffsets(ctx) }); err != nil {
		return kafkaf("commit the offsets of group "+quoteText(r.o.group), err, "")
	}
	return nil
}

// fetchCounter counts the broker's answers to fetches.
type fetchCounter struct{ n atomic.Int64 }

// OnBrokerRead implements kgo.HookBrokerRead.
func (f *fetchCounter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration,
	err error) {
	if key == 1 && err == nil {
		f.n.Add(1)
	}
}
