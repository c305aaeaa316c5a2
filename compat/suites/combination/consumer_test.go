//go:build synctests

package combination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	// earliest and latest are the timestamps of ListOffsets for the two values of auto.offset.reset.
	earliest, latest = -2, -1
	toEnd            = math.MaxInt
)

// consumer is the only member of a user's group. It sends the requests of Kafka's clients itself, because franz-go's consumer
// commits its own epochs, resets by time, and cannot tell when it has reached the end.
type consumer struct {
	user
	group, topic     string
	listed           bool            // in retention.acked.groups
	startAt, resetTo int64           // without a committed offset, and after OFFSET_OUT_OF_RANGE
	commits          map[int32]int64 // the last acknowledged ones
	finished         map[int32]int64 // the highest ones
	home             *site.Site      // where she has first committed
	known            int             // the partitions that the topic had then
	*session
}

// session is one run of a consumer. After an error, every further step does nothing.
type session struct {
	site             *site.Site
	client           *kgo.Client
	assigned, online []int32 // She reads only the partitions that are online.
	member           string
	generation       int32
	positions        map[int32]*position
	highest          map[int32]int64 // of its commits, which may have let acked retention delete before a seek back

	answers  []answer
	received []receipt
	err      error
}

// position is where a consumer continues in a partition.
type position struct {
	offset, first          int64 // first is the offset at which it has started
	ofRecord, fetchedEpoch int32
}

// answer is an offset that OffsetFetch has returned, with the last commit (or -1) and the highest one at that time.
type answer struct {
	partition                int32
	offset, commit, finished int64
}

func newConsumer(u user, topic string, listed bool) *consumer {
	return &consumer{
		user: u, group: u.name + "." + topic, topic: topic, listed: listed, startAt: earliest, resetTo: latest,
		commits: map[int32]int64{}, finished: map[int32]int64{},
	}
}

// runConsumers gives each consumer a session, in parallel.
func (c *cell) runConsumers(all []*consumer, read func(*consumer)) {
	client, topics := c.connector()(), c.layout(c.Site)
	defer client.Close()
	var running sync.WaitGroup
	for _, each := range all {
		each.session = &session{site: c.Site, client: client, highest: map[int32]int64{}}
		for _, p := range topics[each.topic].Partitions.Sorted() {
			if each.assigned = append(each.assigned, p.Partition); !c.mayBeOffline(p) {
				each.online = append(each.online, p.Partition)
			}
		}
		running.Go(func() {
			each.start()
			read(each)
			each.stop()
		})
	}
	running.Wait()
}

func byHabit(c *consumer) { c.read(c) }

// step repeats a request until it succeeds.
func (c *consumer) step(name string, try func(context.Context) error) {
	if c.err != nil {
		return
	}
	if err := within(func() error {
		ctx, cancel := context.WithTimeout(c.site.T.Context(), 5*time.Second)
		defer cancel()
		return try(ctx)
	}); err != nil {
		c.err = fmt.Errorf("%s: %w", name, err)
	}
}

func (c *consumer) join(ctx context.Context) error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{c.topic}}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.MemberID, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = c.group, c.member, "consumer", 6000, 1000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
	joined, err := join.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	c.member, c.generation = joined.MemberID, joined.Generation
	if err = kerr.ErrorForCode(joined.ErrorCode); errors.Is(err, kerr.MemberIDRequired) {
		return c.join(ctx)
	} else if err != nil {
		c.member = ""
		return err
	}
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: c.topic, Partitions: c.assigned}}}
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.MemberID, req.Generation, req.ProtocolType, req.Protocol = c.group, c.member, c.generation, joined.ProtocolType, joined.Protocol
	req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: c.member, MemberAssignment: assignment.AppendTo(nil)}}
	synced, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

// start joins the group, and asks for the offsets of all its partitions in one request.
func (c *consumer) start() {
	c.step("JoinGroup", c.join)
	c.step("OffsetFetch", func(ctx context.Context) error {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group, req.RequireStable, req.Topics = c.group, true, []kmsg.OffsetFetchRequestTopic{{Topic: c.topic, Partitions: c.assigned}}
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil || len(resp.Topics) != 1 {
			return cmp.Or(err, errors.New("the response lacks the topic"))
		}
		var answers []answer
		c.positions = map[int32]*position{}
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				return kerr.ErrorForCode(p.ErrorCode)
			}
			commit, known := c.commits[p.Partition]
			if !known {
				commit = -1
			}
			answers = append(answers, answer{p.Partition, p.Offset, commit, c.finished[p.Partition]})
			c.positions[p.Partition] = &position{p.Offset, p.Offset, p.LeaderEpoch, p.LeaderEpoch}
		}
		slices.SortFunc(answers, func(a, b answer) int { return cmp.Compare(a.partition, b.partition) })
		c.answers = append(c.answers, answers...)
		return nil
	})
	c.atLeaders("ListOffsets", func(ctx context.Context, leader *kgo.Broker, _ kadm.TopicID, n int32) (err error) {
		if at := c.positions[n]; at.offset < 0 {
			at.offset, err = c.listOffset(ctx, leader, n, c.startOf(n))
			at.first = at.offset
		}
		return err
	})
}

// startOf is her auto.offset.reset for a partition without an offset. It is latest for one that was added after her first
// commit, so that she skips its records unless the coordinator starts her at the beginning. A copy may have older offsets.
func (c *consumer) startOf(n int32) int64 {
	hasOffset := func(a answer) bool { return a.offset >= 0 }
	if c.site == c.home && int(n) >= c.known && slices.ContainsFunc(c.answers, hasOffset) {
		return latest
	}
	return c.startAt
}

