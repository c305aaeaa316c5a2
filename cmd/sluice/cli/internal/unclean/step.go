package unclean

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
)

// The ends of the names of directories that are set aside (log/FORMAT.md).
const (
	damagedSuffix = "-damaged" // a broker removes it once the replica is rebuilt
	lostSuffix    = "-lost"    // only the operator removes it
)

// otherCopies indexes Survey.Others. A directory without a topic id counts only under a partition's exact name.
type otherCopies map[otherKey][]salvage.Copy

type otherKey struct {
	broker kafkaproto.NodeID
	id     kafkaproto.PartitionID
	name   string
}

// indexOthers takes the result of Plan.idsByName.
func indexOthers(surveys []*Survey, byName map[string]kafkaproto.TopicID) otherCopies {
	index := make(otherCopies)
	for _, s := range surveys {
		for _, c := range s.Others {
			key := otherKey{broker: s.Broker, id: c.ID}
			key.id.Topic = cmp.Or(c.ID.Topic, byName[c.Directory])
			if key.id.Topic.IsZero() {
				key = otherKey{broker: s.Broker, name: c.Directory}
			}
			index[key] = append(index[key], c)
		}
	}
	return index
}

func (o otherCopies) of(a assignment, broker kafkaproto.NodeID) []salvage.Copy {
	return slices.Concat(o[otherKey{broker: broker, id: a.ID}], o[otherKey{broker: broker, name: a.name().String()}])
}

// candidates returns every copy of a partition, ranked. An assigned broker without a copy has an empty one.
func (p *Plan) candidates(a assignment) []*candidate {
	var copies []*candidate
	for _, broker := range slices.Sorted(maps.Keys(p.surveys)) {
		c, known := p.surveys[broker].Copies[a.ID.String()]
		if _, assigned := a.State.ReplicaOn(broker); known || assigned {
			copies = append(copies, &candidate{Copy: c, broker: broker, inUse: true})
		}
		for _, c := range p.others.of(a, broker) {
			copies = append(copies, &candidate{Copy: c, broker: broker})
		}
	}
	for _, c := range copies {
		c.judgeGaps(a)
	}
	rank(copies)
	return copies
}

// unseen lists the brokers that may have an intact replica and are not surveyed.
func (p *Plan) unseen(a assignment) []kafkaproto.NodeID {
	var brokers []kafkaproto.NodeID
	for _, r := range a.State.Replicas {
		if p.surveys[r.Node] == nil && p.intact(a, r) {
			brokers = append(brokers, r.Node)
		}
	}
	return brokers
}

func unseenNote(brokers []kafkaproto.NodeID) string {
	return fmt.Sprintf("brokers %v may have a better copy; name their data directories or surveys too "+
		"(--lost is only for brokers whose data is permanently gone)", brokers)
}

// eligible reports whether a partition can continue from a copy.
func (p *Plan) eligible(a assignment, c *candidate) bool {
	s := p.surveys[c.broker]
	if _, assigned := a.State.ReplicaOn(c.broker); !assigned {
		return s.Level >= feature.Level6 && p.newest.isBroker(c.broker)
	}
	// A broker that has neither the log nor a trace of it has deleted the topic, even if the metadata has lost that.
	_, known := s.Copies[a.ID.String()]
	return known || c.Interrupted || !strings.HasSuffix(c.Directory, lostSuffix) || p.rewinds(a) || p.adopts(a.ID.Topic)
}

// mayBeReplaced reports whether a copy may have been given up by an earlier recovery, and its broker has since lost the
// replica in a reassignment. Unless another copy shows the later history, its offsets may have been deleted or reused.
func (p *Plan) mayBeReplaced(a assignment, c *candidate, copies []*candidate) bool {
	_, assigned := a.State.ReplicaOn(c.broker)
	if assigned || !strings.HasSuffix(c.Directory, lostSuffix) || c.Interrupted || p.rewinds(a) || p.adopts(a.ID.Topic) {
		return false
	}
	// A broker gives the same suffix to what may be the last copy of the current history.
	if !a.State.WasRecovered() || salvage.Separates(0, c.newestTerm()) {
		return false
	}
	return !slices.ContainsFunc(copies, func(other *candidate) bool { return other.inUse && other.newestTerm() > 0 })
}

// doubtful returns a copy that has records from start on and is passed over only because of mayBeReplaced, or nil.
func (p *Plan) doubtful(a assignment, copies []*candidate, up Uploaded, start kafkaproto.Offset) *candidate {
	if up.Manifest != nil && up.Pointer.End > start { // A replica's broker continues from the bucket.
		return nil
	}

	for _, c := range copies {
		isUsable := func(r salvage.Range) bool { return r.Within(start, c.valid).Len() > 0 }
		if p.mayBeReplaced(a, c, copies) && p.eligible(a, c) && slices.ContainsFunc(c.Runs, isUsable) {
			return c
		}
	}
	return nil
}

