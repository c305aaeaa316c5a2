package streams

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

type model struct {
	*harness
	threads []*thread
}

// TestModel checks the package's invariants as the clients see them, and that the group converges after any faults.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{harness: newHarness(t)}
		m.settings.StandbyReplicas = rapid.IntRange(0, 2).Draw(t, "standbys")
		m.settings.AssignmentInterval = time.Duration(rapid.IntRange(0, 1).Draw(t, "interval")) * time.Second
		for i := range rapid.IntRange(1, 5).Draw(t, "threads") {
			c := &thread{id: fmt.Sprint("m", i), process: fmt.Sprint("p", i%3)}
			if rapid.Bool().Draw(t, "static") {
				c.instance = kmsg.StringPtr(fmt.Sprint("i", i))
			}
			m.threads = append(m.threads, c)
		}
		for range 80 {
			m.step(t)
			m.checkOwnership()
		}
		m.checkReplay(t)
		m.converge()
		m.group().Delete()
		if m.checkReplay(t); m.p.env.Timers.Len() != 0 {
			t.Fatal("a deleted group left timers")
		}
	})
}

func (m *model) step(t *rapid.T) {
	c := m.threads[rapid.IntRange(0, len(m.threads)-1).Draw(t, "thread")]
	before := len(m.log.Entries)
	partialFailover := func() { m.failover(rapid.IntRange(before, len(m.log.Entries)).Draw(t, "committed")) }
	switch rapid.IntRange(0, 15).Draw(t, "action") {
	case 7:
		_, _ = m.send(c.request()) // the response is lost
	case 8:
		_, _ = m.send(c.request())
		partialFailover()
	case 9:
		if c.epoch = leaveEpoch; c.instance != nil {
			c.epoch = staticLeaveEpoch
		}
		_, _ = m.send(c.request())
		c.id, c.process = c.id+"+", fmt.Sprint("p", rapid.IntRange(0, 2).Draw(t, "process"))
		c.reset()
	case 10:
		m.wait(rapid.SampledFrom([]int64{1000, 20_000, rebalanceMs}).Draw(t, "wait"))
		if rapid.Bool().Draw(t, "failover") {
			partialFailover()
		}
	case 11:
		m.topics.set("in", rapid.Int32Range(0, 5).Draw(t, "partitions"))
	case 12:
		m.topics.set("store", 0)
	case 13:
		m.settings.StandbyReplicas = rapid.IntRange(0, 2).Draw(t, "standbys")
	case 14:
		m.checkReplay(t)
	default:
		m.exchange(c)
	}
}

func (m *model) exchange(c *thread) {
	switch resp, err := m.send(c.request()); {
	case err == nil:
		c.receive(resp)
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch), errors.Is(err, kerr.UnreleasedInstanceID):
		c.reset()
	default:
		m.t.Fatalf("heartbeat of %s: %v", c.id, err)
	}
}

// checkOwnership requires that a thread can commit for its active tasks if, and only if, it is still a member, and
// that the tasks of members do not conflict.
func (m *model) checkOwnership() {
	type slot struct {
		task
		scope string
	}
	taken := map[slot]string{}
	take := func(s slot, c *thread) {
		if other, conflict := taken[s]; conflict {
			m.t.Fatalf("%s and %s both run %v", other, c.id, s)
		}
		taken[s] = c.id
	}
	for _, c := range m.threads {
		for t, held := range c.running {
			g := m.group()
			isMember := g.members[c.id] != nil && g.members[c.id].current.epoch > 0
			if isMember {
				take(slot{t, c.process}, c)
			}
			if held.role != active {
				continue
			}
			err := g.CheckCommit(&shard.Commit{Transactional: true, Member: c.id, Epoch: c.epoch, Partitions: []shard.CommitPartition{
				{Topic: g.topology.inputs[t.subtopology][0], Partition: t.partition},
			}})
			if isMember != (err == nil) {
				m.t.Fatalf("commit of %s for %v: %v; member: %t", c.id, t, err, isMember)
			}
			if isMember {
				take(slot{t, "active"}, c)
			}
		}
	}
}

func durableState(p *Protocol) string {
	g := p.groups["g"]
	if g == nil {
		return "no group"
	}
	out := fmt.Sprintln(g.metadata, g.target, g.topology.subtopologies, len(g.owners), slices.Sorted(maps.Keys(g.static)), p.env.Timers.Len())
	for _, m := range g.sortedMembers() {
		out += fmt.Sprintln(m.id, string(m.profile.encode()), m.target, m.current)
	}
	return out
}

// checkReplay compares the live state with a replay of the log, and of the compacted log in random order.
func (m *model) checkReplay(t *rapid.T) {
	last := map[string]coord.Entry{}
	for _, e := range m.log.Entries {
		last[string(e.Record.Key)] = e
	}
	var compacted []coord.Entry
	for _, key := range rapid.Permutation(slices.Sorted(maps.Keys(last))).Draw(t, "order") {
		compacted = append(compacted, last[key])
	}
	for _, log := range [][]coord.Entry{m.log.Entries, compacted} {
		if got, want := durableState(m.replay(m.p.env.Now, log)), durableState(m.p); got != want {
			t.Fatalf("replayed:\n%s\nlive:\n%s", got, want)
		}
	}
}

func (m *model) converge() {
	m.topics.set("in", max(1, m.topics.partitions["in"]))
	var written int
	for range 18 {
		written = len(m.log.Entries)
		for _, c := range m.threads {
			m.exchange(c)
			m.checkOwnership()
		}
		m.wait(5000)
	}
	if state := m.group().state(); state != "Stable" || written != len(m.log.Entries) {
		m.t.Fatalf("the group is %s and wrote %d records in the last round", state, len(m.log.Entries)-written)
	}
	var got [roleCount]int
	processes := map[string]bool{}
	for _, c := range m.threads {
		processes[c.process] = true
		for _, held := range c.running {
			got[held.role]++
		}
		current, req := NewResponse(), &request{EndpointInformationEpoch: -1}
		m.group().addEndpoints(current, m.group().members[c.id], req)
		if fmt.Sprint(c.endpoints) != fmt.Sprint(current.PartitionsByUserEndpoint) {
			m.t.Fatalf("%s has endpoints %v, want %v", c.id, c.endpoints, current.PartitionsByUserEndpoint)
		}
	}
	if want := [roleCount]int{int(m.topics.partitions["in"]) + 3, 3 * min(m.settings.StandbyReplicas, len(processes)-1)}; got != want {
		m.t.Fatalf("the threads run %v tasks by role, want %v", got, want)
	}
}
