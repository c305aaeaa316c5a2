package share

import (
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
)

// DeleteGroup deletes all state of a group. It succeeds if there is none.
func (s *Service) DeleteGroup(group string, done func(error)) {
	s.list(group, nil, func(entries []state.Entry, err error) {
		if err != nil || len(entries) == 0 {
			done(err)
			return
		}
		s.deleteState(group, kafkaproto.TopicID{}, entries, done)
	})
}

// list reads the entries of a group that follow the known ones.
func (s *Service) list(group string, known []state.Entry, done func([]state.Entry, error)) {
	r := state.Request{Op: state.List, Key: state.Key{Group: group}}
	if len(known) > 0 {
		r.ID = known[len(known)-1].ID
	}
	s.send(r, func(resp state.Response) {
		switch known = append(known, resp.Entries...); {
		case resp.Err != nil && !errors.Is(resp.Err, state.ErrNoState):
			done(nil, coordinatorError(resp.Err))
		case resp.More:
			s.list(group, known, done)
		default:
			done(known, nil)
		}
	})
}

// coordinatorError keeps a client from taking a failure of the share coordinator for a move of its group coordinator.
func coordinatorError(err error) error {
	if route.Unavailable(err) {
		return kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the share coordinator is unavailable: %v", err)
	}
	return err
}

// deleteState deletes the entries of a topic, or of all topics if the id is zero, and notifies their leaders.
func (s *Service) deleteState(group string, topic kafkaproto.TopicID, entries []state.Entry, done func(error)) {
	s.send(state.Request{Op: state.Delete, Key: state.Key{Group: group, ID: kafkaproto.PartitionID{Topic: topic}}}, func(resp state.Response) {
		if resp.Err != nil && !errors.Is(resp.Err, state.ErrNoState) {
			done(coordinatorError(resp.Err))
			return
		}
		route.Gather(entries, func(e state.Entry, notified func(state.Response)) {
			s.send(state.Request{Op: state.Load, Key: state.Key{Group: group, ID: e.ID}}, notified)
		}, func([]state.Response) { done(nil) })
	})
}

// reset sets a start offset and notifies the leader. A leader that misses this is fenced at its next checkpoint, and
// notified by the coordinator's next sweep.
func (s *Service) reset(key state.Key, start kafkaproto.Offset, mark int64, done func(error)) {
	head := state.Head{LeaderEpoch: kafkaproto.NoEpoch, Progress: state.Progress{Start: start}, Partitions: s.partitionCount(key.ID.Topic)}
	if s.marksResets(key.ID.Topic) {
		head.Sequence = mark
	}
	s.send(state.Request{Op: state.Reset, Key: key, Head: head}, func(resp state.Response) {
		if resp.Err != nil {
			done(coordinatorError(resp.Err))
			return
		}
		s.send(state.Request{Op: state.Load, Key: key}, func(state.Response) { done(nil) })
	})
}

func findEntry(sorted []state.Entry, id kafkaproto.PartitionID) (int, bool) {
	return slices.BinarySearchFunc(sorted, id, func(e state.Entry, id kafkaproto.PartitionID) int { return state.CompareIDs(e.ID, id) })
}

func entriesOf(sorted []state.Entry, topic kafkaproto.TopicID) []state.Entry {
	from, _ := findEntry(sorted, kafkaproto.PartitionID{Topic: topic})
	to, _ := findEntry(sorted, kafkaproto.PartitionID{Topic: topic, Partition: math.MaxInt32})
	return sorted[from:to]
}

// lag returns the number of offsets in a log that are unfinished or were not read yet.
func lag(p state.Progress, logStart, logEnd kafkaproto.Offset) int64 {
	return min(p.Unfinished+int64(max(0, logEnd-p.End)), int64(logEnd-logStart))
}