func (c *consumer) stop() {
	c.step("LeaveGroup", func(ctx context.Context) error {
		req := kmsg.NewPtrLeaveGroupRequest()
		req.Group, req.Members = c.group, []kmsg.LeaveGroupRequestMember{{MemberID: c.member}}
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	c.member = ""
}

func (c *consumer) restart() {
	c.stop()
	c.start()
}

// atLeaders is a step for each partition that is online.
func (c *consumer) atLeaders(name string, try func(context.Context, *kgo.Broker, kadm.TopicID, int32) error) {
	for _, n := range c.online {
		c.step(fmt.Sprint(name, " of partition ", n), func(ctx context.Context) error {
			topics, err := kadm.NewClient(c.client).ListTopics(ctx, c.topic)
			p, exists := topics[c.topic].Partitions[n]
			if err != nil || !exists || p.Leader < 0 {
				return cmp.Or(err, errors.New("no leader"))
			}
			return try(ctx, c.client.Broker(int(p.Leader)), topics[c.topic].ID, n)
		})
	}
}

func (c *consumer) listOffset(ctx context.Context, leader *kgo.Broker, n int32, timestamp int64) (int64, error) {
	p, req := kmsg.NewListOffsetsRequestTopicPartition(), kmsg.NewPtrListOffsetsRequest()
	p.Partition, p.Timestamp = n, timestamp
	req.IsolationLevel, req.Topics = 1, []kmsg.ListOffsetsRequestTopic{{Topic: c.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return -1, err
	}
	return resp.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// poll receives up to a number of committed records from each partition.
func (c *consumer) poll(limit int) {
	counts := map[int32]int{}
	c.atLeaders("Fetch", func(ctx context.Context, leader *kgo.Broker, id kadm.TopicID, n int32) error {
		for at, waits := c.positions[n], false; counts[n] < limit; {
			from := at.offset
			got, err := fetchCommitted(ctx, leader, id, partition{c.topic, n}, from, waits)
			if err != nil {
				return err
			}
			if got.ErrorCode == kerr.OffsetOutOfRange.Code {
				if err := c.reset(ctx, leader, n); err != nil {
					return err
				}
				continue
			}
			if got.ErrorCode != 0 {
				return kerr.ErrorForCode(got.ErrorCode)
			}
			part, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()},
				got, kgo.DefaultDecompressor(), nil)
			if part.Err != nil {
				return part.Err
			}
			for _, r := range part.Records {
				if counts[n] == limit {
					return nil
				}
				c.received = append(c.received, receipt{lane: lane{partition: partition{c.topic, n}}, offset: r.Offset, value: string(r.Value)})
				counts[n], at.offset, at.ofRecord = counts[n]+1, r.Offset+1, r.LeaderEpoch
			}
			if at.offset = next; max(next, got.LogStartOffset) >= got.LastStableOffset {
				return nil
			}
			if next == from && waits {
				return fmt.Errorf("no progress at offset %d of %d", from, got.LastStableOffset)
			}
			waits = next == from
		}
		return nil
	})
}

// reset follows auto.offset.reset below the log start. Only a deposed leader may end before her offset, so she asks again then.
func (c *consumer) reset(ctx context.Context, leader *kgo.Broker, n int32) error {
	at := c.positions[n]
	if start, err := c.listOffset(ctx, leader, n, earliest); err != nil || at.offset >= start {
		return cmp.Or(err, fmt.Errorf("offset %d is out of range", at.offset))
	}
	offset, err := c.listOffset(ctx, leader, n, c.resetTo)
	if err == nil {
		at.offset = offset
	}
	return err
}

func (c *consumer) seek(to func(position) int64) {
	for i := 0; i < len(c.online) && c.err == nil; i++ {
		at := c.positions[c.online[i]]
		at.offset = to(*at)
	}
}

// seekGroup moves the stopped group with sluice group seek, which needs the leader of every partition.
func (c *consumer) seekGroup(by int) {
	if len(c.online) == len(c.assigned) {
		c.step("group seek", func(context.Context) error {
			return c.site.Try(fmt.Sprintf("group seek %s --topic %s --by=%d --timeout=5s", c.group, c.topic, by)).Err()
		})
		clear(c.commits)
	}
}

func (c *consumer) commit() {
	c.step("OffsetCommit", func(ctx context.Context) error {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.MemberID, req.Generation, req.Topics = c.group, c.member, c.generation, []kmsg.OffsetCommitRequestTopic{{Topic: c.topic}}
		for _, n := range c.online {
			at, p := c.positions[n], kmsg.NewOffsetCommitRequestTopicPartition()
			if p.Partition, p.Offset, p.LeaderEpoch = n, at.offset, at.ofRecord; c.epoch != nil {
				p.LeaderEpoch = c.epoch(at.ofRecord, at.fetchedEpoch)
			}
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
		}
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode != 0 { // She sends no heartbeats, so a fault can end her membership.
				return errors.Join(kerr.ErrorForCode(p.ErrorCode), c.join(ctx))
			}
			if c.home == nil {
				c.home, c.known = c.site, len(c.assigned)
			}
			offset := c.positions[p.Partition].offset
			c.commits[p.Partition], c.finished[p.Partition] = offset, max(offset, c.finished[p.Partition])
			c.highest[p.Partition] = max(offset, c.highest[p.Partition])
		}
		return nil
	})
}

func (c *consumer) finish() {
	c.poll(toEnd)
	c.commit()
}

// awaitRetention waits for a round of acked retention, if that follows this group.
func (c *consumer) awaitRetention() {
	if c.listed {
		time.Sleep(1200 * time.Millisecond)
	}
}
