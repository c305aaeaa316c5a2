package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const dayMs = 24 * 3600 * 1000

// logRig is a growingRig with the default settings, whose coordinator can ask for the bounds of logs.
type logRig struct {
	growingRig
	// logs has the partitions that are not empty, of every topic.
	logs map[int32]LogBounds
	// leaderless makes every request for bounds fail.
	leaderless bool
	requests   int
}

func newLogRig(t *testing.T, level feature.Level, protocol shard.Type) *logRig {
	r := &logRig{growingRig: growingRig{shardRig: newShardRig(t, level, nil), protocol: protocol}, logs: map[int32]LogBounds{}}
	r.options.Permanent = func(group, _ string) bool { return group == "permanent" }
	r.prepare = func(m *Machine) {
		m.cfg = ConfigOf(r.options.Settings.Broker())
		m.withBounds = func(partitions []kafkaproto.PartitionID, then func(Bounds)) {
			r.requests++
			bounds := r.bounds(partitions)
			r.later = append(r.later, func() { then(bounds) })
		}
	}
	r.reload()
	return r
}

func (r *logRig) bounds(partitions []kafkaproto.PartitionID) Bounds {
	bounds := Bounds{}
	for _, p := range partitions {
		if !r.leaderless {
			bounds[p] = r.logs[p.Partition]
		}
	}
	return bounds
}

// commitAlone commits for a group without members, as a user, and reports whether the coordinator has accepted that.
func (r *logRig) commitAlone(u *usage.User, group, topic string, offset kafkaproto.Offset, partitions int32) bool {
	in := &commitInput{version: 9, group: group, generation: -1, retention: -1, user: u}
	for p := range partitions {
		in.partitions = append(in.partitions, shard.CommitPartition{Topic: topic, TopicID: r.image.Topic(topic).ID, Partition: p, Offset: offset})
	}

	codes, _ := r.replies[r.submit(in)].([]int16)
	clear(r.replies)
	return slices.Equal(codes, make([]int16, partitions))
}

// mirror creates a mirror and its copy of a topic with three partitions.
func (r *logRig) mirror(topic string) {
	r.execute(meta.ChangeMirror{Mirror: meta.Mirror{Name: "m", State: mirrors.Active, Pattern: ".*", Source: mirrors.Source{Brokers: []string{"a:9092"}}}})
	r.execute(meta.SyncMirror{Mirror: "m", Version: r.image.Mirror("m").Version, Topic: topic, Partitions: 3})
}

func (r *logRig) promote() {
	m := *r.image.Mirror("m")
	m.State = mirrors.Promoted
	r.execute(meta.ChangeMirror{Mirror: m})
}

func (r *logRig) wantGroups(want ...string) {
	r.Helper()
	if got := r.machine.sortedGroups(); !slices.Equal(got, want) {
		r.Fatalf("the groups are %q, want %q", got, want)
	}
}

func TestOffsetsLastUntilTheLogStartHasPassedThem(t *testing.T) {
	for _, protocol := range []shard.Type{shard.Classic, shard.Consumer} {
		r := newLogRig(t, feature.Level14, protocol)
		r.logs = map[int32]LogBounds{0: {0, 9}, 1: {0, 9}, 2: {0, 9}, 3: {0, 9}}
		r.start()
		r.commit(0, 7)
		r.commit(1, 9)
		r.stop()
		r.commitAlone(nil, "manual", "t", 9, 2)
		r.commitAlone(nil, "permanent", "t", 0, 1)
		if at := r.machine.deadlines("g").OffsetsMs; at != 0 {
			t.Errorf("the offsets are said to expire at %d", at)
		}

		r.logs[0], r.logs[1] = LogBounds{20, 20}, LogBounds{9, 9}
		r.advance(400 * dayMs)
		r.failOver()
		r.advance(dayMs)
		r.wantGroups("g", "manual", "permanent")

		r.logs[1], r.leaderless = LogBounds{10, 20}, true
		r.advance(dayMs)
		if got := r.fetch(0, 1); !slices.Equal(got, []kafkaproto.Offset{7, 9}) {
			t.Errorf("without a leader, the offsets are %v", got)
		}

		r.leaderless = false
		r.commitAlone(nil, "recent", "t", 0, 1)
		r.advance(dayMs)
		r.wantGroups("permanent", "recent")
	}
}

func TestOffsetsThatDecideOnAnAddedPartitionLast(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Classic)
	r.logs = map[int32]LogBounds{0: {20, 30}, 1: {0, 9}, 2: {0, 9}, 3: {0, 9}}
	r.start()
	r.commit(0, 7)
	r.stop()
	r.grow(5)
	r.advance(8 * dayMs)
	r.want(-1, 0)
}

func TestExplicitRetentionExpiresOffsets(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Classic)
	r.commit(0, 7)
	r.submit(&commitInput{group: "own", generation: -1, retention: dayMs, partitions: []shard.CommitPartition{{Topic: "t"}}})
	r.advance(8 * dayMs)
	r.wantGroups("g")

	r.options.Settings = config.NewResolver(r.env.Static.With("test", map[string]string{"offsets.retention.minutes": "10080"}))
	r.reload()
	r.advance(dayMs)
	r.wantGroups()
}

