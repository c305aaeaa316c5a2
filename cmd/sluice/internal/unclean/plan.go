package unclean

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// Facts is what only the operator can know. A broker that is neither surveyed nor lost counts as intact.
type Facts struct {
	// Lost are the brokers whose data is permanently gone.
	Lost []kafkaproto.NodeID
	// Restored means that the surveyed directories are backups.
	Restored bool
}

// Step is the decision about one partition that has no intact majority.
type Step struct {
	Partition string `json:"partition"`
	// Broker has the replica from which the partition continues. It is -1 if the partition is skipped.
	Broker kafkaproto.NodeID `json:"broker"`
	// Start and End bound the offsets that are kept.
	Start kafkaproto.Offset `json:"start_offset"`
	End   kafkaproto.Offset `json:"end_offset"`
	// KnownStart and KnownEnd bound the offsets that are known to have existed. Later ones may have existed too.
	KnownStart kafkaproto.Offset `json:"known_start_offset"`
	KnownEnd   kafkaproto.Offset `json:"known_end_offset"`
	// Note is the reason for skipping the partition, or the defect of the chosen replica.
	Note string `json:"note"`
	// Deferred means that the partition is skipped because two-replica failover can repair it, if that is enabled.
	Deferred bool `json:"deferred,omitempty"`

	target      salvage.Target
	nextReplica uint64
}

func (s Step) isMetadata() bool {
	id, _ := quorum.MetadataPartition()
	return s.target.ID == id
}

// CorruptReplica is a replica that failed verification.
type CorruptReplica struct {
	Partition string
	Broker    kafkaproto.NodeID
	Problem   string

	id kafkaproto.PartitionID
}

// Plan is an unclean recovery.
type Plan struct {
	// Steps begins with the metadata, if that needs recovery.
	Steps []Step
	// Rejoin lists the brokers that become new incarnations.
	Rejoin []kafkaproto.NodeID
	// Corrupt lists the defective replicas of partitions that have an intact majority. They are re-replicated.
	Corrupt []CorruptReplica

	facts   Facts
	surveys map[kafkaproto.NodeID]*Survey
	newest  *Survey // has the most complete metadata
}

// NewPlan chooses the most complete replica of every partition that has no intact majority. It needs at least one survey.
func NewPlan(surveys []*Survey, facts Facts) (*Plan, error) {
	p := &Plan{facts: facts, surveys: make(map[kafkaproto.NodeID]*Survey)}
	p.newest = slices.MaxFunc(surveys, func(a, b *Survey) int {
		return cmp.Or(compareCopies(a.metadata(), b.metadata()), cmp.Compare(b.Broker, a.Broker))
	})
	if err := p.add(surveys); err != nil {
		return nil, err
	}
	if err := p.planMetadata(); err != nil {
		return nil, err
	}
	forced := len(p.Steps) > 0
	for _, id := range slices.Sorted(maps.Keys(p.surveys)) {
		if p.newest.Member && (forced && id != p.newest.Broker || !forced && facts.Restored) {
			p.Rejoin = append(p.Rejoin, id)
		}
	}
	for _, a := range p.newest.Assignments {
		if !p.hasMajority(a) {
			p.Steps = append(p.Steps, p.step(a))
		} else {
			p.addCorrupt(a)
		}
	}
	return p, nil
}

// addCorrupt lists the defective replicas of a partition, except those that are replaced anyway.
func (p *Plan) addCorrupt(a assignment) {
	for _, r := range a.State.Replicas {
		s := p.surveys[r.Node]
		if s == nil || r.Lost || p.stale(s) {
			continue
		}
		if problem := s.Copies[a.ID.String()].Problem; problem != "" {
			p.Corrupt = append(p.Corrupt, CorruptReplica{a.name().String(), r.Node, problem, a.ID})
		}
	}
}

// add checks that the surveys and the facts agree.
func (p *Plan) add(surveys []*Survey) error {
	for _, s := range surveys {
		switch {
		case s.Cluster != p.newest.Cluster:
			return fmt.Errorf("the brokers belong to different clusters, %.40q and %.40q", s.Cluster, p.newest.Cluster)
		case p.surveys[s.Broker] != nil:
			return fmt.Errorf("broker %d is named twice", s.Broker)
		case slices.Contains(p.facts.Lost, s.Broker):
			return fmt.Errorf("broker %d is in --lost, but its data is named too", s.Broker)
		}
		p.surveys[s.Broker] = s
	}
	if len(p.newest.Brokers) == 0 {
		return errors.New("no usable metadata was found; name another broker too, or restore __cluster_metadata-0 from a backup")
	}
	for _, id := range p.facts.Lost {
		if p.newest.Brokers[id] == "" {
			return fmt.Errorf("broker %d is in --lost, but the cluster has the brokers %v", id, slices.Sorted(maps.Keys(p.newest.Brokers)))
		}
	}
	return nil
}