// choose returns the copy with the longest run of records from start on that no later leader has replaced. With
// joined, only a run that holds start counts.
func (p *Plan) choose(a assignment, copies []*candidate, start kafkaproto.Offset, joined bool) (chosen *candidate, kept salvage.Range) {
	merit := func(c *candidate) (n int) {
		_, assigned := a.State.ReplicaOn(c.broker)
		for _, good := range []bool{c.Interrupted, assigned, c.inUse, c.Problem == "", c.Directory != ""} {
			if n *= 2; good {
				n++
			}
		}
		return n
	}
	// A tie goes to the copy that an earlier run has chosen, because brokers on other machines may have deferred to it.
	winsTie := func(c *candidate) bool {
		return merit(c) > merit(chosen) || merit(c) == merit(chosen) && salvage.Separates(chosen.Term, c.Term)
	}
	for _, c := range copies {
		if !p.eligible(a, c) || !joined && p.mayBeReplaced(a, c, copies) {
			continue
		}
		if _, assigned := a.State.ReplicaOn(c.broker); assigned && c.inUse && kept.Len() == 0 && (chosen == nil || winsTie(c)) {
			chosen = c
		}
		for _, r := range c.Runs {
			if r = r.Within(start, c.valid); p.rewinds(a) && !joined {
				r = longest(c.Runs)
			}
			if joined && r.Start > start {
				continue
			}
			if r.Len() > 0 && (r.Len() > kept.Len() || r.Len() == kept.Len() && (r.End > kept.End || r.End == kept.End && winsTie(c))) {
				chosen, kept = c, r
			}
		}
	}
	return chosen, kept
}

func longest(runs []salvage.Range) salvage.Range {
	return slices.MaxFunc(runs, func(a, b salvage.Range) int { return cmp.Or(cmp.Compare(a.Len(), b.Len()), cmp.Compare(a.End, b.End)) })
}

// knownOffsets bounds the records that a partition is known to have held and not deleted.
func knownOffsets(copies []*candidate, up Uploaded) (start, end kafkaproto.Offset) {
	start, end = up.start(), up.Pointer.End
	for _, c := range copies {
		if c.KnownStart <= c.valid {
			start = max(start, c.KnownStart)
		}
		if c.inUse || c.valid == noLimit {
			end = max(end, c.KnownEnd)
		}
	}
	return start, max(end, start)
}

// step decides how a partition continues.
func (p *Plan) step(a assignment) Step {
	s := Step{Partition: a.name().String(), Broker: -1, nextReplica: a.State.NextReplica, replicas: a.State.Replicas}
	s.target.ID = a.ID
	copies, up := p.weigh(a)
	term := max(salvage.MinTerm(a.State.Version), up.Pointer.Manifest.Term)
	for _, c := range copies {
		term = max(term, c.Term)
	}
	s.KnownStart, s.KnownEnd = knownOffsets(copies, up)
	chosen, kept, backup := p.chooseWith(up, a, copies, s.KnownStart)
	var doubtful *candidate
	if kept.Len() == 0 {
		doubtful = p.doubtful(a, copies, up, s.KnownStart)
	} else if chosen != nil && kept.End == chosen.valid {
		s.replaced, kept = kept.End, p.withoutReplacedBatch(a, up, chosen, kept)
	}
	switch unseen := p.unseen(a); {
	case p.facts.Restored && len(unseen) == 1 && len(a.State.Replicas) == 2:
		// A backup cannot tell whether failover is enabled now, or which replica is eligible.
		s.Deferred = true
		s.Note = fmt.Sprintf("rebuilt from broker %d if it can fail over; otherwise `sluice cluster health` gives the next step", unseen[0])
		return s
	case len(unseen) > 0:
		s.Note = unseenNote(unseen)
		return s
	case up.Problem != "":
		s.Note = up.Problem
		return s
	case p.facts.Bucket[a.ID].Unlisted > max(kept.End, up.Pointer.End, s.KnownStart) && !p.facts.WithoutBucket: // the leader would delete them
		s.Note = fmt.Sprintf("the records before offset %d are only in objects without a manifest; put that back, use sluice cluster restore, "+
			"or give them up with --without-bucket", p.facts.Bucket[a.ID].Unlisted)
		return s
	case doubtful != nil:
		s.Note = fmt.Sprintf("broker %d has %s, whose records may have been deleted or replaced after an earlier recovery; "+
			"continue from them with --rewind %s, or move that directory away to continue without them",
			doubtful.broker, doubtful.Directory, s.Partition)
		return s
	case chosen == nil:
		s.Note = fmt.Sprintf("its replicas were on brokers %v; once one of them has rejoined, stop it and recover its data directory",
			a.State.Nodes())
		return s
	case kept.Len() == 0: // no record is left, so offsets need not be reused
		kept = salvage.Range{Start: s.KnownEnd, End: s.KnownEnd}
		s.Lost = nonEmpty(salvage.Range{Start: s.KnownStart, End: s.KnownEnd})
	default:
		s.KnownEnd = max(s.KnownEnd, kept.End)
		current := max(min(kept.End, max(chosen.valid, up.Pointer.End)), kept.Start, s.KnownStart) // where the records of the current history end
		s.Lost = nonEmpty(salvage.Range{Start: s.KnownStart, End: kept.Start}, salvage.Range{Start: current, End: s.KnownEnd})
	}
	s.Broker, s.Directory, s.Start, s.End, s.Note = chosen.broker, chosen.Directory, kept.Start, kept.End, chosen.Problem
	s.target = salvage.Target{ID: a.ID, TP: a.name(), Term: term + salvage.TermGap, Source: chosen.Directory, Start: kept.Start, End: kept.End}
	s.target.GapsAreLost = chosen.gapsAreLost
	if r, assigned := a.State.ReplicaOn(s.Broker); !assigned {
		s.target.Replica, s.nextReplica = s.nextReplica, s.nextReplica+1
	} else if p.newest.Member {
		s.target.Replica = r.ID
	}
	p.setAside(&s, copies, chosen)
	s.addObjects(up, chosen, backup)
	return s
}

