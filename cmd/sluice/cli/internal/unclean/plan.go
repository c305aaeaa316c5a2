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
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/salvage"
)

// Facts is what only the operator can know. A broker that is neither surveyed nor lost counts as intact.
type Facts struct {
	// Lost are the brokers whose data is permanently gone.
	Lost []kafkaproto.NodeID
	// Restored means that the surveyed directories are backups.
	Restored bool
	// Adopt names forgotten topics to restore from their logs, each as TOPIC or TOPIC=NEWNAME. TOPIC may be a topic id.
	Adopt []string
	// Rewind names partitions that continue from their longest copy, even if its records were deleted or replaced since.
	Rewind []string
	// Bucket is the result of ReadBucket, or nil if the bucket was not read.
	Bucket map[kafkaproto.PartitionID]Uploaded
	// WithoutBucket recovers a tiered partition from its copies' pointers if its newest manifest is unknown.
	WithoutBucket bool

	replacedFrom map[kafkaproto.PartitionID]kafkaproto.Offset // see Refine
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
	// Deferred means that skipping the partition is no error: two-replica failover may repair it, or it is Forgotten.
	Deferred bool `json:"deferred,omitempty"`
	// Forgotten means that the metadata does not know the partition. It is adopted unless Broker is -1.
	Forgotten bool `json:"forgotten,omitempty"`
	// Directory is the chosen copy in the data directory of Broker.
	Directory string `json:"directory,omitempty"`
	// Lost are the known offsets whose records the partition no longer has. Any from KnownEnd on are lost too.
	Lost []salvage.Range `json:"lost,omitempty"`
	// SetAside lists the directories that keep records which the partition lacks. No broker removes them.
	SetAside []SetAside `json:"set_aside,omitempty"`
	// Uploaded are the kept offsets that object storage serves.
	Uploaded salvage.Range `json:"uploaded,omitzero"`
	// Undone describes the lost changes of the metadata that are still readable, after Refine.
	Undone []string `json:"undone,omitempty"`

	backup      *bucket.Manifest  // to download
	split       *bucket.Manifest  // whose split transactions to abort
	passed      *bucket.Manifest  // whose crossing transactions may lack their markers in the chosen copy
	replaced    kafkaproto.Offset // from which a later leader has replaced the kept run, or 0
	hidesGaps   bool              // Other copies may fill gaps of the chosen one, which seems intact afterwards.
	target      salvage.Target
	nextReplica uint64
	replicas    []meta.Replica
}

// SetAside is a directory that stays until the operator removes it.
type SetAside struct {
	Broker    kafkaproto.NodeID `json:"broker"`
	Directory string            `json:"directory"`
	// Offsets are those that only such directories may hold. Compaction may have removed their records.
	Offsets []salvage.Range `json:"offsets,omitempty"`

	from *salvage.Copy // the directory to rename, if any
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

	of assignment
}

// Plan is an unclean recovery.
type Plan struct {
	// Steps begins with the metadata, if that needs recovery.
	Steps []Step
	// Rejoin lists the brokers that become new incarnations.
	Rejoin []kafkaproto.NodeID
	// Corrupt lists the defective replicas of partitions that have an intact majority. They are re-replicated.
	Corrupt []CorruptReplica
	// Unconfirmed means that changes to settings may be lost. Nothing is then deleted by a setting until the operator confirms them.
	Unconfirmed bool

	facts   Facts
	given   []*Survey
	surveys map[kafkaproto.NodeID]*Survey
	newest  *Survey // has the most complete metadata
	others  otherCopies
	deleted map[kafkaproto.TopicID]bool
	adopted []adoption
}

