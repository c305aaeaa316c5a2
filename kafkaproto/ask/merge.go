package ask

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// join adds the next page. Of the latest record there is only one.
func (a *Answer) join(next *Answer, latest bool) {
	switch {
	case !latest:
		a.Records = append(a.Records, next.Records...)
	case len(next.Records) > 0 && (len(a.Records) == 0 || next.Records[0].Timestamp > a.Records[0].Timestamp):
		a.Records = next.Records
	}
	a.Next, a.Unfinished = next.Next, next.Unfinished
	for _, p := range next.Partitions {
		i := slices.IndexFunc(a.Partitions, func(q Partition) bool { return q.Partition == p.Partition })
		if i < 0 {
			a.Partitions = append(a.Partitions, p)
			continue
		}
		a.Partitions[i].join(p)
	}
	a.SetComplete()
}

func (p *Partition) join(next Partition) {
	for _, r := range next.Indexed {
		p.Indexed = AddRange(p.Indexed, r)
	}
	for _, r := range next.Scanned {
		p.Scanned = AddRange(p.Scanned, r)
	}
	for _, s := range next.Skipped {
		if !slices.Contains(p.Skipped, s) {
			p.Skipped = append(p.Skipped, s)
		}
	}
	p.Broker, p.Follower, p.LogStart = next.Broker, next.Follower, next.LogStart
}

// SetComplete works Complete out from the partitions.
func (a *Answer) SetComplete() {
	a.Complete = !a.Unfinished
	for i := range a.Partitions {
		a.Complete = a.Complete && len(a.Partitions[i].Skipped) == 0 && a.Partitions[i].Undecided == nil
	}
}

// AddRange adds a range to a list of ranges that do not touch, ascending.
func AddRange(list []Range, r Range) []Range {
	if r.From >= r.To {
		return list
	}
	i := 0
	for i < len(list) && list[i].To < r.From {
		i++
	}
	j := i
	for j < len(list) && list[j].From <= r.To {
		r.From, r.To = min(r.From, list[j].From), max(r.To, list[j].To)
		j++
	}
	return slices.Replace(list, i, j, r)
}

// Found is what one partition has given: records newest first, and below which offset there may be more;
// 0: nowhere.
type Found struct {
	Partition
	Records    []Record
	Below      kafkaproto.Offset
	Unfinished bool
}

// headerOverhead is roughly the size of an empty header in a response.
const headerOverhead = 32

// Bytes is about what a record takes in an answer.
func (r *Record) Bytes() int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += headerOverhead + len(h.Key) + len(h.Value)
	}
	return n
}

// Trim keeps of what several partitions have given the newest records, at most limit of them and one or
// maxBytes of them, and gives them in order. What goes is found again from Below on.
func Trim(parts []Found, limit, maxBytes int) []Record {
	kept := []Record{}
	taken := make([]int, len(parts))
	for bytes := 0; len(kept) < limit; {
		best := -1
		for i := range parts {
			if taken[i] < len(parts[i].Records) && (best < 0 ||
				parts[i].Records[taken[i]].Timestamp > parts[best].Records[taken[best]].Timestamp) {
				best = i
			}
		}
		if best < 0 {
			break
		}
		r := parts[best].Records[taken[best]]
		if bytes += r.Bytes(); bytes > maxBytes && len(kept) > 0 {
			break
		}
		kept = append(kept, r)
		taken[best]++
	}
	for i := range parts {
		if p := &parts[i]; taken[i] < len(p.Records) {
			p.Below = p.Records[taken[i]].ID.Offset + 1
			clear(p.Records[taken[i]:])
			p.Records = p.Records[:taken[i]]
		}
	}
	return kept
}

// Merge makes an answer of what partitions have given. Of the latest record's search only what is
// unfinished goes on.
func Merge(parts []Found, latest bool, limit, maxBytes int) *Answer {
	a := &Answer{Partitions: []Partition{}}
	slices.SortFunc(parts, func(x, y Found) int { return cmp.Compare(x.Partition.Partition, y.Partition.Partition) })
	a.Records = Trim(parts, limit, maxBytes)
	next := make(Cursor)
	for i := range parts {
		p := &parts[i]
		a.Partitions = append(a.Partitions, p.Partition)
		a.Unfinished = a.Unfinished || p.Unfinished
		if p.Below > 0 && (p.Unfinished || !latest) {
			next[p.Partition.Partition] = p.Below
		}
	}
	a.Next = next.String()
	a.SetComplete()
	return a
}
