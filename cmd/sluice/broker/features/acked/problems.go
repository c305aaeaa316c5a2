package acked

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto"
)

// maxNamed is the number of causes that the log names.
const maxNamed = 5

// blockage is one reason why nothing is deleted from a partition.
type blockage struct {
	blocker
	partition kafkaproto.TopicPartition
}

func (r *Retention) publish(blocked []blockage) {
	before := r.causes()
	r.blocked.Store(&blocked)
	if note := r.causes(); note != "" && note != before {
		r.log.Warn("acked retention is blocked; sluice cluster health has the remedy", "cause", note)
	}
}

// warnOfConsumerGroups logs the deprecation once for each listed group that has committed an offset, except for redrive's.
func (r *Retention) warnOfConsumerGroups(current *round) {
	for _, group := range current.groups {
		if r.types.observe(group, current.readings[group].positions) && !finished.IsProgress(group, "") {
			r.log.Warn(wording.AckedDeprecation, "group", group)
		}
	}
}

// causes names the groups that blocked deletion in the last round, or returns "".
func (r *Retention) causes() string {
	var notes []string
	for _, b := range *r.blocked.Load() {
		text := fmt.Sprintf("group %.200q blocks deletion from topic %s: %s", b.group, b.partition.Topic, b.reason)
		if b.reason == reasonAuthor {
			text = fmt.Sprintf("the author of the acked retention of topic %s may not delete from it (%s)", b.partition.Topic, authors.Remedy)
		}
		if !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
		if len(notes) > maxNamed {
			notes[maxNamed] = "see sluice cluster health for more"
			break
		}
	}
	return strings.Join(notes, "; ")
}

// Problems implements host.Part.
func (r *Retention) Problems() (all []health.Problem) {
	for _, b := range *r.blocked.Load() {
		p := health.Problem{
			Kind: "retention_blocked", Group: b.group,
			Topics: []string{fmt.Sprintf("%s/%d", b.partition.Topic, b.partition.Partition)},
			Text:   fmt.Sprintf("group %.200q blocks acked retention, because %s", b.group, b.reason),
			Remedy: finished.Remedy(b.group, b.partition.Topic),
		}
		switch b.reason {
		case reasonAuthor:
			p.Text, p.Remedy = "acked retention is blocked, because "+b.reason, authors.Remedy
		case reasonUnavailable: // normal during a failover
			p.Kind, p.Severity, p.Remedy = "retention_unknown", health.Warning, "start the brokers that are down; the broker retries"
		}
		all = append(all, p)
	}
	return health.Merge(append(all, r.delays.problems()...))
}