// NewPlan chooses the most complete copy of every partition that has no intact majority. It needs at least one survey.
func NewPlan(surveys []*Survey, facts Facts) (*Plan, error) {
	p := &Plan{facts: facts, given: surveys, surveys: make(map[kafkaproto.NodeID]*Survey)}
	p.newest = newestOf(surveys)
	if err := p.add(surveys); err != nil {
		return nil, err
	}
	byName := p.idsByName()
	p.others, p.deleted = indexOthers(surveys, byName), p.deletedTopics()
	forgotten, err := p.forgottenTopics(byName)
	if err == nil {
		err = p.planMetadata(slices.ContainsFunc(forgotten, func(t *forgottenTopic) bool { return t.wanted }))
	}
	if err != nil {
		return nil, err
	}
	forced := len(p.Steps) > 0
	for _, id := range slices.Sorted(maps.Keys(p.surveys)) {
		if p.newest.Member && (forced && id != p.newest.Broker || !forced && facts.Restored) {
			p.Rejoin = append(p.Rejoin, id)
		}
	}
	for _, a := range p.newest.Assignments {
		switch {
		case forced && p.deleted[a.ID.Topic]: // the step for the metadata deletes it again
		case !p.hasMajority(a) || p.rewinds(a) || forced && p.reassignmentLost(a) || p.bucketIsAhead(a):
			p.Steps = append(p.Steps, p.step(a))
		default:
			p.addCorrupt(a)
		}
	}
	p.planForgotten(forgotten, forced)
	for _, name := range facts.Rewind {
		if !slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Partition == name && !s.isMetadata() }) {
			return nil, fmt.Errorf("--rewind: no partition is called %.300q; write it as TOPIC-NUMBER", name)
		}
	}
	return p, nil
}

// newestOf returns the survey with the most complete metadata. The choice of an interrupted run stands unless that copy
// lacks records, because the brokers on other machines may have deferred to it already.
func newestOf(surveys []*Survey) *Survey {
	joined := func(s *Survey) int { // the metadata cannot continue on a directory that it does not know
		if s.Brokers[s.Broker] == s.Directory {
			return 1
		}
		return 0
	}
	order := func(a, b *Survey) int {
		return cmp.Or(compareCopies(a.metadata(), b.metadata()), cmp.Compare(joined(a), joined(b)), cmp.Compare(b.Broker, a.Broker))
	}
	newest := slices.MaxFunc(surveys, order)
	best := newest.metadata()
	begun := slices.DeleteFunc(slices.Clone(surveys), func(s *Survey) bool {
		c := s.metadata() // its LastTerm no longer counts the terms that have no records
		return !c.Interrupted || c.End < best.End || c.LastTerm < min(best.LastTerm, lastTerm(best.Terms))
	})
	if len(begun) > 0 {
		return slices.MaxFunc(begun, order)
	}
	return newest
}

func (p *Plan) rewinds(a assignment) bool {
	return len(p.facts.Rewind) > 0 && slices.Contains(p.facts.Rewind, a.name().String())
}

// reassignmentLost reports whether a broker has a replica that is newer than the metadata. The assigned brokers may then
// have removed their copies, and would serve an empty log.
func (p *Plan) reassignmentLost(a assignment) bool {
	for _, s := range p.surveys {
		if s.Copies[a.ID.String()].Replica >= a.State.NextReplica {
			return true
		}
	}
	return false
}

