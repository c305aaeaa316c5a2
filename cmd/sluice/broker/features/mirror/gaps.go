package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// kind is the first part of a gap's name.
type kind string

const (
	gapSource        kind = "source"
	gapCluster       kind = "cluster"
	gapRecords       kind = "records"
	gapTopics        kind = "topics"
	gapHidden        kind = "hidden"
	gapTopicSettings kind = "topic-settings"
	gapACLs          kind = "acls"
	gapGroups        kind = "groups"
	gapGroupSettings kind = "group-settings"
	gapPositions     kind = "positions"
	gapAhead         kind = "ahead"
	gapStale         kind = "stale"
	gapProducerIDs   kind = "producer-ids"
	gapTopicIDs      kind = "topic-ids"
	gapSchemas       kind = "schemas"
	gapValidation    kind = "validation"
)

// kinds has an entry for everything that clients depend on. The remedy applies unless a finding has its own.
var kinds = map[kind]struct {
	remedy   string
	required bool // only a forced promotion passes it
	routine  bool // it matters only to a promotion: nothing fails to copy
}{
	gapSource:        {remedy: "restore the connection, or force the promotion if the source is lost", required: true},
	gapCluster:       {remedy: "check sluice cluster health and try again", required: true},
	gapRecords:       {remedy: "correct the cause, or force the promotion", required: true},
	gapTopics:        {remedy: "correct the cause"},
	gapHidden:        {remedy: "grant the mirror's login access on the source, or accept this gap", routine: true},
	gapTopicSettings: {remedy: "remove them on the source"},
	gapACLs:          {remedy: "correct the cause, or run sluice mirror alter --acls=false"},
	gapGroups:        {remedy: "check the ACLs of the mirror's login on the source"},
	gapGroupSettings: {remedy: "correct the cause, or set them with sluice config set group"},
	gapPositions:     {remedy: "correct the cause, or set them with sluice group seek"},
	gapAhead:         {remedy: "unless it has processed the records before that, stop it and run sluice group delete-offsets here", routine: true},
	gapStale:         {remedy: "run sluice group delete-offsets here, for that topic only", routine: true},
	gapProducerIDs:   {remedy: "check that the mirror is active and every broker is upgraded", routine: true},
	gapTopicIDs:      {remedy: "run sluice cluster upgrade"},
	gapSchemas:       {remedy: "compare the two registries", routine: true},
	gapValidation:    {remedy: "set it on the source, or accept this gap and set it here after the promotion", routine: true},
}

// observed is what is known about a mirror and its source at one moment.
type observed struct {
	paused bool // by an operator
	rows   []mirrors.Partition
	// found has the findings of copying topics, settings, ACLs and groups.
	found notes
	// source is nil unless a promotion has read it.
	source *sourceEnds
	// open has the open transactions of the copy, once it has settled.
	open []transaction

	level        feature.Level
	nextProducer kafkaproto.ProducerID
	schemas      replay
	letterTopics []string // the mirrored topics that accept dead letters
	// unvalidated has, by topic, the validation settings that its readers of fields need and that are off.
	unvalidated map[string][]string
}

// sourceEnds is two readings of the source's high watermarks, and its last stable offsets between them.
type sourceEnds struct{ before, stable, after offsets }

// checks produce the gaps. Something that is copied reports its failures as notes; anything else needs a check.
var checks = []func(*observed) []mirrors.Gap{recordGaps, noteGaps, schemaGaps, validationGaps, identityGaps}

// gapsOf lists everything that has not arrived, and marks the gaps that accept names (M9).
func gapsOf(o *observed, accept []string) (all []mirrors.Gap) {
	for _, check := range checks {
		all = append(all, check(o)...)
	}
	for i, g := range all {
		k, _, _ := strings.Cut(g.Name, ":")
		all[i].Accepted = g.Acceptable && (slices.Contains(accept, g.Name) || slices.Contains(accept, k))
	}
	slices.SortFunc(all, func(a, b mirrors.Gap) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Text, b.Text))
	})
	return slices.Compact(all)
}

// newGap takes the remedy from the text if that has the form "finding; remedy".
func newGap(k kind, topic, group, text string) mirrors.Gap {
	g := mirrors.Gap{Name: string(k), Topic: topic, Group: group, Acceptable: !kinds[k].required}
	if subject := cmp.Or(group, topic); subject != "" {
		g.Name += ":" + subject
	}
	g.Text, g.Remedy, _ = strings.Cut(text, "; ")
	g.Remedy = cmp.Or(g.Remedy, kinds[k].remedy)
	return g
}

