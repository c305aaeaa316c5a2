package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// task is one partition of a subtopology.
type task struct {
	subtopology string
	partition   int32
}

func compareTasks(a, b task) int {
	return cmp.Or(compareIDs(a.subtopology, b.subtopology), cmp.Compare(a.partition, b.partition))
}

// compareIDs orders subtopology IDs. Kafka Streams uses decimal numbers, which this sorts numerically.
func compareIDs(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// role is how a member runs a task.
type role uint8

const (
	active role = iota
	standby
	warmup // never assigned, but valid in requests and records
	roleCount
)

// grant is a member's right to run a task.
type grant struct {
	role role
	// epoch is the member epoch at which an active task was assigned. It is 0 in a target assignment.
	epoch int32
}

// taskSet holds the tasks of one member. It is immutable once a member refers to it.
type taskSet map[task]grant

// taskLists is the wire form of a taskSet, indexed by role.
type taskLists [roleCount][]kmsg.TaskIDs

func (s taskSet) has(t task, r role) bool {
	g, ok := s[t]
	return ok && g.role == r
}

// lists returns the tasks in ascending order. No list is nil, because null means "unchanged" in a response.
func (s taskSet) lists() taskLists {
	out := taskLists{{}, {}, {}}
	for _, t := range slices.SortedFunc(maps.Keys(s), compareTasks) {
		list := out[s[t].role]
		if len(list) == 0 || list[len(list)-1].SubtopologyID != t.subtopology {
			list = append(list, kmsg.TaskIDs{SubtopologyID: t.subtopology})
		}
		last := &list[len(list)-1]
		last.Partitions = append(last.Partitions, t.partition)
		out[s[t].role] = list
	}
	return out
}

// reported reports whether a heartbeat included the member's tasks.
func (l taskLists) reported() bool { return l[active] != nil }

// contains reports whether any task matches.
func (l taskLists) contains(match func(task, role) bool) bool {
	for r, list := range l {
		for _, ids := range list {
			for _, partition := range ids.Partitions {
				if match(task{ids.SubtopologyID, partition}, role(r)) {
					return true
				}
			}
		}
	}
	return false
}

// matches reports whether the lists hold exactly the tasks of s. It assumes that they hold no task twice.
func (l taskLists) matches(s taskSet) bool {
	n := 0
	extra := l.contains(func(t task, r role) bool {
		n++
		return !s.has(t, r)
	})
	return !extra && n == len(s)
}
