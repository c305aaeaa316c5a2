package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// deletedAfter is the time after which an unknown topic counts as deleted. A broker may learn of a new topic late.
// Distance adds only a few round trips to that delay.
const deletedAfter = 5 * time.Second

// ErrDeleted ends a worker whose topic is gone, or has another id.
var ErrDeleted = errors.New("the topic was deleted")

// member is the membership in the share group.
type member struct {
	client       *kgo.Client
	group, topic string
	id           string
	topicID      [16]byte

	epoch    int32
	assigned []int32
	missed   bool // a response may be lost, so the next heartbeat asks for the assignment

	unknownSince time.Time // the first of the consecutive responses without the topic
}

// heartbeat returns the time until the next one.
func (m *member) heartbeat(ctx context.Context) (time.Duration, error) {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	if req.GroupID, req.MemberID, req.MemberEpoch = m.group, m.id, m.epoch; m.epoch == 0 || m.missed {
		req.SubscribedTopicNames = []string{m.topic}
	}
	resp, err := req.RequestWith(ctx, m.client)
	if err == nil {
		err = failure(resp.ErrorCode, resp.ErrorMessage)
	}
	if m.missed = err != nil; errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) {
		m.epoch = 0
		return failurePause, nil
	} else if err != nil {
		return failurePause, fmt.Errorf("share group %s: %w", m.group, err)
	}
	if m.epoch = resp.MemberEpoch; resp.Assignment != nil {
		m.assigned = nil
		for _, t := range resp.Assignment.TopicPartitions {
			m.assigned = append(m.assigned, t.Partitions...)
		}
	}
	if len(m.assigned) == 0 {
		return failurePause, nil
	}
	return max(units.Duration(resp.HeartbeatIntervalMillis, time.Millisecond), failurePause), nil
}

// layout returns the assigned partitions by their leaders.
func (m *member) layout(ctx context.Context) (map[int32][]int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &m.topic}}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil || len(resp.Topics) == 0 || resp.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		m.unknownSince = time.Time{}
	} else if m.unknownSince = cmp.Or(m.unknownSince, time.Now()); time.Since(m.unknownSince) >= deletedAfter {
		err = ErrDeleted
	}
	if err != nil {
		return nil, err
	}
	layout := make(map[int32][]int32)
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, fmt.Errorf("topic %s: %w", m.topic, err)
		} else if t.TopicID != m.topicID {
			return nil, ErrDeleted
		}
		for _, p := range t.Partitions {
			if p.Leader >= 0 && slices.Contains(m.assigned, p.Partition) {
				layout[p.Leader] = append(layout[p.Leader], p.Partition)
			}
		}
	}
	return layout, nil
}

// update is news from the membership. A nil layout leaves the last one in force.
type update struct {
	layout map[int32][]int32
	err    error
}

// run sends an update after each heartbeat, and sooner after a signal on stale. It leaves the group when ctx ends.
func (m *member) run(ctx context.Context, stale <-chan struct{}, updates chan<- update) {
	for ctx.Err() == nil {
		wait, beatErr := m.heartbeat(ctx)
		layout, err := m.layout(ctx)
		if err != nil || len(layout) == 0 {
			wait = failurePause
		}
		select {
		case updates <- update{layout, errors.Join(beatErr, err)}:
		case <-ctx.Done():
		}
		due := time.After(wait)
		task.Pause(clock.System, failurePause, ctx.Done())
		select {
		case <-due:
		case <-stale:
		case <-ctx.Done():
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	m.epoch, m.missed = closeEpoch, false
	_, _ = m.heartbeat(ctx) // otherwise the member's session times out
}
