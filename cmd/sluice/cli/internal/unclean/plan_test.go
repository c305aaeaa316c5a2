package unclean

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
)

// surveyOf describes one of five brokers. Brokers 1 to 3 have a replica of t-0.
func surveyOf(broker kafkaproto.NodeID, c salvage.Copy) *Survey {
	metadata, _ := quorum.MetadataPartition()
	id := kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}
	brokers := map[kafkaproto.NodeID]string{1: "a", 2: "b", 3: "c", 4: "d", 5: "e"}
	return &Survey{
		Version: surveyVersion, Broker: broker, Directory: brokers[broker], Member: true, Brokers: brokers,
		Copies: map[string]salvage.Copy{metadata.String(): {Term: 1, LastTerm: 1, End: 9}, id.String(): c},
		Assignments: []assignment{{ID: id, Topic: "t", State: meta.Partition{
			Replicas: []meta.Replica{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}, NextReplica: 4, First: 3, Version: 1,
		}}},
	}
}

// TestPlan checks that a plan leaves an intact majority alone, and otherwise never passes over a better copy.
func TestPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var surveys []*Survey
		var facts Facts
		copies, intact, unseen := map[kafkaproto.NodeID]salvage.Copy{}, 0, 0
		for i, choices := range []int{2, 4, 4} {
			n, state := kafkaproto.NodeID(i+1), rapid.SampledFrom([]string{"", "corrupt", "lost", "running"}[:choices]).Draw(t, "state")
			switch state {
			case "lost":
				facts.Lost = append(facts.Lost, n)
				continue
			case "running":
				unseen++
				continue
			case "":
				intact++
			}
			term, end := rapid.Uint64Range(1, 3).Draw(t, "term"), kafkaproto.Offset(rapid.IntRange(1, 3).Draw(t, "end"))
			copies[n] = salvage.Copy{Problem: state, LastTerm: term, Term: term, End: end, KnownEnd: end}
			surveys = append(surveys, surveyOf(n, copies[n]))
			surveys[len(surveys)-1].addRuns()
		}
		p, err := NewPlan(surveys, facts)
		if err != nil || (len(p.Steps) == 0) != (intact+unseen >= 2) || len(p.Rejoin) > 0 {
			t.Fatalf("plan %+v: %v", p, err)
		}
		slices.Reverse(surveys)
		if other, _ := NewPlan(surveys, facts); !reflect.DeepEqual(p, other) {
			t.Fatal("the plan depends on the order of the surveys")
		}
		for _, s := range p.Steps {
			if (s.Broker < 0) != (unseen > 0) {
				t.Fatalf("%+v with %d unseen replicas", s, unseen)
			}
			for _, c := range copies {
				chosen := copies[s.Broker]
				better := c.LastTerm > chosen.LastTerm || c.LastTerm == chosen.LastTerm && c.End > s.End
				if s.Broker >= 0 && (better || c.End > s.KnownEnd || c.Term >= s.target.Term) {
					t.Fatalf("%+v ignores %+v", s, c)
				}
			}
		}
	})
}

// A new replica starts with the partition's first voters, which reassignments and repairs may have replaced since.
func TestPlanIgnoresTheOutdatedVotersOfALearner(t *testing.T) {
	for _, c := range []struct {
		lost  []kafkaproto.NodeID
		self  uint64
		steps int
	}{{nil, 5, 0}, {[]kafkaproto.NodeID{1, 2}, 5, 1}, {nil, 3, 1}} {
		s := surveyOf(3, salvage.Copy{Replica: c.self, Term: 2, LastTerm: 1, End: 1, Voters: []uint64{1, 2, 3}})
		s.Assignments[0].State.NextReplica = 7
		s.Assignments[0].State.Replicas = []meta.Replica{{ID: 4, Node: 1}, {ID: 6, Node: 2}, {ID: c.self, Node: 3, State: meta.ReplicaHealing}}
		if p, err := NewPlan([]*Survey{s}, Facts{Lost: c.lost}); err != nil || len(p.Steps) != c.steps {
			t.Errorf("%+v: plan %+v: %v", c, p, err)
		}
	}
}