// recordGaps reports each cause once for a topic, with the first partition that has it.
func recordGaps(o *observed) (all []mirrors.Gap) {
	if o.paused {
		all = append(all, newGap(gapRecords, "", "", "the mirror is paused; resume it first"))
	}
	seen := make(map[[2]string]bool)
	add := func(topic, format string, args ...any) *mirrors.Gap {
		g := newGap(gapRecords, topic, "", fmt.Sprintf(format, args...))
		if seen[[2]string{topic, format}] {
			return &g
		}
		seen[[2]string{topic, format}], all = true, append(all, g)
		return &all[len(all)-1]
	}
	for _, row := range o.rows {
		tp, lag := partitionOf(row), row.Lag
		if o.source != nil {
			lag = int64(o.source.after[tp]) - row.End
		}
		switch s := o.source; {
		case row.State == mirrors.Stopped:
			add(tp.Topic, "%s is stopped: %s", tp, row.Reason)
		case s != nil && s.before[tp] != s.after[tp]:
			add(tp.Topic, "the source still takes writes: %s moved from offset %d to %d; stop its producers", tp, s.before[tp], s.after[tp])
		case s != nil && s.stable[tp] < s.after[tp]:
			add(tp.Topic, "the source has an open transaction in %s at offset %d; commit or abort it there", tp, s.stable[tp])
		case row.State != mirrors.Copying && row.State != mirrors.Idle:
			add(tp.Topic, "%s is %s; wait until it is copying", tp, row.State).Waiting = true
		case lag != 0:
			add(tp.Topic, "%s is not known to have the source's offsets from %d on; wait for zero lag", tp, row.End).Waiting = true
		}
	}
	for _, t := range o.open {
		add(t.Topic, "producer %d has an open transaction in the copy of %s; force the promotion if the source has ended it", t.Producer, t.partition())
	}
	return all
}

func noteGaps(o *observed) (all []mirrors.Gap) {
	for _, n := range o.found {
		if k, text := classify(n); n.Blocking {
			all = append(all, newGap(k, n.Topic, n.Group, text))
		}
	}
	return all
}

// identityGaps covers the ids that differ between the clusters.
func identityGaps(o *observed) (all []mirrors.Gap) {
	if o.nextProducer < meta.MirrorProducerIDs {
		all = append(all, newGap(gapProducerIDs, "", "", "this cluster still allocates producer ids that the source uses"))
	}
	for _, topic := range o.letterTopics {
		if o.level < feature.Level6 && slices.ContainsFunc(o.rows, func(row mirrors.Partition) bool { return row.Topic == topic && row.End != 0 }) {
			all = append(all, newGap(gapTopicIDs, topic, "", fmt.Sprintf(
				"dead letters without a copy cannot be redriven, because feature level %d cannot store the source's topic ids", o.level)))
		}
	}
	return all
}

// verdict returns an error if gaps prevent a promotion, and otherwise whether it must wait.
func verdict(gaps []mirrors.Gap) (wait bool, err error) {
	const maxNamed = 10
	var names []string
	var first mirrors.Gap
	for _, g := range gaps {
		if wait = wait || g.Waiting; !g.Waiting && !g.Accepted {
			first, names = cmp.Or(first, g), append(names, g.Name)
		}
	}
	if names = slices.Compact(names); len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("%d more", len(names)-maxNamed))
	}
	if len(names) > 0 {
		return false, rejectf("gaps prevent the promotion (%.3000s): %s", strings.Join(names, ", "), first)
	}
	return wait, nil
}

// checkAccept rejects a name that can match no acceptable gap.
func checkAccept(accept []string) error {
	var acceptable []string
	for _, k := range slices.Sorted(maps.Keys(kinds)) {
		if !kinds[k].required {
			acceptable = append(acceptable, string(k))
		}
	}
	for _, name := range accept {
		if k, _, _ := strings.Cut(name, ":"); !slices.Contains(acceptable, k) {
			return invalidf("a promotion cannot accept %.300q: use KIND or KIND:SUBJECT, where KIND is one of %s", name, strings.Join(acceptable, ", "))
		}
	}
	return nil
}

// observe adds what the metadata shows to the state of a mirror's partitions and its findings.
func (s *Service) observe(m *meta.Mirror, rows []mirrors.Partition, found notes) *observed {
	img := s.image.Load()
	o := &observed{
		paused: m.State == mirrors.Paused && !m.PausedByPromotion, rows: rows, found: found,
		level: img.FeatureLevel(), nextProducer: img.NextProducerID(), schemas: s.replayOf(img),
		unvalidated: make(map[string][]string),
	}
	for _, t := range topicsOf(img, m.Name) {
		if settings := img.MissingValidation(t.Name); settings != nil {
			o.unvalidated[t.Name] = settings
		}
		if t.Settings(s.o.Config).DeadLetters {
			o.letterTopics = append(o.letterTopics, t.Name)
		}
		if img.Mirrored(t.Name).MayMissTombstones {
			o.found.warnf(t.Name, "", "an operator accepted that the copy may keep deleted keys or give a transaction the wrong outcome")
		}
	}
	return o
}
