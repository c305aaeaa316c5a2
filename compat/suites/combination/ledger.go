package combination

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// maxRecordBytes bounds the space that one offset takes in a log, including a batch header of its own.
const maxRecordBytes = 330

type partition struct {
	topic  string
	number int32
}

// String returns the name that sluice recover prints.
func (p partition) String() string { return fmt.Sprint(p.topic, "-", p.number) }

type outcome int

const (
	unknown      outcome = iota // the producer got an error, so the record may or may not exist
	acknowledged                // and committed, if it was in a transaction
	aborted
)

// record is what a consumer sees. The id is unique in a run.
type record struct {
	id, key, value string // an empty value is a tombstone
	offset         int64  // -1 if the producer was not given one
}

// write is a record that a producer sent. Each topic has one producer, so writes are in the order of the log.
type write struct {
	record
	partition partition
	outcome   outcome
	sent      time.Time // no later than the write, and the record's timestamp unless it is backfilled
	backfill  bool      // its timestamp had expired when it was sent, which must not shorten its retention
	matches   bool      // it passes the filter of views and groups
	notBefore time.Time
	malformed bool // its delay header is not a time

	trimmed, lost bool
	removedBy     reason // set by the first audit that missed the record
}

// reason names what allowed a record to go.
type reason string

const (
	byTrim       reason = "trim"
	byRecovery   reason = "recovery"
	byAge        reason = "retention.ms"
	bySize       reason = "retention.bytes"
	byAcks       reason = "acked retention"
	byCompaction reason = "compaction"
)

// rules are the settings of a topic that remove records. Zero limits are off.
type rules struct {
	retention      time.Duration
	retentionBytes int64
	acked          bool
	compact        bool
	compactionLag  time.Duration
	tombstoneLife  time.Duration
}

// formerRules were in force until the user replaced them.
type formerRules struct {
	rules
	until time.Time
}

// ledger holds everything that was written, and every removal that the user requested or a command reported.
type ledger struct {
	rules  map[string]rules
	former map[string][]formerRules
	writes map[partition][]*write
}

func newLedger() *ledger {
	return &ledger{map[string]rules{}, map[string][]formerRules{}, map[partition][]*write{}}
}

// adopt replaces a topic's rules. The old ones excuse only what they could remove before the brokers had the new ones.
func (l *ledger) adopt(topic string, r rules, effective time.Time) {
	l.former[topic] = append(l.former[topic], formerRules{l.rules[topic], effective})
	l.rules[topic] = r
}

func (l *ledger) add(writes ...*write) {
	for _, w := range writes {
		l.writes[w.partition] = append(l.writes[w.partition], w)
	}
}

// trim notes that the user has deleted the records before an offset.
func (l *ledger) trim(p partition, before int64) {
	for _, w := range l.writes[p] {
		w.trimmed = w.trimmed || !w.lost && 0 <= w.offset && w.offset < before
	}
}

// lose notes that sluice recover has kept only the offsets from start up to end. Later writes may reuse the others.
func (l *ledger) lose(p partition, start, end int64) {
	for _, w := range l.writes[p] {
		w.lost = w.lost || w.offset < start || w.offset >= end
	}
}

// below returns the ledger of a cluster that was restored up to these ends. The later writes never happened there, so they
// neither may appear nor excuse a compaction.
func (l *ledger) below(ends map[partition]int64) *ledger {
	restored := &ledger{l.rules, l.former, map[partition][]*write{}}
	for p, writes := range l.writes {
		for _, w := range writes {
			if w.offset < ends[p] {
				restored.add(new(*w))
			}
		}
	}
	return restored
}

// removals counts the records that audits have missed, by reason.
func (l *ledger) removals() map[reason]int {
	counts := map[reason]int{}
	for _, writes := range l.writes {
		for _, w := range writes {
			if w.removedBy != "" {
				counts[w.removedBy]++
			}
		}
	}
	return counts
}

// reading is what a read_committed consumer got from a partition, or from a view of it, while no producer ran.
type reading struct {
	partition    partition
	view         bool
	records      []record
	start, end   int64 // of the partition, listed after the records were read
	began, ended time.Time
}

// fault names a way in which a reading contradicts the ledger.
type fault string

const (
	missing  fault = "missing"  // an acknowledged record is gone without a reason
	returned fault = "returned" // a trimmed record, or a deleted key, is readable
	phantom  fault = "phantom"  // a record is readable that was aborted, filtered out or never written
	altered  fault = "altered"  // a record has another offset, key or value, or appears twice
	queued   fault = "queue"    // a share group broke a rule of queuecheck
)

type violation struct {
	fault  fault
	detail string
}