// Broker 4 had a replica, and all three current ones are lost.
func TestPlanReturnsToGivenUpRecordsOnlyOnRequest(t *testing.T) {
	const recovered = 2_000_000 // a replica id that only a recovery reaches
	run := salvage.Range{Start: 8, End: 23}
	for _, c := range []struct {
		suffix      string
		nextReplica uint64
		term        uint64
		rewind      []string
		want        kafkaproto.NodeID
	}{
		{lostSuffix, recovered, 1, nil, -1},
		{lostSuffix, recovered, 1, []string{"t-0"}, 4},
		{lostSuffix, recovered, 1 + salvage.TermGap, nil, 4},
		{lostSuffix, 4, 1, nil, 4},
		{damagedSuffix, recovered, 1, nil, 4},
	} {
		s := surveyOf(4, salvage.Copy{})
		id := s.Assignments[0].ID
		delete(s.Copies, id.String())
		s.Level, s.Assignments[0].State.NextReplica = feature.Level6, c.nextReplica
		s.Others = []salvage.Copy{{
			ID: id, Directory: "t-0.1" + c.suffix, Start: run.Start, End: run.End, KnownEnd: run.End, Term: c.term, LastTerm: c.term,
			Runs: []salvage.Range{run}, Terms: []salvage.TermRange{{Range: run, Term: c.term}},
		}}

		p, err := NewPlan([]*Survey{s}, Facts{Lost: []kafkaproto.NodeID{1, 2, 3, 5}, Rewind: c.rewind})
		if err != nil {
			t.Fatal(err)
		}
		step := p.Steps[slices.IndexFunc(p.Steps, func(s Step) bool { return s.Partition == "t-0" })]
		if step.Broker != c.want || c.want < 0 && !strings.Contains(step.Note, "--rewind t-0") {
			t.Errorf("%+v: the step is %+v", c, step)
		}
	}
}

// TestRepeatedPlanKeepsItsChoice repeats a run on broker 1 with the survey that broker 2 wrote before it deferred to broker 1.
func TestRepeatedPlanKeepsItsChoice(t *testing.T) {
	metadata, _ := quorum.MetadataPartition()
	run := salvage.Range{End: 9}
	before := salvage.Copy{
		Directory: "t-0", End: 9, KnownEnd: 9, Term: 2, LastTerm: 2, Runs: []salvage.Range{run},
		Terms:        []salvage.TermRange{{Range: run, Term: 1}},
		JournalTerms: []salvage.TermRange{{Range: salvage.Range{Start: 9, End: 9}, Term: 2}},
	}
	interrupted, rebuilt := before, before
	interrupted.Interrupted, interrupted.Problem, interrupted.LastTerm, interrupted.JournalTerms = true, "interrupted", 1, nil
	rebuilt.Term, rebuilt.JournalTerms = 2+salvage.TermGap, nil
	for name, own := range map[string]salvage.Copy{"first run": before, "interrupted": interrupted, "rebuilt": rebuilt} {
		surveys := []*Survey{surveyOf(1, own), surveyOf(2, before)}
		surveys[0].Copies[metadata.String()], surveys[1].Copies[metadata.String()] = own, before
		p, err := NewPlan(surveys, Facts{Restored: true, Lost: []kafkaproto.NodeID{3, 4, 5}})
		if err != nil || len(p.Steps) != 2 || p.Steps[0].Broker != 1 || p.Steps[1].Broker != 1 {
			t.Errorf("%s: plan %+v: %v", name, p, err)
		}
	}
}

// The metadata has lost the registration of broker 1's new disk, and every broker has the same part of it.
func TestMetadataContinuesOnABrokerThatItKnows(t *testing.T) {
	metadata, _ := quorum.MetadataPartition()
	var surveys []*Survey
	for n := range kafkaproto.NodeID(3) {
		s := surveyOf(n+1, salvage.Copy{})
		s.Copies[metadata.String()] = salvage.Copy{Term: 1, LastTerm: 1, End: 9, Problem: "corrupt"}
		surveys = append(surveys, s)
	}
	surveys[0].Directory = "new"
	p, err := NewPlan(surveys, Facts{Lost: []kafkaproto.NodeID{4, 5}})
	if err != nil || len(p.Steps) == 0 || p.Steps[0].Broker != 2 || !slices.Equal(p.Rejoin, []kafkaproto.NodeID{1, 3}) {
		t.Errorf("plan %+v: %v", p, err)
	}
}

func TestReadSurvey(t *testing.T) {
	want := surveyOf(1, salvage.Copy{End: 3, Voters: []uint64{1}})
	data, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ReadSurvey(bytes.NewReader(data)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v: %v", got, err)
	}
	for _, bad := range []string{"", "{}", "[]", string(data[:len(data)/2]), strings.Replace(string(data), `"t"`, `"../t"`, 1)} {
		if _, err := ReadSurvey(strings.NewReader(bad)); err == nil {
			t.Errorf("accepted %q", bad)
		}
	}
}
