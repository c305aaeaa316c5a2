package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	maxShareRecords = 500
	sharePollWait   = 250 * time.Millisecond
)

var ackTypes = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

func (o *consumeFlags) checkShare() error {
	_, validAck := ackTypes[o.ack]
	switch {
	case !o.share && o.ack != "":
		return usagef("--ack requires --share")
	case !o.share:
		return nil
	case o.group == "":
		return usagef("--share requires a group: add -g GROUP")
	case o.ack != "" && !validAck:
		return usagef("invalid --ack %q: must be accept, release or reject", o.ack)
	case o.placed:
		return usagef("-o cannot set an offset with --share; use the group setting share.auto.offset.reset, or run: "+
			"sluice group seek --share --to OFFSET --topic TOPIC %s", shellArg(o.group))
	case o.stable:
		return usagef("the isolation level of a share group is a group setting; run: "+
			"sluice config set group %s share.isolation.level=read_committed", shellArg(o.group))
	}
	return nil
}

// shareReader consumes as a member of a share group. It acknowledges a record only after printing it.
type shareReader struct {
	e       *env
	o       *consumeFlags
	printer *printer
	logs    offsets.Spans // when the command started
	left    int64         // records until -n is reached
	// getsAborted is true if the group may have the default isolation level, and the user has not asked for it.
	getsAborted bool
	halt        haltCheck
	// unconfirmed is the most recent error of an acknowledgement.
	unconfirmed atomic.Pointer[error]
}

func (e *env) consumeShare(o *consumeFlags, topics []string, p *printer) error {
	r := &shareReader{e: e, o: o, printer: p, left: cmp.Or(o.count, math.MaxInt64)}
	var c *client
	if err := e.admin(func(ctx context.Context, admin *client) (err error) {
		if err = r.prepare(ctx, admin, topics); err == nil {
			c, err = admin.successor(r.options(topics)...)
		}
		return err
	}); err != nil {
		return err
	}
	defer c.Close()

	if isPipe(e.stdout) && cmp.Or(o.ack, "accept") == "accept" {
		e.say("warning: a record is accepted when it enters the pipe, so it is lost if the reader fails; "+
			"to run a program for each job, use: sluice queue work %s -- PROGRAM", shellArg(o.group))
	}
	e.stderr = sharedWriter(e.stderr) // The client reports outages from its own goroutines.
	c.dialer.reportOutages(e.say)
	explainChange := e.watchClusterID(c)
	return c.explain(errors.Join(explainChange(r.poll(c)), r.flush(c)))
}

func (r *shareReader) options(topics []string) []kgo.Opt {
	o := r.o
	opts := []kgo.Opt{
		kgo.ShareGroup(o.group), kgo.ConsumeTopics(topics...), kgo.FetchMaxWait(sharePollWait), kgo.KeepRetryableFetchErrors(),
		kgo.ShareMaxRecords(int32(min(r.left, maxShareRecords))), kgo.MetadataMinAge(groupMetadataAge),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				r.unconfirmed.Store(&err)
			}
		}),
	}
	if o.count > 0 { // no prefetching, because every acquisition counts as a delivery
		opts = append(opts, kgo.ShareMaxRecordsStrict())
	}
	return opts
}

func isPipe(stream io.Writer) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// isListed reports whether a topic's acked retention waits for a group, which then starts at the first record.
func isListed(ctx context.Context, c *client, topic, group string) bool {
	listed, err := settings.Values(ctx, c.service(), []settings.Resource{settings.Topic(topic)}, config.AckedGroupsKey)
	return err == nil && slices.Contains(strings.Split(listed[topic], ","), group)
}