// setAside lists the copies that hold records which the step does not keep.
func (p *Plan) setAside(s *Step, copies []*candidate, chosen *candidate) {
	kept, start := salvage.Range{Start: s.Start, End: s.End}, s.KnownStart
	if kept.Len() == 0 && len(s.Lost) > 0 { // records below the log start may be a backup that the operator has put in place
		start = 0
	}
	for _, c := range copies {
		out := SetAside{Broker: c.broker, Directory: c.Directory, Offsets: c.beyond(chosen, kept, start)}
		if kept.Len() == 0 && len(out.Offsets) > 0 && out.Offsets[0].Start < s.KnownStart {
			s.Note = fmt.Sprintf("the records below %d were deleted; --rewind %s brings them back", s.KnownStart, s.Partition)
		}
		if held := c.withinGaps(chosen, kept); len(held) > 0 {
			out.Offsets, s.hidesGaps = append(out.Offsets, held...), true
			slices.SortFunc(out.Offsets, func(a, b salvage.Range) int { return cmp.Compare(a.Start, b.Start) })
		}
		// Such a directory would keep the next replica from opening.
		inTheWay := c.Directory != "" && (c.inUse && c.Directory != s.Partition || !c.inUse && c.Directory == s.Partition)
		listed := inTheWay || c.HasCuts && len(s.Lost) > 0 // the truncated bytes may have lost records
		switch {
		case c == chosen:
			out.Directory = lostName(s, c, len(copies))
			s.target.Rest, listed = out.Directory, c.Problem != "" && len(nonEmpty(c.Runs...)) > 1 // even if the other runs were deleted
		case c.Directory == "": // a version 1 survey, or no copy
			continue
		case strings.HasSuffix(c.Directory, damagedSuffix):
			out.Directory, out.from = strings.TrimSuffix(c.Directory, damagedSuffix)+lostSuffix, &c.Copy
		case c.inUse || inTheWay:
			out.Directory, out.from = lostName(s, c, len(copies)), &c.Copy
		}
		if len(out.Offsets) > 0 || listed {
			s.SetAside = append(s.SetAside, out)
		}
	}
}

// lostName derives a directory name, so that the plan can list it. The number of copies makes it differ from earlier ones.
func lostName(s *Step, c *candidate, copies int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s %d %d %v", s.target.ID, c.broker, c.Directory, s.target.Term, copies, c.Runs))
	return asideName(s.target.TP, sum[:16], lostSuffix)
}

func asideName(tp kafkaproto.TopicPartition, id []byte, suffix string) string {
	const maxNameBytes = 255
	tail := fmt.Sprintf("-%d.%x%s", tp.Partition, id, suffix)
	return tp.Topic[:min(len(tp.Topic), maxNameBytes-len(tail))] + tail
}
