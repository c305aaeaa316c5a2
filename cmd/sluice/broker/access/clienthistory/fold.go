package clienthistory

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

// At the memory limit, rows are folded: they lose a part of their key, and so merge with others. The user who holds the
// most memory goes first: its rows with generated names, and then its oldest. Example: a user starts a million consumers with
// the groups probe-UUID. They become one row for "probe-", and the user's ten other clients stay as they are.

// tier says what folding costs a row. A user's rows of a lower tier are folded later.
type tier int8

const (
	losesUser   tier = iota // It says which user uses an existing topic, or has nothing else to lose.
	losesName               // of its group, its transactional id, or a topic that is denied or does not exist
	losesClient             // its client id, software and host
	losesSuffix             // the generated end of its client id, its group or its transactional id
)

func (r *row) tier(img *meta.Image) tier {
	switch {
	case r.client.Stemmed() != r.client.Client || stemmed(r.Access) != r.Access:
		return losesSuffix
	case merged(r.client.Client) != r.client.Client:
		return losesClient
	case r.Resource.Name == "" || r.Resource.Type == acl.TypeCluster:
		return losesUser
	case r.Resource.Type != acl.TypeTopic || r.Denied:
		return losesName
	}
	if t := img.Topic(r.Resource.Name); t != nil && (!r.Records() || t.ID == r.TopicID) {
		return losesUser
	}
	return losesName
}

// foldIfFull makes the request that exceeds the limit do the work. Others wait for it only if they would exceed the limit
// by more than an eighth.
func (r *Recorder) foldIfFull() {
	limit := r.o.LimitBytes
	switch weight := r.weight.Load(); {
	case weight <= limit:
		return
	case weight > limit+limit/8:
		r.folding.Lock()
	case !r.folding.TryLock():
		return
	}
	defer r.folding.Unlock()

	for r.weight.Load() > limit-limit/16 {
		left := limit / 8
		for _, c := range r.candidates() {
			if left <= 0 {
				break
			}
			left -= c.weight
			r.fold(c.row, c.tier)
		}
	}
}

type candidate struct {
	row              *row
	tier             tier
	at, weight, rank int64
}

// candidates returns the rows in the order of folding. The rank of a row is the memory of its user's rows that are folded
// later. The knowledge of who uses which topic gets half of the limit as a head start.
func (r *Recorder) candidates() (all []candidate) {
	img, users := r.o.Image(), make(map[string][]candidate)
	r.each(func(row *row) {
		if c := row.client; !c.Principal.IsZero() {
			user, weight := c.Principal.String(), row.weight()+c.weight()/int64(len(c.rows))
			users[user] = append(users[user], candidate{row: row, tier: row.tier(img), at: row.at, weight: weight})
		}
	})

	for _, own := range users {
		slices.SortFunc(own, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.tier, b.tier), cmp.Compare(b.at, a.at)) })
		var held int64
		for i := range own {
			held += own[i].weight
			own[i].rank = held
			if own[i].tier == losesUser {
				own[i].rank -= r.o.LimitBytes / 2
			}
		}
		all = append(all, own...)
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(b.rank, a.rank) })
	return all
}

func (r *Recorder) fold(old *row, t tier) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := old.client
	c.mu.Lock()
	present := c.rows[old.Access] == old // It may have expired.
	if present {
		r.remove(old)
	}
	c.mu.Unlock()
	if !present {
		return
	}

	r.crowds.noteFold(old, t, r.now())
	folded := *old
	who, what := t.reduce(c.Client, old.Access)
	folded.Access = what
	folded.Resource.Name = strings.Clone(what.Resource.Name) // A stem must not keep the whole name in memory.
	r.add(r.clientOf(who), &folded)
}

// reduce returns the key of a row after it is folded.
func (t tier) reduce(who uses.Client, what uses.Access) (uses.Client, uses.Access) {
	if t == losesSuffix {
		return who.Stemmed(), stemmed(what)
	}

	who = merged(who)
	if t == losesUser {
		who.Principal = acl.Principal{}
	}
	if t == losesName || (t == losesUser && !what.Records() && what.Resource.Type == acl.TypeTopic) {
		what = unnamed(what)
	}
	return who, what
}

// expire removes the rows that have been idle for Retention, and those that name neither a user nor an existing topic.
func (r *Recorder) expire() {
	img, oldest := r.o.Image(), r.now()-uses.Retention.Milliseconds()
	r.each(func(row *row) {
		orphan := row.client.Principal.IsZero() && row.Records() && img.TopicByID(row.TopicID) == nil
		if row.at < oldest || orphan {
			r.remove(row)
		}
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	r.crowds.expire(r.now())
}
