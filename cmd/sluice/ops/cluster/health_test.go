package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
)

func TestHealth(t *testing.T) {
	name := Name{"t", 0}
	offline := func(v *View, intact bool) {
		for _, id := range []int32{2, 3} {
			v.Broker(id).offline = map[Name]bool{name: true}
			v.Broker(id).replicas = map[Name]calls.ReplicaState{name: {Intact: intact}}
		}
	}
	for _, c := range []struct {
		name, kinds, want, not string
		change                 func(*View, *Partition)
	}{
		{"healthy", "", "the only partition can be", "tolerate", func(*View, *Partition) {}},
		{"in the ISR but lagging", "catching_up", "wait until the replicas have caught up", "restart", func(v *View, _ *Partition) {
			v.Broker(1).replicas = map[Name]calls.ReplicaState{name: {CaughtUp: []int32{1, 2}}}
		}},
		{"a new leader waits for disk space", "disk_full disk_full catching_up", "0 of 1 partition can be read, 0 written", "wait",
			func(v *View, _ *Partition) {
				v.Broker(1).replicas, v.Broker(2).reserve = map[Name]calls.ReplicaState{name: {Intact: true}}, 1
			}},
		{"a reassignment is copying", "", "1 being reassigned", "wait", func(_ *View, p *Partition) {
			p.InSync, p.adding = []int32{1}, []int32{2, 3}
		}},
		{"election", "leaderless", "wait until the partitions have leaders", "can be read", func(_ *View, p *Partition) { p.InSync = nil }},
		{"minority", "no_quorum", "0 written", "recover", func(_ *View, p *Partition) { p.InSync = []int32{1} }},
		{"recovered", "under_replicated", "read and written", "writes fail", func(_ *View, p *Partition) {
			p.InSync, p.minISR, p.state = []int32{1}, 2, calls.ReplicaState{SoleVoter: true, Rebuilding: []int32{2, 3}}
		}},
		{"minority during a rebuild", "no_quorum", "0 written", "recover", func(_ *View, p *Partition) {
			p.InSync, p.state.Rebuilding = []int32{1}, []int32{2}
		}},
		{"minority on Kafka", "under_replicated", "read and written", "majority", func(v *View, p *Partition) {
			v.Sluice, p.InSync = false, []int32{1}
		}},
		{"fenced", "broker_fenced", "check the log of broker 3", "restart", func(v *View, _ *Partition) { v.Broker(3).State = Fenced }},
		{"no controller", "no_controller", "majority of its voters", "restart", func(v *View, _ *Partition) { v.Controller = -1 }},
		{"a broker misses the leader", "leader_unknown", "network connection of broker 2", "wait", func(v *View, _ *Partition) {
			v.Broker(2).leaderless = map[Name]bool{name: true}
		}},
		{"one replica corrupt and one lost", "replica_unusable broker_fenced leaderless", "may lose data", "wait", func(v *View, p *Partition) {
			v.Broker(1).offline, v.Broker(3).State = map[Name]bool{name: true}, Fenced
			p.InSync, p.state.Lost = nil, []int32{3}
		}},
		{"a second disk is lost during a rebuild", "replica_unusable leaderless", "sluice recover", "wait", func(v *View, p *Partition) {
			v.Broker(2).offline = map[Name]bool{name: true}
			p.InSync, p.state.Lost, p.state.Rebuilding = nil, []int32{2}, []int32{3}
		}},
		{"the recovered copy is not started", "broker_fenced replica_unusable replica_unusable leaderless", "broker 1 may have the only intact copy",
			"lose data", func(v *View, p *Partition) {
				offline(v, false)
				v.Broker(1).State, v.Broker(1).Problem, p.InSync = Fenced, "connection refused", nil
			}},
		{"not opened", "replica_unusable replica_unusable", "fix the error", "lose data", func(v *View, _ *Partition) { offline(v, true) }},
		{"corrupt beside a partition at risk", "replica_unusable replica_unusable under_replicated", "can interrupt other partitions", "do not stop",
			func(v *View, _ *Partition) {
				offline(v, false)
				v.Partitions = append(v.Partitions, Partition{Name: Name{"u", 0}, Leader: 1, Replicas: []int32{1, 2, 3}, InSync: []int32{1, 2}, minISR: 1})
			}},
		{"corrupt", "replica_unusable replica_unusable", "may lose data", "wait", func(v *View, _ *Partition) { offline(v, false) }},
	} {
		v := &View{
			Sluice: true, Brokers: []Broker{{ID: 1, State: Up}, {ID: 2, State: Up}, {ID: 3, State: Up}},
			Partitions: []Partition{{Name: name, Leader: 1, Replicas: []int32{1, 2, 3}, InSync: []int32{1, 2, 3}, minISR: 1}},
		}
		c.change(v, &v.Partitions[0])
		v.merge()
		report := v.Health()
		var kinds []string
		for _, s := range report.Degraded {
			kinds = append(kinds, s.Kind)
		}
		if all := fmt.Sprint(report); strings.Join(kinds, " ") != c.kinds || report.Healthy != (c.kinds == "") ||
			!strings.Contains(all, c.want) || strings.Contains(all, c.not) {
			t.Errorf("%s: got %+v, want kinds %q, with %q and without %q", c.name, report, c.kinds, c.want, c.not)
		}
	}
}