// prepare checks the cluster, the topics and the group, and warns if the group will skip existing records.
func (r *shareReader) prepare(ctx context.Context, c *client, topics []string) error {
	if err := c.groups().CheckShareSupport(ctx); err != nil {
		return err
	}
	g, err := groups.Lookup(ctx, c.service(), r.o.group, true)
	if err != nil {
		return err
	}
	if r.logs, err = offsets.Resolve(ctx, c.service(), offsets.Query{Topics: topics}); err != nil {
		return err
	}
	// A consumer may lack the right to read settings. It then gets no warning.
	settings, _ := c.groups().Settings(ctx, g.Name)
	startsAtEnd := slices.ContainsFunc(settings.Configs, func(s kadm.Config) bool {
		return s.Key == "share.auto.offset.reset" && s.MaybeValue() == "latest"
	})
	readsCommitted := slices.ContainsFunc(settings.Configs, func(s kadm.Config) bool {
		return s.Key == "share.isolation.level" && s.MaybeValue() == "read_committed"
	})
	if r.o.uncommitted && readsCommitted {
		return usagef("the share group reads only committed records; to change that for all its members, run: "+
			"sluice config set group %s share.isolation.level=read_uncommitted", shellArg(g.Name))
	}
	r.getsAborted = r.o.committed && deliversAborted(settings)
	for at, log := range r.logs {
		if g.Type == groupadmin.Missing && startsAtEnd && log.Start < log.End && !isListed(ctx, c, at.Topic, g.Name) {
			r.e.say("the new share group skips existing records (share.auto.offset.reset=latest); to receive them, "+
				"stop it and run: sluice group seek --to start %s", shellArg(g.Name))
			break
		}
	}
	return nil
}

func (r *shareReader) poll(c *client) error {
	failures := r.e.newPollFailures(r.o)
	for checked := time.Now(); r.left > 0; {
		if err := r.unconfirmed.Swap(nil); err != nil {
			r.e.say("an acknowledgement failed, so its records may be delivered again: %v", *err)
		}
		r.o.discovery.poll(r.e.ctx, c)
		ctx, cancel := context.WithTimeout(r.e.ctx, sharePollWait)
		got := c.PollRecords(ctx, int(min(r.left, maxShareRecords)))
		cancel()
		if err := cmp.Or(r.deliver(c, got), r.e.ctx.Err(), failures.check(got), c.dialer.login.checkTicket(r.e.timeout)); err != nil {
			return err
		}
		if r.left > 0 && unheard(r.e.stdout) {
			return syscall.EPIPE
		}
		if r.o.toEnd && time.Since(checked) >= sharePollWait {
			if done, err := r.drained(c); done || err != nil {
				return err
			}
			checked = time.Now()
		}
	}
	return nil
}

// deliver prints the records of one poll. If the output fails it releases them for another consumer.
func (r *shareReader) deliver(c *client, got kgo.Fetches) error {
	var aborted map[*kgo.Record]bool
	var err error
	if r.getsAborted {
		if aborted, err = r.abortedRecords(c, got); err != nil {
			c.MarkAcks(kgo.AckRelease)
			return cmp.Or(r.e.ctx.Err(), err)
		}
	}

	got.EachPartition(func(t kgo.FetchTopicPartition) {
		for _, rec := range t.Records {
			if aborted[rec] {
				rec.Ack(kgo.AckAccept)
				continue
			}
			err = cmp.Or(err, r.printer.add(&t.FetchPartition, rec))
			r.left--
		}
	})
	if err = cmp.Or(err, r.printer.flush()); err != nil {
		c.MarkAcks(kgo.AckRelease)
		return err
	}
	c.MarkAcks(ackTypes[cmp.Or(r.o.ack, "accept")])
	return nil
}

// drained reports whether the group has finished with all records that existed when the command started.
func (r *shareReader) drained(c *client) (bool, error) {
	ctx, cancel := context.WithTimeout(r.e.ctx, r.e.timeout)
	defer cancel()
	positions, err := c.groups().Positions(ctx, groupadmin.Group{Name: r.o.group, Type: groupadmin.Share})
	if err != nil {
		return false, err
	}
	unfinished := map[string][]int32{}
	var reached int64
	for k, log := range r.logs {
		reached += positions[k].Offset
		if at := positions[k]; max(at.Offset, log.Start) < log.End {
			unfinished[k.Topic] = append(unfinished[k.Topic], k.Number)
		}
	}
	return len(unfinished) == 0, r.halt.check(ctx, c, r.o.group, reached, unfinished)
}

// flush waits for the last acknowledgements, also after an interrupt.
func (r *shareReader) flush(c *client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.e.ctx), r.e.timeout)
	defer cancel()
	err := c.FlushAcks(ctx)
	if failed := r.unconfirmed.Load(); failed != nil {
		err = *failed
	}
	return kafkaf("the last records were not acknowledged and may be delivered again", err, "")
}
