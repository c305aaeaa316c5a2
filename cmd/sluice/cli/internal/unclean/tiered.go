package unclean

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
)

// This file weighs the bucket as one more replica. Its records were committed, so no copy may contradict it. A leader
// deletes the objects that its log does not need, so a step keeps all of them, and sets conflicting copies aside.

// uploadedOf returns the newest manifest of a partition, or else the newest pointer of its copies. Problem is set if
// the bucket may hold more than that, unless the operator has given it up.
func (p *Plan) uploadedOf(a assignment, copies []*candidate) Uploaded {
	var known bucket.Pointer
	for _, c := range copies {
		if c.Remote.State != bucket.Off && (known.State == bucket.Off || c.Remote.Manifest.Compare(known.Manifest) > 0) {
			known = c.Remote
		}
	}
	up, read := p.facts.Bucket[a.ID]
	switch {
	case !read && (a.Tiered || known.State != bucket.Off):
		up.Problem = "it is in object storage; pass the broker's settings with --properties"
	case up.Problem == "" && up.Pointer.Manifest.Compare(known.Manifest) < 0:
		up.Problem = fmt.Sprintf("the bucket lacks its manifest %s; check sluice.remote.url", known.Manifest)
	case up.Pointer.State != bucket.Off:
		return up
	}
	if up.Problem == "" || p.facts.WithoutBucket { // also if the newest manifest ends tiering, which may not have committed
		return Uploaded{Pointer: known}
	}
	return Uploaded{Problem: up.Problem + ", or give up newer uploads with --without-bucket"}
}

// start is the offset below which the records are known to be deleted.
func (u Uploaded) start() kafkaproto.Offset {
	if u.Manifest != nil {
		return u.Manifest.LogStart
	}
	return u.Pointer.Start
}

// terms returns the leader epochs of the uploaded records, if they are known.
func (u Uploaded) terms() (terms []salvage.TermRange) {
	if u.Manifest == nil {
		return nil
	}
	for i, e := range u.Manifest.Epochs {
		if i > 0 {
			terms[i-1].End = e.Start
		}
		terms = append(terms, salvage.TermRange{Range: salvage.Range{Start: e.Start, End: u.Manifest.End}, Term: uint64(max(e.Epoch, 0))})
	}
	return terms
}

// withoutDeletedTerms drops the bucket's terms below the log start of a copy that agrees with it from there on. Records that
// were deleted before their upload count as the previous term in a manifest, and the copy may still have their batches.
func withoutDeletedTerms(history []salvage.TermRange, copies []*candidate) []salvage.TermRange {
	for _, c := range copies {
		var later []salvage.TermRange
		agrees := false
		for _, h := range history {
			if h.End > c.KnownStart {
				h.Start = max(h.Start, c.KnownStart)
				later = append(later, h)
				agrees = agrees || slices.ContainsFunc(c.Terms, func(t salvage.TermRange) bool {
					return t.Term == h.Term && t.Within(h.Start, h.End).Len() > 0
				})
			}
		}
		if agrees && len(c.refuted) == 0 && divergence(c.Terms, later) == noLimit {
			history = later
		}
	}
	return history
}

// weigh returns the copies of a partition, ranked below the bucket, and what that holds.
func (p *Plan) weigh(a assignment) ([]*candidate, Uploaded) {
	copies := p.candidates(a)
	up := p.uploadedOf(a, copies)
	expired := slices.ContainsFunc(copies, func(c *candidate) bool { return c.KnownStart <= c.valid && c.KnownStart >= up.Pointer.End })
	if history := up.terms(); len(history) > 0 && !expired {
		for _, c := range copies {
			c.refuted = slices.DeleteFunc(slices.Clone(c.Samples), func(s salvage.Sample) bool { return !slices.Contains(up.Refuted, s) })
		}
		rank(copies, withoutDeletedTerms(history, copies)...)
		for _, c := range copies {
			c.contradicts = c.valid < up.Pointer.End
		}
	}
	return copies, up
}

// bucketIsAhead reports whether the bucket has, or may have, records or terms that intact replicas lack. Their leader
// would stop uploading.
func (p *Plan) bucketIsAhead(a assignment) bool {
	if _, read := p.facts.Bucket[a.ID]; !read && !(a.Tiered && p.facts.Restored) || len(p.unseen(a)) > 0 {
		return false
	}
	copies, up := p.weigh(a)
	if up.Manifest == nil {
		return up.Problem != "" && p.facts.Restored
	}
	return !slices.ContainsFunc(copies, func(c *candidate) bool {
		return c.inUse && !c.Interrupted && !c.contradicts && c.KnownEnd >= up.Manifest.End && c.Term >= up.Manifest.Name.Term
	})
}

