package acked

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
)

var partition = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{15: 7}, Partition: 2}

func at(offset kafkaproto.Offset, share bool) Positions {
	return Positions{partition: {{history.Position{Offset: offset}, share}}}
}

// TestPlanDeletesExactlyFinishedRecords compares plan with a decision for each record.
func TestPlanDeletesExactlyFinishedRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(limit int) kafkaproto.Offset {
			return kafkaproto.Offset(rapid.IntRange(0, limit).Draw(t, "offset"))
		}
		log := logBounds{start: draw(3)}
		log.lastStable = log.start + draw(10)
		log.highWatermark = log.lastStable + draw(3)
		lostFrom := map[string]kafkaproto.Offset{}
		log.cut = func(group string, p position) kafkaproto.Offset {
			if from, lost := lostFrom[group]; lost {
				return from
			}
			return p.Offset
		}
		groups := []string{"a", "b", "c"}[:draw(3)]
		readings, finished, blocking := map[string]reading{}, map[kafkaproto.Offset]int{}, 0
		for _, g := range groups {
			position := draw(int(log.highWatermark))
			switch rapid.IntRange(0, 10).Draw(t, "kind") {
			case 5: // not read
			case 6:
				readings[g], blocking = reading{}, blocking+1
			case 7:
				readings[g], blocking = reading{at(position, false), kerr.NotCoordinator}, blocking+1
			case 8:
				readings[g], blocking = reading{positions: at(log.highWatermark+1, false)}, blocking+1
			case 9, 10: // the log has lost the offsets from position on
				share := rapid.Bool().Draw(t, "share")
				readings[g], lostFrom[g] = reading{positions: at(log.highWatermark, share)}, position
				if !share && max(position, log.start) < log.highWatermark {
					blocking++
					continue
				}
				for offset := range position {
					finished[offset]++
				}
			default:
				readings[g] = reading{positions: at(position, false)}
				for offset := range position {
					finished[offset]++
				}
			}
		}
		want := log.start
		for len(groups) > 0 && want < log.lastStable && finished[want] == len(groups) {
			want++
		}
		if log.start == log.lastStable {
			blocking = 0
		}
		if got, blockers := plan(partition, log, groups, readings); got != want || len(blockers) != blocking {
			t.Fatalf("got start %d and blockers %v, want %d and %d blockers", got, blockers, want, blocking)
		}
	})
}

func TestRoundBoundsConcurrentReads(t *testing.T) {
	for _, groups := range []int{0, 1, 10 * maxConcurrentReads} {
		r := newRound()
		for i := range groups {
			r.groups = append(r.groups, fmt.Sprint(i))
		}
		synctest.Test(t, func(t *testing.T) {
			var reading atomic.Int64
			r.readAll(t.Context(), func(context.Context, string, []kafkaproto.PartitionID) (Positions, error) {
				if n := reading.Add(1); n > maxConcurrentReads {
					t.Errorf("%d concurrent reads", n)
				}
				defer reading.Add(-1)
				time.Sleep(time.Second)
				return Positions{}, nil
			})
		})
		for _, group := range r.groups {
			if r.readings[group].positions == nil {
				t.Errorf("group %s of %d has no reading", group, groups)
			}
		}
	}
}

func TestRollIsDue(t *testing.T) {
	last := lastRoll{end: 100}
	for name, c := range map[string]struct{ got, want bool }{
		"large":           {last.due(0, 101, 200, rollBytes), true},
		"old":             {last.due(rollAge, 101, 200, 1), true},
		"small and young": {last.due(rollAge-1, 101, 200, rollBytes-1), false},
		"backlog":         {last.due(rollAge, 100, 200, rollBytes), false},
		"empty":           {last.due(rollAge, 200, 200, rollBytes), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: due is %t", name, c.got)
		}
	}
}

func decodeResponse(body []byte) (Positions, error) {
	resp, err := methodOffsets.Response.Decode(body)
	if err != nil {
		return nil, err
	}
	return positionsOf(resp)
}

// TestWireFormat pins methodOffsets at feature level 3.
func TestWireFormat(t *testing.T) {
	const topic = "00000000000000000000000000000007"
	const request = "02026700ffffffff02" + topic + "020000000200000000"
	const response = "0000000002026702" + topic + "0200000002000000000000002a00000000000000000000000000"
	body, _ := methodOffsets.Request.Encode(requestFor("g", []kafkaproto.PartitionID{partition}))
	if got := hex.EncodeToString(body); got != request {
		t.Errorf("request %s", got)
	}
	body, _ = hex.DecodeString(response)
	if got, err := decodeResponse(body); err != nil || !reflect.DeepEqual(got, at(42, false)) {
		t.Errorf("response %v, %v", got, err)
	}
	if _, err := decodeResponse(body[:20]); err == nil {
		t.Error("a truncated response was accepted")
	}
	moved := kmsg.OffsetFetchResponse{
		Version: offsetFetchVersion, Groups: []kmsg.OffsetFetchResponseGroup{{ErrorCode: kerr.NotCoordinator.Code}},
	}
	if _, err := decodeResponse(moved.AppendTo(nil)); !errors.Is(err, kerr.NotCoordinator) {
		t.Errorf("got %v, want NOT_COORDINATOR", err)
	}
}