// check returns the violations in a reading. It also notes which records have been removed, so that their removal is
// judged by the rules and the log size of this moment.
func (l *ledger) check(r reading) []violation {
	topic := r.partition.topic
	c := partitionCheck{reading: r, rules: l.rules[topic], former: l.former[topic], writes: l.writes[r.partition], present: map[string]bool{}}
	c.checkPresent()
	for i, w := range c.writes {
		if c.present[w.id] || w.outcome != acknowledged || w.removedBy != "" || r.view && !w.matches {
			continue
		}
		if why := cmp.Or(c.excuse(i), c.formerExcuse(i)); why == "" {
			c.report(missing, w.record, fmt.Sprintf("the log has offsets %d to %d", r.start, r.end))
		} else if !r.view {
			w.removedBy = why
		}
	}
	return c.found
}

type partitionCheck struct {
	reading
	rules   rules
	former  []formerRules
	writes  []*write
	present map[string]bool
	found   []violation
}

func (c *partitionCheck) report(f fault, r record, detail string) {
	c.found = append(c.found, violation{f, fmt.Sprintf("%s (view: %t): record %s with key %s at offset %d: %s",
		c.partition, c.view, r.id, r.key, r.offset, detail)})
}

func (c *partitionCheck) checkPresent() {
	byID := map[string]*write{}
	for _, w := range c.writes {
		byID[w.id] = w
	}
	for _, r := range c.records {
		switch w := byID[r.id]; {
		case w == nil:
			c.report(phantom, r, "it was not written to this partition")
		case w.outcome == aborted:
			c.report(phantom, r, "its transaction was aborted")
		case c.view && !w.matches:
			c.report(phantom, r, "it does not match the filter")
		case w.trimmed:
			c.report(returned, r, "it was trimmed")
		case c.present[r.id]:
			c.report(altered, r, "it appears twice")
		case r.key != w.key || r.value != w.value || w.offset >= 0 && r.offset != w.offset:
			c.report(altered, r, fmt.Sprintf("it was written as %+v", w.record))
		}
		c.present[r.id] = true
	}
	compacted := c.rules.compact || slices.ContainsFunc(c.former, func(f formerRules) bool { return f.compact })
	for i, w := range c.writes {
		if compacted && w.value == "" && w.outcome == acknowledged && !w.lost && !c.present[w.id] {
			c.checkDeletedKey(i)
		}
	}
}

// checkDeletedKey requires that a tombstone took the older values of its key with it. Kafka promises that only to a
// reader that is faster than delete.retention.ms. A view can filter the tombstone out. A newer record replaces the
// tombstone at any time, also after a reader or a mirror has passed the older values.
func (c *partitionCheck) checkDeletedKey(tombstone int) {
	replaces := func(w *write) bool { return w.key == c.writes[tombstone].key && c.present[w.id] }
	if c.view || c.ended.Sub(c.began) >= c.rules.tombstoneLife || slices.ContainsFunc(c.writes[tombstone+1:], replaces) {
		return
	}
	for _, w := range c.writes[:tombstone] {
		if w.key == c.writes[tombstone].key && w.outcome == acknowledged && c.present[w.id] {
			c.report(returned, w.record, "its tombstone is gone")
		}
	}
}

// excuse returns the reason that allows a write to be absent, or "".
func (c *partitionCheck) excuse(i int) reason {
	w, r := c.writes[i], c.rules
	age, beforeStart := c.ended.Sub(w.sent), w.offset < c.start
	replaces := func(later *write) bool { return later.key == w.key && later.outcome != aborted }
	switch {
	case w.trimmed:
		return byTrim
	case w.lost:
		return byRecovery
	case beforeStart && r.acked:
		return byAcks // checkQueue verifies that the groups had finished it.
	case beforeStart && r.retention > 0 && age >= r.retention:
		return byAge
	case beforeStart && r.retentionBytes > 0 && (c.end-w.offset-1)*maxRecordBytes >= r.retentionBytes:
		return bySize
	case !r.compact || age < r.compactionLag:
		return ""
	case slices.ContainsFunc(c.writes[i+1:], replaces), w.value == "" && age >= r.tombstoneLife:
		return byCompaction
	}
	return ""
}

// formerExcuse is excuse at the last moment of each former rule, with the writes that existed then.
func (c *partitionCheck) formerExcuse(i int) (why reason) {
	for _, f := range c.former {
		then := *c
		then.rules, then.ended = f.rules, f.until
		if later := slices.IndexFunc(c.writes, func(w *write) bool { return w.sent.After(f.until) }); later >= 0 {
			then.writes = c.writes[:later]
		}
		if i < len(then.writes) {
			why = cmp.Or(why, then.excuse(i))
		}
	}
	return why
}
