package combination

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// The other ends of a job.
const (
	byWorker  reason = "accepted"
	byDiscard reason = "discarded"
	byFilter  reason = "share.filter"
	byFault   reason = "reported" // as a violation, so that it is reported once
)

const (
	torn  fault = "torn"  // a partition has only part of a transaction
	stuck fault = "stuck" // a job, a write or a command makes no progress
)

// unsettled is the marker of a transaction that no census has seen yet.
const unsettled = math.MaxInt64

// place is where a copy of a job lies. The copy depends on every offset from its own up to the marker.
type place struct {
	partition
	offset int64
	marker int64 // of its transaction, or else the offset itself
}

// String returns the place as in "jobs-0@7".
func (p place) String() string { return fmt.Sprint(p.partition, "@", p.offset) }

// job is a write that the ledger follows by its id, because redrives copy it and losses give its offset to another.
type job struct {
	write
	transaction int       // 0 without one
	arrived     time.Time // no earlier than the timestamp of its latest copy
	latest      place     // in its own topic
	letters     []place   // those that are pending
	failed      bool      // it may have a dead letter that no census has seen
	uploaded    bool      // the bucket has had a copy
	cut         bool      // a recovery has lost part of its transaction, which may then end either way
	keptUntil   time.Time // it has been accepted, but must stay readable
	trimmedAt   time.Time // zero if it may be readable
	story       []string
}

func (j *job) note(format string, args ...any) {
	j.story = append(j.story, fmt.Sprintf(format, args...))
}

func (j *job) end(why reason) { j.removedBy = cmp.Or(j.removedBy, why) }

func (j *job) open() bool { return j.outcome == acknowledged && j.removedBy == "" }

// policy is a period in which the user let a topic remove unfinished jobs.
type policy struct {
	topic         string
	retention     time.Duration // 0 is unlimited
	filtered      bool
	sparesDelayed bool // a job that is not due gets a dead letter before it expires
	// confirmed is false if the tool did not ask. The policy then does not cover what it would remove at once.
	confirmed   bool
	from, until time.Time // until is zero while it is in force
}

func (p policy) excuse(j *job, now time.Time) reason {
	if !p.until.IsZero() && p.until.Before(now) {
		now = p.until
	}
	switch {
	case p.topic != j.partition.topic || j.sent.After(now):
	case p.filtered && !j.matches && (p.confirmed || j.arrived.After(p.from)):
		return byFilter
	case p.retention == 0 || now.Sub(j.sent) < p.retention || p.sparesDelayed && j.notBefore.After(now):
	case p.confirmed || p.from.Sub(j.arrived) < p.retention:
		return byAge
	}
	return ""
}

// jobLedger follows each job to its end: a worker accepts it, it is pending as a dead letter, a rule of the user removes
// it, or a command lists it as lost.
type jobLedger struct {
	jobs     []*job
	byValue  map[string]*job
	policies []policy
}

func (l *jobLedger) add(j *job) {
	if l.byValue == nil {
		l.byValue = map[string]*job{}
	}
	l.jobs, l.byValue[j.value] = append(l.jobs, j), j
}

// adopt puts a policy in force, and ends the topic's earlier ones at a time by which the brokers have the new one.
func (l *jobLedger) adopt(p policy, effective time.Time) {
	for i, old := range l.policies {
		if old.topic == p.topic && old.until.IsZero() {
			l.policies[i].until = effective
		}
	}
	l.policies = append(l.policies, p)
}

func (l *jobLedger) excuse(j *job, now time.Time) (why reason) {
	if len(j.letters) == 0 {
		for _, p := range l.policies {
			why = cmp.Or(why, p.excuse(j, now))
		}
	}
	return why
}

// lose notes that a command has listed places as lost. That covers only the jobs that exist now, and among them only
// those whose newest copy was there. After a restore it does not cover a job that the bucket has had.
func (l *jobLedger) lose(event string, restore bool, lost func(place) bool) {
	cut := map[int]bool{}
	for _, j := range l.jobs {
		unseenLetter := place{partition{"dlq." + j.partition.topic, 0}, unsettled, unsettled}
		covered := lost(j.latest)
		j.keptUntil = time.Time{}
		if covered && !restore && j.transaction != 0 {
			cut[j.transaction] = true
		}
		if len(j.letters) > 0 {
			j.letters = slices.DeleteFunc(j.letters, lost)
			covered = len(j.letters) == 0
		} else if j.failed || !j.notBefore.IsZero() && l.expires(j.partition.topic) {
			covered = covered || lost(unseenLetter)
		}
		if j.note("%s", event); covered && !(restore && j.uploaded) {
			j.end(byRecovery)
		}
	}
	for _, j := range l.jobs {
		j.cut = j.cut || cut[j.transaction]
	}
}