// chooseWith is choose for a partition that may have objects. backup means that the kept records must be downloaded.
func (p *Plan) chooseWith(up Uploaded, a assignment, copies []*candidate, start kafkaproto.Offset) (
	chosen *candidate, kept salvage.Range, backup bool,
) {
	end := up.Pointer.End
	if up.Pointer.State == bucket.Tiered && end > start {
		chosen, kept = p.choose(a, copies, end, true)
		return chosen, salvage.Range{Start: start, End: max(kept.End, end)}, false
	}
	chosen, kept = p.choose(a, copies, start, false)
	if chosen == nil || up.Manifest == nil || end <= start || p.rewinds(a) || kept.Len() > 0 && kept.Start <= start && kept.End >= end {
		return chosen, kept, false
	}
	kept = salvage.Range{Start: start, End: end}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s", a.ID, up.Manifest.Name))
	name := asideName(a.name(), sum[:16], damagedSuffix)
	return &candidate{Copy: salvage.Copy{Directory: name, Terms: up.terms()}, broker: chosen.broker, valid: noLimit}, kept, true
}

const (
	splitNote  = "committed transactions that are only partly uploaded are aborted"
	passedNote = "committed transactions that cross the uploaded end are aborted if their marker is lost"
)

// addObjects makes the step's log point to the objects, and ends the transactions whose markers only they know.
func (s *Step) addObjects(up Uploaded, chosen *candidate, backup bool) {
	p, t := up.Pointer, &s.target
	if up.Manifest != nil {
		t.LastEpoch = up.Manifest.EpochBefore(t.End)
	}
	// The cleaner passes the end of a backup, and may remove markers there, only once that is stale.
	uncleaned := p.State == bucket.Tiered && s.End > p.End || p.State == bucket.Backup && chosen.Remote.State == bucket.Backup && s.End >= p.End
	if m := up.Manifest; m != nil && len(m.Crossing) > 0 && !backup && uncleaned && s.Start < p.End && p.Start <= s.Start && chosen.valid >= s.End {
		if s.passed = m; m.HasSplit() {
			s.Note = strings.TrimPrefix(s.Note+"; "+passedNote, "; ")
		}
	}
	switch {
	case backup:
		s.backup, s.Directory, s.Note = up.Manifest, "", "downloaded from object storage"
		if up.Manifest.HasSplit() {
			s.Note += "; " + splitNote
		}
		s.End += kafkaproto.Offset(len(up.Manifest.Crossing))
		t.End = s.End
	case p.State != bucket.Tiered:
	case p.End <= s.Start || p.End > s.End || p.Start > s.Start: // the step keeps none of them
		return
	default:
		s.Uploaded = salvage.Range{Start: s.Start, End: p.End}
		if t.Remote, t.LogStart = p, s.Start; chosen.valid < p.End {
			t.Start = p.End
		}
		if up.Manifest != nil {
			t.Epochs = string(segment.FormatEpochs(epochsOf(up.terms(), chosen.Terms, p.End, s.End)))
		}
		if up.Manifest != nil && s.End == p.End {
			t.Append = closingMarkers(up.Manifest)
			if up.Manifest.HasSplit() {
				s.split, s.Note = up.Manifest, strings.TrimPrefix(s.Note+"; "+splitNote, "; ")
			}
			s.End += kafkaproto.Offset(len(up.Manifest.Crossing))
		}
		return
	}
	switch {
	case p.State == bucket.Off:
	case p.End > s.End:
		t.Remote = bucket.Pointer{State: bucket.Stale, MaxTimestamp: -1}
	case p != chosen.Remote: // the chosen copy may be compacted beyond it
		p.State = bucket.Stale
		fallthrough
	default:
		t.Remote = p
	}
}

// epochsOf continues the uploaded terms with those of a copy's records from one offset to before another.
func epochsOf(uploaded, local []salvage.TermRange, from, to kafkaproto.Offset) (epochs []segment.EpochStart) {
	for i, t := range slices.Concat(uploaded, local) {
		e := segment.EpochStart{Epoch: kafkaproto.LeaderEpoch(t.Term), Start: t.Start}
		if i >= len(uploaded) && (t.Start < from || t.Start >= to) {
			continue
		}
		if n := len(epochs); n == 0 || e.Epoch > epochs[n-1].Epoch {
			epochs = append(epochs, e)
		}
	}
	return epochs
}

// closingMarkers returns the batches, from the manifest's end on, that end its crossing transactions.
func closingMarkers(m *bucket.Manifest) (batches []byte) {
	for i, c := range m.Crossing {
		kind := batch.Abort
		if c.Committed && c.Whole {
			kind = batch.Commit
		}
		b := batch.Control(kind, 0, c.Producer, c.Epoch, m.WrittenMs)
		b.SetBaseOffset(m.End + kafkaproto.Offset(i))
		b.SetLeaderEpoch(kafkaproto.LeaderEpoch(m.Name.Term))
		batches = append(batches, b...)
	}
	return batches
}
