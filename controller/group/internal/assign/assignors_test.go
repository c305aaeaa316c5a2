package assign

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// partitionCounts implements the part of shard.Topics that assignors use.
type partitionCounts struct {
	shard.Topics
	counts map[string]int32
}

func (c partitionCounts) Topic(name string) (id kafkaproto.TopicID, count int32, ok bool) {
	copy(id[:], name)
	return id, c.counts[name], c.counts[name] > 0
}

func (m Member) subscribes(p Partition) bool { return slices.Contains(m.Topics, string(p.Topic[:1])) }

// drawGroup draws subscriptions, and previous assignments that may overlap or name missing partitions.
func drawGroup(t *rapid.T) ([]Member, partitionCounts) {
	name := rapid.SampledFrom([]string{"a", "b", "c", "d"})
	members := make([]Member, rapid.IntRange(1, 9).Draw(t, "members"))
	for i := range members {
		members[i].Topics = SortedNames(rapid.SliceOf(name).Draw(t, "subscription"))
		members[i].Previous = NewSet(Append(nil, kafkaproto.TopicID{name.Draw(t, "topic")[0]},
			rapid.SliceOf(rapid.Int32Range(0, 20)).Draw(t, "previous")...))
	}
	return members, partitionCounts{counts: rapid.MapOf(name, rapid.Int32Range(0, 20)).Draw(t, "topics")}
}

// run makes the result of an assignor the previous assignment, and returns the number of revoked partitions.
func run(assignor Assignor, members []Member, topics shard.Topics) (revoked int) {
	for i, target := range assignor(members, topics) {
		revoked += len(members[i].Previous.Minus(target))
		members[i].Previous = target
	}
	return revoked
}

func TestAssignorsCoverSubscriptions(t *testing.T) {
	for name, assignor := range map[string]Assignor{"uniform": Uniform, "range": Range, "simple": Simple} {
		t.Run(name, rapid.MakeCheck(func(t *rapid.T) {
			members, topics := drawGroup(t)
			run(assignor, members, topics)
			var all, assigned Set
			for _, m := range members {
				var subscribed Set
				for _, topic := range m.Topics {
					id, count, _ := topics.Topic(topic)
					for i := range count {
						subscribed = Append(subscribed, id, i)
					}
				}
				idle, overlaps := len(m.Previous) == 0 && len(subscribed) > 0, slices.ContainsFunc(m.Previous, assigned.Has)
				if len(m.Previous.Minus(subscribed)) > 0 || name == "simple" && idle || name != "simple" && overlaps {
					t.Fatalf("invalid assignment %v", m)
				}
				all, assigned = all.Union(subscribed), assigned.Union(m.Previous)
			}
			if revoked := run(assignor, members, topics); revoked != 0 || !slices.Equal(all, assigned) {
				t.Fatalf("unassigned: %v; a second run revoked %d partitions", all.Minus(assigned), revoked)
			}
		}))
	}
}

func TestUniformIsBalanced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		members, topics := drawGroup(t)
		run(Uniform, members, topics)
		for _, a := range members {
			for _, b := range members {
				if len(a.Previous) > len(b.Previous)+1 && slices.ContainsFunc(a.Previous, b.subscribes) {
					t.Fatalf("%v could give a partition to %v", a, b)
				}
			}
		}
	})
}

func largeGroup(size int) ([]Member, partitionCounts) {
	return slices.Repeat([]Member{{Topics: []string{"a", "b"}}}, size), partitionCounts{counts: map[string]int32{"a": 2503, "b": 2503}}
}

func TestUniformMovesFewestPartitions(t *testing.T) {
	for _, size := range []int{2, 7, 500} {
		members, topics := largeGroup(size)
		run(Uniform, members[1:], topics)
		if revoked := run(Uniform, members, topics); revoked != 5006/size {
			t.Errorf("member %d joins: %d partitions revoked", size, revoked)
		}
		if revoked := run(Uniform, members[:size-1], topics); revoked != 0 {
			t.Errorf("member %d leaves: %d partitions revoked", size, revoked)
		}
	}
}

func TestRangeCopartitionsByInstance(t *testing.T) {
	members, topics := largeGroup(7)
	for i := range members {
		members[i].Instance = strconv.Itoa(i)
	}
	run(Range, members, topics)
	slices.Reverse(members)
	if revoked := run(Range, members, topics); revoked != 0 {
		t.Errorf("new member IDs revoked %d partitions", revoked)
	}
	for _, m := range members {
		if both := m.Previous.ByTopic(); !slices.Equal(both[0].Indexes, both[1].Indexes) {
			t.Errorf("instance %s has %v", m.Instance, both)
		}
	}
}

func BenchmarkUniformJoin(b *testing.B) {
	members, topics := largeGroup(500)
	run(Uniform, members[1:], topics)
	for b.Loop() {
		Uniform(members, topics)
	}
}