// allowTrimmed lets the jobs return that were trimmed after their partition's time, because a loss may have undone that.
func (l *jobLedger) allowTrimmed(after map[partition]time.Time) {
	for _, j := range l.jobs {
		if j.trimmedAt.After(after[j.partition]) {
			j.trimmedAt = time.Time{}
		}
	}
}

func (l *jobLedger) expires(topic string) bool {
	return slices.ContainsFunc(l.policies, func(p policy) bool { return p.topic == topic && p.retention > 0 })
}

// census is what the topics held while no client worked. Copies and pending dead letters are keyed by their value.
type census struct {
	copies, letters map[string][]place // committed, in the order of each log
	notPending      map[string][]place // the other dead letters
	readings        []reading          // of compacted topics, which the other ledger checks
	starts          map[partition]int64
	uploadedEnds    map[partition]int64
	ended           time.Time
}

// check returns the violations in a census, and notes where each job is now.
func (l *jobLedger) check(c census) (found []violation) {
	for value, at := range c.copies {
		if l.byValue[value] == nil {
			found = append(found, violation{phantom, fmt.Sprintf("%s has %.40q, which was never written", at[0], value)})
		}
	}
	present, original := map[int]bool{}, map[*job]bool{}
	for _, j := range l.jobs {
		j.locate(c)
		if original[j] = slices.ContainsFunc(c.copies[j.value], func(p place) bool { return p.offset == j.offset }); original[j] {
			present[j.transaction] = true
		}
	}
	for _, j := range l.jobs {
		readable := len(c.copies[j.value]) > 0
		switch {
		case j.removedBy == byFault:
		case readable && j.outcome == aborted && !j.cut:
			found = append(found, j.violates(phantom, "its transaction was aborted"))
		case readable && !j.trimmedAt.IsZero():
			found = append(found, j.violates(returned, "it was trimmed"))
		case j.transaction != 0 && present[j.transaction] && !original[j] && !j.cut && j.offset >= c.starts[j.partition]:
			found = append(found, j.violates(torn, "others of its transaction are readable"))
		case !readable && c.ended.Before(j.keptUntil) && l.excuse(j, c.ended) == "":
			found = append(found, j.violates(missing, "its delay has not passed"))
		case !j.open(), len(c.letters[j.value]) > 0, readable && len(j.letters) == 0:
		case l.excuse(j, c.ended) != "":
			j.end(l.excuse(j, c.ended))
		case len(c.notPending[j.value]) > 0:
			found = append(found, j.violates(missing, fmt.Sprint("its dead letter is not pending at ", c.notPending[j.value])))
		default:
			found = append(found, j.violates(missing, fmt.Sprint("the log starts at ", c.starts[j.partition])))
		}
	}
	return found
}

func (j *job) locate(c census) {
	copies, letters := c.copies[j.value], c.letters[j.value]
	if len(copies) > 0 {
		if j.outcome == unknown {
			j.outcome = acknowledged
		}
		if last := copies[len(copies)-1]; last.offset != j.latest.offset {
			j.note("seen at %s", last)
		}
		j.latest = copies[len(copies)-1]
	}
	if len(letters) > 0 { // only a redrive or a loss takes them away
		if !slices.Equal(letters, j.letters) {
			j.note("pending at %s", letters)
		}
		j.letters, j.failed = slices.Clone(letters), false
	}
	if !j.uploaded && slices.ContainsFunc(slices.Concat(copies, letters), func(p place) bool { return p.marker < c.uploadedEnds[p.partition] }) {
		j.uploaded = true
		j.note("uploaded")
	}
}

func (j *job) violates(f fault, detail string) violation {
	j.removedBy = byFault
	return violation{f, fmt.Sprintf("in %s (%s): job %s: %s", j.partition, detail, j.id, strings.Join(j.story, "; "))}
}

// unfinished returns the jobs of a queue that have not reached an end, including those that are pending as dead letters.
func (l *jobLedger) unfinished(queue string, now time.Time) (jobs []*job) {
	for _, j := range l.jobs {
		if j.partition.topic == queue && j.open() && l.excuse(j, now) == "" {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// ends counts the jobs by their end.
func (l *jobLedger) ends() map[reason]int {
	counts := map[reason]int{}
	for _, j := range l.jobs {
		if j.removedBy != "" {
			counts[j.removedBy]++
		}
	}
	return counts
}