func (p *Plan) planMetadata() error {
	id, tp := quorum.MetadataPartition()
	a := assignment{ID: id, Topic: tp.Topic}
	for _, n := range slices.Sorted(maps.Keys(p.newest.Brokers)) {
		s := p.surveys[n]
		a.State.Replicas = append(a.State.Replicas, meta.Replica{
			ID: quorum.ReplicaID(p.newest.Brokers[n]), Node: n, Lost: s != nil && s.Member && (s.Retired != nil || s.metadata().Term == 0),
		})
	}
	if p.hasMajority(a) {
		return nil
	}
	step := p.step(a)
	switch {
	case step.Broker < 0:
		return fmt.Errorf("the metadata has no intact majority: %s", step.Note)
	case p.newest.Brokers[p.newest.Broker] != p.newest.Directory:
		return fmt.Errorf("broker %d has the newest metadata but had not finished joining; add it to --lost", p.newest.Broker)
	}
	p.Steps = append(p.Steps, step)
	return nil
}

// stale reports whether any partition of a surveyed broker may lack entries that it has acknowledged.
func (p *Plan) stale(s *Survey) bool {
	return s.Member && (p.facts.Restored || s.Retired != nil && !s.Retired.MetadataOnly || p.newest.Brokers[s.Broker] != s.Directory)
}

// intact reports whether a replica can vote.
func (p *Plan) intact(a assignment, r meta.Replica) bool {
	if r.Lost || slices.Contains(p.facts.Lost, r.Node) || p.newest.Brokers[r.Node] == "" {
		return false
	}
	s := p.surveys[r.Node]
	if s == nil {
		return true
	}
	c := s.Copies[a.ID.String()]
	return !p.stale(s) && c.Problem == "" && (c.Replica == 0 || c.Replica == r.ID)
}

// hasMajority uses the Raft configuration of the most complete intact copy, and otherwise the assignment.
func (p *Plan) hasMajority(a assignment) bool {
	var voters []uint64
	var best salvage.Copy
	intact := make(map[uint64]bool)
	for _, r := range a.State.Replicas {
		intact[r.ID] = p.intact(a, r)
		if r.State != meta.ReplicaAdding && r.State != meta.ReplicaCancelled {
			voters = append(voters, r.ID)
		}
		s := p.surveys[r.Node]
		if s == nil || !intact[r.ID] && a.Topic != meta.ClusterMetadata { // no assignment names the metadata's voters
			continue
		}
		if c := s.Copies[a.ID.String()]; compareCopies(c, best) > 0 {
			best = c
		}
	}
	majority := func(ids []uint64) bool {
		return 2*len(slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return !intact[id] })) > len(ids)
	}
	if len(best.Voters) == 0 {
		return majority(voters)
	}
	return majority(best.Voters) && (len(best.Outgoing) == 0 || majority(best.Outgoing))
}

// compareCopies orders logs as a Raft election does, and then prefers an intact log.
func compareCopies(a, b salvage.Copy) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.End, b.End),
		cmp.Compare(min(len(b.Problem), 1), min(len(a.Problem), 1)))
}

func (p *Plan) step(a assignment) Step {
	s := Step{Partition: a.name().String(), Broker: -1, nextReplica: a.State.NextReplica, target: salvage.Target{ID: a.ID, TP: a.name()}}
	var unseen []kafkaproto.NodeID
	var best salvage.Copy
	term := salvage.MinTerm(a.State.Version)
	for _, r := range a.State.Replicas {
		survey := p.surveys[r.Node]
		if survey == nil {
			if p.intact(a, r) {
				unseen = append(unseen, r.Node)
			}
			continue
		}
		c := survey.Copies[a.ID.String()]
		term, s.KnownStart, s.KnownEnd = max(term, c.Term), max(s.KnownStart, c.KnownStart), max(s.KnownEnd, c.KnownEnd)
		if s.Broker < 0 || compareCopies(c, best) > 0 {
			best, s.Broker, s.target.Replica = c, r.Node, r.ID
		}
	}
	switch {
	case p.facts.Restored && len(unseen) == 1 && len(a.State.Replicas) == 2 && !s.isMetadata():
		// A backup cannot tell whether failover is enabled now, or which replica is eligible.
		s.Broker, s.Deferred = -1, true
		s.Note = fmt.Sprintf("rebuilt from broker %d if it can fail over; otherwise `sluice cluster health` gives the next step", unseen[0])
		return s
	case len(unseen) > 0:
		s.Broker, s.Note = -1, fmt.Sprintf("brokers %v may have a better copy; name their data directories or surveys too "+
			"(--lost is only for brokers whose data is permanently gone)", unseen)
		return s
	case s.Broker < 0:
		s.Note = fmt.Sprintf("its replicas were on brokers %v; once one of them has rejoined, stop it and recover its data directory",
			a.State.Nodes())
		return s
	case best.Start == best.End: // no record is left, so offsets need not be reused
		best.Start, best.End = s.KnownEnd, s.KnownEnd
	}
	s.Start, s.End, s.Note = best.Start, best.End, best.Problem
	s.target.Term, s.target.End = term+salvage.TermGap, best.End
	if !p.newest.Member {
		s.target.Replica = 0
	}
	return s
}