// addCorrupt lists the defective replicas of a partition, except those that are replaced anyway.
func (p *Plan) addCorrupt(a assignment) {
	for _, r := range a.State.Replicas {
		s := p.surveys[r.Node]
		if s == nil || r.Lost || p.stale(s) {
			continue
		}
		if problem := p.problemOf(a, s); problem != "" {
			p.Corrupt = append(p.Corrupt, CorruptReplica{a.name().String(), r.Node, problem, a})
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
	switch only := *p.newest; {
	case len(only.Brokers) > 0:
	case only.Member:
		return errors.New("no usable metadata was found; name another broker too, or restore __cluster_metadata-0 from a backup")
	case len(p.facts.Adopt) == 0:
		return errors.New("no usable metadata was found; restore __cluster_metadata-0 from a backup, or pass --adopt '*' to " +
			"keep the topics without settings, users and ACLs")
	default:
		only.Brokers = map[kafkaproto.NodeID]string{only.Broker: only.Directory}
		p.newest = &only
	}
	for _, id := range p.facts.Lost {
		if p.newest.Brokers[id] == "" {
			return fmt.Errorf("broker %d is in --lost, but the cluster has the brokers %v", id, slices.Sorted(maps.Keys(p.newest.Brokers)))
		}
	}
	return nil
}

// planMetadata adds the step for the metadata if it has no intact majority, or must be changed while the brokers are stopped.
func (p *Plan) planMetadata(adopts bool) error {
	id, tp := quorum.MetadataPartition()
	a := assignment{ID: id, Topic: tp.Topic}
	for _, n := range slices.Sorted(maps.Keys(p.newest.Brokers)) {
		s := p.surveys[n]
		a.State.Replicas = append(a.State.Replicas, meta.Replica{
			ID: quorum.ReplicaID(p.newest.Brokers[n]), Node: n, Lost: s != nil && s.Member && (s.Retired != nil || s.metadata().Term == 0),
		})
	}
	// A single node cannot tell how much its metadata has lost, and must skip producer ids.
	unsure := !p.newest.Member && (p.facts.Restored || p.newest.JournalLost || p.newest.metadata().End == 0)
	majority := p.hasMajority(p.newest.withoutObservers(a)) && !unsure
	switch unseen := p.unseen(a); {
	case majority && !adopts:
		return nil
	case len(unseen) > 0 && majority:
		return fmt.Errorf("--adopt needs every broker stopped: %s", unseenNote(unseen))
	case len(unseen) > 0:
		return fmt.Errorf("the metadata has no intact majority: %s", unseenNote(unseen))
	case p.newest.Brokers[p.newest.Broker] != p.newest.Directory && !p.newest.usesEarlierMetadata():
		return fmt.Errorf("broker %d has the newest metadata but had not finished joining; add it to --lost", p.newest.Broker)
	}
	p.Steps, p.Unconfirmed = append(p.Steps, p.metadataStep(a)), !majority
	return nil
}

// metadataStep continues the metadata from the newest image. Unlike a partition, it cannot do without its first records.
func (p *Plan) metadataStep(a assignment) Step {
	best := p.newest.metadata()
	s := Step{Partition: a.name().String(), Broker: p.newest.Broker, End: best.End, Note: best.Problem, Directory: best.Directory}
	s.target = salvage.Target{ID: a.ID, TP: a.name(), Source: best.Directory, End: best.End}
	for _, survey := range p.surveys {
		c := survey.metadata()
		s.KnownEnd, s.target.Term = max(s.KnownEnd, c.KnownEnd), max(s.target.Term, c.Term+salvage.TermGap)
	}
	if p.newest.Member {
		s.target.Replica = quorum.ReplicaID(p.newest.Directory)
	}
	s.Lost = nonEmpty(salvage.Range{Start: s.End, End: s.KnownEnd})
	return s
}

// problemOf returns why a broker's replica cannot be used, or "".
func (p *Plan) problemOf(a assignment, s *Survey) string {
	c := s.Copies[a.ID.String()]
	if c.Problem != "" || c.Directory != "" {
		return c.Problem
	}
	for _, other := range p.others.of(a, s.Broker) {
		if other.Interrupted {
			return "sluice recover was interrupted"
		} else if other.ID.Topic.IsZero() {
			return "the partition.metadata of its directory is unreadable"
		}
	}
	return ""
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
	return !p.stale(s) && p.problemOf(a, s) == "" && (c.Replica == 0 || c.Replica == r.ID)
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
	if len(best.Voters) > 0 && majority(best.Voters) && (len(best.Outgoing) == 0 || majority(best.Outgoing)) {
		return true
	}
	// A learner replays the configurations from the first one on, so a broker that is not surveyed has a later one.
	learner := best.Replica != 0 && !slices.Contains(best.Voters, best.Replica) && !slices.Contains(best.Outgoing, best.Replica)
	if len(best.Voters) > 0 && (!learner || a.Topic == meta.ClusterMetadata || len(p.unseen(a)) == 0) {
		return false
	}
	return majority(voters) && // replicas that are being rebuilt need a voter to copy from
		slices.ContainsFunc(a.State.Replicas, func(r meta.Replica) bool { return intact[r.ID] && r.State != meta.ReplicaHealing })
}

// compareCopies orders logs as a Raft election does, and then prefers an intact log.
func compareCopies(a, b salvage.Copy) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.End, b.End),
		cmp.Compare(min(len(b.Problem), 1), min(len(a.Problem), 1)))
}
