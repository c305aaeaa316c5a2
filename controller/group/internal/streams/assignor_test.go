package streams

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func tasksOf(subtopology string, n int) (out []task) {
	for partition := range int32(n) {
		out = append(out, task{subtopology, partition})
	}
	return out
}

// reassign runs the assignor on its previous result and returns the number of active tasks that have a new member.
func reassign(members []*candidate, stateful, stateless []task, standbys int) (moved int) {
	for _, m := range members {
		m.previous = m.next
	}
	assign(members, stateful, stateless, standbys)
	for _, m := range members {
		for t, g := range m.next {
			if g.role == active && !m.previous.has(t, active) {
				moved++
			}
		}
	}
	return moved
}

func checkBalance(t failer, members []*candidate, tasks []task) {
	loads := make([]int, len(members))
	for _, task := range tasks {
		owners := 0
		for i, m := range members {
			if m.next.has(task, active) {
				loads[i]++
				owners++
			}
		}
		if owners != 1 {
			t.Fatalf("%v is active on %d members", task, owners)
		}
	}
	if slices.Max(loads)-slices.Min(loads) > 1 {
		t.Fatalf("unbalanced: %v", loads)
	}
}

func checkReplicas(t failer, members []*candidate, tasks []task, replicas int) {
	distinct := func(members []*candidate) (processes, zones int) {
		p, z := map[string]bool{}, map[string]bool{}
		for _, m := range members {
			p[m.process], z[m.zones[0]] = true, true
		}
		return len(p), len(z)
	}
	allProcesses, allZones := distinct(members)
	for _, task := range tasks {
		holders := slices.DeleteFunc(slices.Clone(members), func(m *candidate) bool { return !m.next.has(task, active) && !m.next.has(task, standby) })
		if p, z := distinct(holders); len(holders) != p || p != min(replicas, allProcesses) || z != min(replicas, allZones) {
			t.Fatalf("%v is on %d members, %d of %d processes and %d of %d zones", task, len(holders), p, allProcesses, z, allZones)
		}
	}
}

func TestAssignorProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stateful := tasksOf("0", rapid.IntRange(0, 20).Draw(t, "stateful"))
		stateless := tasksOf("1", rapid.IntRange(0, 20).Draw(t, "stateless"))
		all, standbys := slices.Concat(stateful, stateless), rapid.IntRange(0, 2).Draw(t, "standbys")
		var members []*candidate
		for range 12 {
			share := len(all)/max(1, len(members)) + 1
			if i := rapid.IntRange(-10, 10).Draw(t, "leaver"); len(members) > 1 && i >= 0 && i < len(members) {
				members = slices.Delete(members, i, i+1)
			} else {
				p := rapid.IntRange(0, 5).Draw(t, "process")
				members = append(members, &candidate{process: fmt.Sprint(p), zones: []string{fmt.Sprint(p % 3)}})
			}
			// A stateful task that moves can displace a stateless one.
			if moved := reassign(members, stateful, stateless, standbys); moved > share+min(share, len(stateful), len(stateless)) {
				t.Fatalf("%d tasks moved for a member's share of %d", moved, share)
			}
			checkBalance(t, members, stateful)
			checkBalance(t, members, all)
			checkReplicas(t, members, stateful, 1+standbys)
			checkReplicas(t, members, stateless, 1)
			if moved := reassign(members, stateful, stateless, standbys); moved > 0 {
				t.Fatalf("%d tasks moved without a change", moved)
			}
		}
	})
}

func TestAssignorFollowsState(t *testing.T) {
	tasks := tasksOf("0", 2)
	for name, members := range map[string][]*candidate{
		"standby":          {{process: "a"}, {process: "b", previous: taskSet{tasks[0]: {role: standby}}}},
		"newest offset":    {{process: "a", offsets: map[task]int64{tasks[0]: 5}}, {process: "b", offsets: map[task]int64{tasks[0]: 9}}},
		"returning member": {{process: "a", previous: taskSet{tasks[0]: {}, tasks[1]: {}}}, {process: "b", offsets: map[task]int64{tasks[0]: 1}}},
	} {
		if assign(members, tasks, nil, 0); !members[1].next.has(tasks[0], active) {
			t.Errorf("%s: the member with the state of %v got %v", name, tasks[0], members[1].next)
		}
	}
}

func TestAssignorSpreadsOverProcesses(t *testing.T) {
	members := []*candidate{{process: "a"}, {process: "a"}, {process: "b"}, {process: "b"}}
	assign(members, nil, tasksOf("0", 2), 0)
	if n := len(members[0].next) + len(members[1].next); n != 1 {
		t.Errorf("one of two processes has %d of 2 tasks", n)
	}
}

func BenchmarkAssign(b *testing.B) {
	members := make([]*candidate, 500)
	for i := range members {
		members[i] = &candidate{process: fmt.Sprint(i / 4)}
	}
	stateful, stateless := tasksOf("0", 5000), tasksOf("1", 5000)
	for b.Loop() {
		assign(members, stateful, stateless, 2)
	}
}
