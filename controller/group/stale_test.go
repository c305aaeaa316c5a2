package group

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/coord/coordtest"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

var staleCodes = []int16{
	kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code, kerr.IllegalGeneration.Code,
	kerr.FencedMemberEpoch.Code, kerr.StaleMemberEpoch.Code, kerr.GroupIDNotFound.Code,
}

// replay is a churning group that also receives the requests that its members would have sent earlier.
type replay struct {
	*churn
	earlier []testMember

	omitted    map[int]bool // the steps whose requests are not sent
	rejected   map[int]bool
	transcript []string
}

func runReplay(t *testing.T, seed uint64, omitted map[int]bool) *replay {
	mixes := [][]shard.Type{{shard.Classic}, {shard.Consumer}, {shard.Share}, {shard.Consumer, shard.Classic}}
	c := &churn{shardRig: newShardRig(t, feature.Level3, nil), random: rand.New(rand.NewPCG(seed, 0)), protocols: mixes[seed%4]}
	r := &replay{churn: c, omitted: omitted, rejected: map[int]bool{}}
	for i := range 2 + c.random.IntN(3) {
		c.members = append(c.members, c.newMember(i))
	}

	for step := range 300 {
		slot := c.random.IntN(len(c.members))
		switch m, n := c.members[slot], c.random.IntN(100); {
		case n < 35:
			r.delayed(step)
		case n < 38:
			c.advance(c.random.Int64N(40_000))
		case n < 43:
			if n < 41 { // otherwise it crashes
				m.leave(c.shardRig)
			}
			c.members[slot] = c.newMember(slot)
		case n < 50:
			c.submit(r.commit(m, nil))
		default:
			c.advance(500)
			m.poll(c.shardRig)
			if m.id != "" && m.epoch > 0 {
				r.earlier = append(r.earlier, *m)
			}
		}
		r.noteState()
	}

	for ticket := range c.ticket + 1 {
		r.note(c.replies[ticket])
	}
	r.note(c.log)
	return r
}

func (r *replay) note(v any) {
	text, err := json.Marshal(v)
	r.must(err)
	r.transcript = append(r.transcript, string(text))
}

func (r *replay) noteState() {
	var sessions []shard.Session
	if g := r.machine.find("g"); g != nil {
		sessions = g.Sessions()
	}
	slices.SortFunc(sessions, func(a, b shard.Session) int { return strings.Compare(a.Member, b.Member) })
	r.note([]any{sessions, r.machine.Deadline(), r.machine.env.Timers.Len(), len(r.log), len(r.replies)})
}

func (r *replay) commit(m *testMember, p *coord.Producer) *commitInput {
	return &commitInput{
		version: commitKnowsGroup, group: "g", member: m.id, instance: m.instance, generation: m.epoch, retention: -1, producer: p,
		partitions: []shard.CommitPartition{{Topic: "t", TopicID: r.image.Topic("t").ID, Offset: kafkaproto.Offset(r.ticket)}},
	}
}

// delayed sends a request of an earlier state of some member. One that is accepted is part of both runs.
func (r *replay) delayed(step int) {
	if len(r.earlier) == 0 {
		return
	}
	m := r.earlier[r.random.IntN(len(r.earlier))]
	kind := r.random.IntN(6)
	if r.omitted[step] {
		r.ticket++
		return
	}

	switch {
	case kind == 0:
		r.submit(r.commit(&m, nil))
	case kind == 1:
		r.submit(r.commit(&m, &coord.Producer{ID: 7}))
	case kind == 2:
		r.submit(&fetchInput{group: "g", member: &m.id, epoch: m.epoch})
	case kind == 3:
		m.leave(r.shardRig)
	case kind == 4 && m.protocol == shard.Classic:
		r.submit(syncStep(&classic.SyncRequest{Group: "g", Member: m.id, Instance: m.instance, Generation: m.epoch}, nil))
	default:
		r.submit(m.request(r.shardRig))
	}

	if slices.Contains(staleCodes, codeOfReply(r.replies[r.ticket])) {
		r.rejected[step] = true
		delete(r.replies, r.ticket)
	}
}

func codeOfReply(reply any) int16 {
	switch reply := reply.(type) {
	case error:
		return kafkaproto.Code(reply)
	case int16:
		return reply
	case []int16:
		return reply[0]
	case *kmsg.JoinGroupResponse:
		return reply.ErrorCode
	case *kmsg.SyncGroupResponse:
		return reply.ErrorCode
	}
	return 0
}

// TestStaleRequestsChangeNothing checks C7: a run gives the same transcript without the requests that it has rejected.
// Package streams has the same test for its protocol.
func TestStaleRequestsChangeNothing(t *testing.T) {
	rejected := 0
	for seed := range tier.Of(t, 80, 1).Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			disturbed := runReplay(t, seed, nil)
			quiet := runReplay(t, seed, disturbed.rejected)
			for i, got := range disturbed.transcript {
				if got != quiet.transcript[i] {
					t.Fatalf("line %d is %.2000s\nwithout stale requests %.2000s", i, got, quiet.transcript[i])
				}
			}
			rejected += len(disturbed.rejected)
		})
	}
	if rejected == 0 {
		t.Error("no request was stale")
	}
}

// TestRemovedMembersAreNotCharged sends more requests of removed members than their user has room for, and then a new join.
func TestRemovedMembersAreNotCharged(t *testing.T) {
	type request func(s *Service, c Client, member string, epoch int32) (code int16)
	for name, send := range map[string]request{
		"classic": func(s *Service, c Client, member string, epoch int32) (code int16) {
			req := validJoin("g")
			if epoch > 0 {
				req.MemberID = member
			}
			req.Version = classic.JoinKnownID
			s.Join(c, req, func() {}, func(resp *kmsg.JoinGroupResponse) { code = resp.ErrorCode })
			return code
		},
		"consumer": func(s *Service, c Client, member string, epoch int32) (code int16) {
			req := &kmsg.ConsumerGroupHeartbeatRequest{
				Group: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}
			s.ConsumerHeartbeat(c, req, nil, func(resp *kmsg.ConsumerGroupHeartbeatResponse) { code = resp.ErrorCode })
			return code
		},
		"share": func(s *Service, c Client, member string, epoch int32) (code int16) {
			req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
			if epoch > 0 {
				req.SubscribedTopicNames = []string{"wide"}
			}
			s.ShareHeartbeat(c, req, func(resp *kmsg.ShareGroupHeartbeatResponse) { code = resp.ErrorCode })
			return code
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newShardRig(t, feature.Level3, nil)
			r.createTopic("wide", 100)
			o := r.options
			o.Clock, o.Logger, o.Config = clock.NewManual(time.UnixMilli(1e6)), slog.New(slog.DiscardHandler), DefaultConfig()
			o.Random = &counting{}
			o.Topics = func() Topics { return image{OffsetsTopic: {id: kafkaproto.TopicID{1}, partitions: 1}} }
			o.Open = func(int32) (coord.Log, error) { return coordtest.NewLog(true), nil }
			s := New(o)
			defer s.Close()

			c := Client{User: &usage.User{Name: "User:a", Limit: 20_000, Warn: func(error) {}}}
			want := send(s, c, "first", 0)
			for i := range 50 {
				if got := send(s, c, fmt.Sprint("removed-", i), 1); got != kerr.UnknownMemberID.Code {
					t.Fatalf("removed member %d got %s", i, code(got))
				}
			}
			if got := send(s, c, "second", 0); got != want || got == kerr.PolicyViolation.Code {
				t.Errorf("the next join got %s, the first %s", code(got), code(want))
			}
		})
	}
}
