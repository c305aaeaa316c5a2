package group

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/sluicelog/sluice/controller/usage"
)

// A program that generates a group name for each run abandons groups without end, and on a compacted topic they never
// expire. Each shard therefore has an equal part of a limit, so that a failover deletes nothing. Beyond it, the largest
// family of similar names loses its oldest groups. With a limit of three:
//
//	group                   unused for
//	monthly-report          30 days      stays
//	console-consumer-4711   10 days      is deleted
//	console-consumer-90      9 days      stays
//	console-consumer-512     8 days      stays
//
// Groups within the limit are not charged to a user, so they never keep a new group out.
const (
	// maxAbandoned covers more than a month of one new group a minute, even if no two names are similar.
	maxAbandoned = 50_000
	// abandonedShare: they take one part in this many of the memory limit.
	abandonedShare = 16
	// minAbandoned groups stay in a shard whatever their size is, so that a job with very many partitions keeps its offsets.
	minAbandoned = 4
	// abandonedGroupBytes and abandonedTopicBytes estimate the heap beside the names and the offsets.
	abandonedGroupBytes, abandonedTopicBytes = 576, 200
)

// abandonedLimit returns the part of the limits that this shard has.
func (m *Machine) abandonedLimit() (groups, bytes int) {
	_, shards, _ := m.env.Topics().Topic(OffsetsTopic)
	n := int(max(shards, 1))
	return m.cfg.MaxAbandoned / n, m.cfg.MaxAbandonedBytes / n
}

func (m *Machine) bytesOf(a Abandoned) int {
	bytes := abandonedGroupBytes + len(a.Group)
	for _, t := range a.Topics {
		bytes += abandonedTopicBytes + len(t.Name) + m.offsets.Bytes(a.Group, t.Name)
	}
	return bytes
}

// beyondLimit chooses the groups to delete. It never chooses one that has members or other offsets.
func (m *Machine) beyondLimit(all []Abandoned) (ids []string) {
	type candidate struct {
		id       string
		unusedMs int64
		bytes    int
		newer    int // groups of its family
	}
	var candidates []candidate
	var bytes int
	for _, a := range all {
		if a.Whole {
			latest := slices.MinFunc(a.Topics, func(x, y AbandonedTopic) int { return cmp.Compare(x.UnusedMs, y.UnusedMs) })
			c := candidate{id: a.Group, unusedMs: latest.UnusedMs, bytes: m.bytesOf(a)}
			candidates = append(candidates, c)
			bytes += c.bytes
		}
	}

	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.unusedMs, b.unusedMs) })
	sizes := make(map[string]int)
	for i, c := range candidates {
		family := familyOf(c.id)
		candidates[i].newer = sizes[family]
		sizes[family]++
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.newer, b.newer) })

	maxGroups, maxBytes := m.abandonedLimit()
	for n := len(candidates); n > minAbandoned && (n > maxGroups || bytes > maxBytes); n-- {
		ids = append(ids, candidates[n-1].id)
		bytes -= candidates[n-1].bytes
	}
	return ids
}

// familyOf removes what a program may have generated from a name: each word with a digit, and the last of several words.
func familyOf(name string) string {
	words := strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for i, word := range words {
		switch {
		case strings.ContainsFunc(word, unicode.IsDigit): // billing-8f3a2c must not displace billing-monthly
			words[i] = "#"
		case i > 0 && i == len(words)-1:
			words[i] = "*"
		}
	}
	return strings.Join(words, " ")
}

// releaseCharges frees the charges of the groups that are abandoned as a whole, as far as the limit covers them. A group
// that returns is charged again, as one that exists.
func (m *Machine) releaseCharges(all []Abandoned) {
	_, left := m.abandonedLimit()
	for _, a := range all {
		bytes := m.bytesOf(a)
		if !a.Whole || bytes > left {
			continue
		}

		left -= bytes
		m.env.Charges.Free(usage.Group, usage.Thing{ID: a.Group})
		for _, t := range a.Topics {
			m.env.Charges.Free(usage.Offset, usage.Thing{ID: a.Group, Name: t.Name})
		}
	}
}