func TestCopiedOffsetsExpireUntilThePromotion(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Classic)
	r.mirror("u")
	copyOffset := func(group string) {
		r.submit(&commitInput{group: group, generation: -1, retention: -1, seek: true, copies: true, mirrored: true, partitions: []shard.CommitPartition{
			{Topic: "u", TopicID: r.image.Topic("u").ID, Offset: 7},
		}})
	}

	copyOffset("copy")
	r.commitAlone(nil, "local", "u", 7, 1)
	r.advance(6 * dayMs)
	r.wantGroups("copy", "local")
	r.advance(2 * dayMs)
	r.wantGroups("local")

	copyOffset("promoted")
	r.promote()
	r.advance(8 * dayMs)
	r.wantGroups("local", "promoted")
}

func TestAbandonedOffsetsLeaveTheMetrics(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Consumer)
	r.createTopic("former", 1)
	r.commitAlone(nil, "g", "former", 0, 1)
	r.commitAlone(nil, "monthly", "t", 0, 1)
	r.commitAlone(nil, "permanent", "t", 0, 1)
	want := func(shown, abandoned string) {
		t.Helper()
		var got []string
		for _, g := range r.machine.stats() {
			for _, o := range g.Offsets {
				got = append(got, g.Group+":"+o.Topic)
			}
		}
		if all := fmt.Sprint(r.machine.allAbandoned()); strings.Join(slices.Compact(got), " ") != shown || all != abandoned {
			t.Fatalf("the metrics have %q, and abandoned are %s", got, all)
		}
	}

	r.advance(7*dayMs - 20_001)
	r.start()
	r.commit(0, 0)
	want("g:former g:t monthly:t permanent:t", "[]")
	r.advance(1)
	want("g:t permanent:t", "[{g false [{former 604800000}]} {monthly true [{t 604800000}]}]")
	r.commitAlone(nil, "monthly", "t", 1, 1)
	want("g:t monthly:t permanent:t", "[{g false [{former 604800000}]}]")
}

// One shard of 50 gets its part of a year of one new group a minute. The user's limit has room for little more than a week.
func TestGeneratedGroupsAreBounded(t *testing.T) {
	const shards, perDay = 50, 29
	for name, c := range map[string]struct {
		retentionDays, wantAtMost int
		group                     func(n int) string
	}{
		"compacted": {0, maxAbandoned/shards + 8*perDay, func(n int) string { return fmt.Sprint("console-consumer-", n) }},
		"a week":    {7, 9 * perDay, func(n int) string { return fmt.Sprint("console-consumer-", n) }},
		"no family": {0, maxAbandoned/shards + 8*perDay, func(n int) string { return fmt.Sprintf("%c%c%c", 'a'+n%26, 'a'+n/26%26, 'a'+n/676) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLogRig(t, feature.Level14, shard.Classic)
			r.execute(meta.CreateTopics{Internal: true, Topics: []meta.NewTopic{{Name: OffsetsTopic, Partitions: shards, Replication: 1}}})
			user := &usage.User{Name: "User:a", Limit: 10 * perDay * 350, Warn: func(error) {}}

			for day := range 365 {
				if day > 0 && !r.machine.offsets.Has("monthly") {
					t.Fatalf("the monthly job has lost its offset on day %d", day)
				}
				if day%31 == 0 && !r.commitAlone(user, "monthly", "t", 1000, 1) {
					t.Fatalf("the monthly job is rejected on day %d", day)
				}
				for n := range perDay {
					if !r.commitAlone(user, c.group(day*perDay+n), "t", kafkaproto.Offset(day), 1) {
						t.Fatalf("a new group is rejected on day %d", day)
					}
				}

				if c.retentionDays > 0 {
					r.logs[0] = LogBounds{Start: kafkaproto.Offset(max(day-c.retentionDays, 0)), End: 1000}
				}
				r.advance(dayMs)
				if day%100 == 99 {
					r.failOver()
				}
			}
			if n := len(r.machine.sortedGroups()); n > c.wantAtMost {
				t.Errorf("%d groups are left, want at most %d", n, c.wantAtMost)
			}
		})
	}
}

func TestLargestFamilyLosesItsOldestGroups(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Classic)
	for _, group := range []string{"yearly", "app-1f-xkqzv", "report-v2", "app-2e-bcdfg", "app-3d-hjklm", "app-4c-npqrs"} {
		r.commitAlone(nil, group, "t", 0, 4)
		r.advance(dayMs)
	}
	r.advance(7 * dayMs)

	r.machine.cfg.MaxAbandoned = 5
	r.advance(dayMs)
	r.wantGroups("app-2e-bcdfg", "app-3d-hjklm", "app-4c-npqrs", "report-v2", "yearly")

	r.machine.cfg.MaxAbandonedBytes = 1
	r.advance(dayMs)
	r.wantGroups("app-3d-hjklm", "app-4c-npqrs", "report-v2", "yearly")
}

func TestNumberedNamesAreAFamilyOfTheirOwn(t *testing.T) {
	if generated := familyOf("billing-8f3a2c"); generated != familyOf("billing-17") || generated == familyOf("billing-monthly") {
		t.Errorf("billing-8f3a2c has the family %q, and billing-monthly %q", generated, familyOf("billing-monthly"))
	}
}

func TestShareGroupIsIdleAfterAWeekWithoutMembers(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Share)
	want := func(idle bool, topics ...string) {
		t.Helper()
		if got := r.machine.stats()[0]; got.Idle != idle || !slices.Equal(got.Shared, topics) {
			t.Fatalf("got %+v, want idle %v and the topics %q", got, idle, topics)
		}
	}

	r.start()
	r.wait(120)
	want(false, "t")

	r.stop()
	r.advance(r.machine.cfg.OffsetRetentionMs - 1)
	r.failOver()
	want(false)
	r.advance(1)
	want(true)

	r.start()
	want(false, "t")
}