func TestTwoBrokersNeedNoThirdBesideDedicatedControllers(t *testing.T) {
	v := &View{Sluice: true, Brokers: []Broker{{ID: 1, State: Up}, {ID: 2, State: Up}}}
	if got := v.Health().Warnings; len(got) != 1 {
		t.Errorf("without controllers: got %+v", got)
	}
	v.Controllers = []ControllerStatus{{ID: 3, State: Up}, {ID: 4, State: Up}, {ID: 5, State: Up}}
	if got := v.Health().Warnings; len(got) != 0 {
		t.Errorf("with controllers: got %+v", got)
	}
}

func TestNodeWarnsOncePerTopic(t *testing.T) {
	n := &NodeView{view: View{Sluice: true, Brokers: []Broker{{ID: 1, State: Up}, {ID: 2, State: Up}}}, self: 2}
	topic := &meta.Topic{Partitions: make([]meta.Partition, 100)}
	for _, name := range []string{"a", "b"} {
		for i := range int32(len(topic.Partitions)) {
			n.AddPartition(&Partition{Name: Name{name, i}, Leader: 1, Replicas: []int32{1}, InSync: []int32{1}}, topic, 1, calls.ReplicaState{})
		}
	}
	if len(n.Problems) != 2 || n.Problems[1].String() != "topics cannot tolerate a broker failure: b" {
		t.Errorf("got %+v", n.Problems)
	}
}

func TestStalledMirrorIsListedOnce(t *testing.T) {
	stall := func(mirror, cause, partition string) health.Problem {
		return health.Problem{Kind: "mirror_stalled", Severity: health.Error, Text: mirror + cause, Remedy: "pause " + mirror, Topics: []string{partition}}
	}
	var r HealthReport
	r.add(reported{1: {stall("a", " (refused)", "t/0")}, 2: {stall("a", " (timeout)", "t/1"), stall("b", " (timeout)", "u/0")}})
	if len(r.Degraded) != 2 || r.Degraded[0].Text != "a (refused): t/0, t/1" || joinIDs(r.Degraded[0].Brokers) != "1,2" {
		t.Errorf("got %+v", r.Degraded)
	}
}

func TestObstacleNamesTheSelectedPartition(t *testing.T) {
	v := &View{Sluice: true, Brokers: []Broker{{ID: 1, State: Fenced}}}
	for number := range int32(3) {
		v.Partitions = append(v.Partitions, Partition{Name: Name{"t", number}, Leader: -1, Replicas: []int32{1}})
	}
	for partition, want := range map[int32]string{-1: "t/0", 2: "t/2"} {
		if got := v.Obstacle("t", partition); !strings.Contains(got, want) {
			t.Errorf("partition %d: got %q, want %s", partition, got, want)
		}
	}
}

func TestProblemsQualifyWhatWorks(t *testing.T) {
	const all, stall = "the only partition can be read and written", ", except where the stall blocks writes"
	for _, c := range []struct {
		kinds  string
		inSync []int32
		want   string
	}{
		{"disk_stalled", []int32{1, 2, 3}, all + stall},
		{"commit_stalled disk_stalled", []int32{1, 2, 3}, all + stall},
		{"writes_failing", []int32{1, 2, 3}, all + ", except where writes fail"},
		{"reads_failing commit_stalled", []int32{1, 2, 3}, all + stall + " or reads fail"},
		{"mirror_stalled", []int32{1, 2, 3}, all},
		{"commit_stalled", []int32{1}, "1 of 1 partition can be read, 0 written"},
		{"disk_stalled reads_failing", nil, "nothing: no partition has a reachable leader"},
	} {
		v := &View{
			Sluice: true, Brokers: []Broker{{ID: 1, State: Up}, {ID: 2, State: Up}, {ID: 3, State: Up}},
			Partitions: []Partition{{Name: Name{"t", 0}, Leader: 1, Replicas: []int32{1, 2, 3}, InSync: c.inSync, minISR: 1}},
		}
		v.merge()
		r := v.Health()
		for kind := range strings.FieldsSeq(c.kinds) {
			r.add(reported{1: {{Kind: kind}}})
		}
		r.qualifyWorks()

		if r.Works[0] != c.want {
			t.Errorf("with %s: got %q, want %q", c.kinds, r.Works[0], c.want)
		}
	}
}
