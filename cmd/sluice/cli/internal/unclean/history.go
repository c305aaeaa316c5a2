package unclean

import (
	"cmp"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

const noLimit = kafkaproto.Offset(math.MaxInt64)

// candidate is one copy of a partition on one broker.
type candidate struct {
	salvage.Copy
	broker kafkaproto.NodeID
	// inUse is false for a directory that was set aside.
	inUse bool
	// gapsAreLost means that Runs end at the Gaps.
	gapsAreLost bool
	// valid is the offset from which a later leader has replaced the copy's records, or noLimit.
	valid kafkaproto.Offset
	// contradicts means that the bucket has other records from valid on.
	contradicts bool
	// refuted are the copy's samples that the bucket contradicts.
	refuted []salvage.Sample
}

func (c *candidate) newestTerm() uint64 {
	return max(lastTerm(c.Terms), lastTerm(c.JournalTerms))
}

func lastTerm(terms []salvage.TermRange) uint64 {
	if len(terms) == 0 {
		return 0
	}
	return terms[len(terms)-1].Term
}

// rank sorts copies as a Raft election does, the best first, and sets where each leaves the history that the better ones show.
// history is known to be committed.
func rank(copies []*candidate, history ...salvage.TermRange) {
	slices.SortStableFunc(copies, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(b.newestTerm(), a.newestTerm()), cmp.Compare(b.KnownEnd, a.KnownEnd))
	})
	for _, c := range copies {
		// The journal goes first: the files may be an older copy than it describes.
		for _, terms := range [][]salvage.TermRange{c.JournalTerms, c.Terms} {
			c.valid = divergence(terms, history)
			if len(c.refuted) > 0 {
				c.valid = min(c.valid, c.refuted[0].Offset)
			}
			for _, t := range terms {
				if t.Start < c.valid {
					history = append(history, salvage.TermRange{Range: t.Within(0, c.valid), Term: t.Term})
				}
			}
		}
	}
}

// divergence returns the first offset at which a log's terms contradict a history, or noLimit. It searches backwards,
// because two Raft logs that agree on an entry agree on all earlier ones.
func divergence(terms, history []salvage.TermRange) kafkaproto.Offset {
	first := noLimit
	for _, t := range slices.Backward(terms) {
		agrees := false
		for _, h := range history {
			switch {
			case h.Term > t.Term && h.Start < t.End:
				first = min(first, max(t.Start, h.Start))
			case h.Term < t.Term && h.End > t.Start:
				first = min(first, t.Start)
			case h.Term == t.Term && t.Within(h.Start, h.End).Len() > 0:
				agrees = true
			}
		}
		if agrees {
			break
		}
	}
	return first
}

// shared returns the part of a kept range in which a copy has the history of the chosen one.
func (c *candidate) shared(chosen *candidate, kept salvage.Range) salvage.Range {
	if c.contradicts {
		kept = kept.Within(0, c.valid)
	}
	if c != chosen {
		kept = kept.Within(0, divergence(c.Terms, chosen.Terms))
		if chosen.valid >= kept.End {
			kept = kept.Within(0, c.valid)
		}
	}
	return kept
}

// beyond returns the offsets from start on that a copy holds and a kept range of the chosen copy does not.
func (c *candidate) beyond(chosen *candidate, kept salvage.Range, start kafkaproto.Offset) []salvage.Range {
	kept = c.shared(chosen, kept)
	var out []salvage.Range
	for _, r := range c.Runs {
		if r = r.Within(start, noLimit); r.Within(kept.Start, kept.End).Len() == 0 {
			out = append(out, nonEmpty(r)...)
		} else {
			out = append(out, nonEmpty(r.Within(0, kept.Start), r.Within(kept.End, noLimit))...)
		}
	}
	return out
}

func nonEmpty(ranges ...salvage.Range) []salvage.Range {
	var out []salvage.Range
	for _, r := range ranges {
		if r.Len() > 0 {
			out = append(out, r)
		}
	}
	return out
}
