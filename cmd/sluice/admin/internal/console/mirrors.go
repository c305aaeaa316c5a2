package console

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func mirrorState(m *mirrors.Status) badge {
	switch {
	case m.State != mirrors.Active:
		return badge{string(m.State), neutral}
	case m.NotCopying > 0:
		return badge{count(m.NotCopying) + " not copying", warn}
	}
	return badge{string(m.State), good}
}

func mirrorLag(lag int64) string {
	if lag < 0 {
		return absent
	}
	return count(lag)
}

func mirrorList(r *request) (*page, error) {
	p := &page{Title: "Mirrors", Live: true, Actions: r.changes(to("Create mirror", "/mirrors/create").as(primary))}
	all, err := mirrors.List(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	t := newTable("", "Name", "State", "Source", "Topics", "Partitions", "Lag")
	t.Empty = empty{"No mirrors", "A mirror copies topics from another Kafka cluster and keeps their offsets."}
	for _, m := range paginate(r, t, all) {
		t.add(linked(m.Name, mirrorURL(m.Name)), badged(mirrorState(&m)), long(wording.SomeOf(m.From)),
			code(m.Pattern), number(count(m.PartitionCount)), number(mirrorLag(m.Lag)))
	}
	return p.add(t), nil
}

// mirrorNotes lists the gaps first. The table of partitions shows the lag.
func mirrorNotes(m *mirrors.Status) (all []cell) {
	add := func(text string, badges ...badge) {
		c := long(text)
		c.Badges = badges
		all = append(all, c)
	}
	for _, g := range m.Gaps {
		if g.Accepted {
			add(g.String()+" (gap "+g.Name+")", badge{"accepted", neutral})
		} else if !g.Waiting {
			add(g.String()+" (gap "+g.Name+")", badge{"blocks promotion", warn})
		}
	}
	for _, n := range m.Repeats {
		add(n.String(), badge{"repeats records", neutral})
	}
	for _, n := range m.Notes {
		if !n.Blocking {
			add(n.String())
		}
	}
	return all
}

func mirrorNoteTable(r *request, m *mirrors.Status) *table {
	all := mirrorNotes(m)
	if len(all) == 0 {
		return nil
	}
	t := newTable("Notes", "Note")
	for _, c := range paginate(r, t, all) {
		t.add(c)
	}
	return t
}

func mirrorStats(m *mirrors.Status) stats {
	state, throttle := mirrorState(m), "none"
	if m.Throttle > 0 {
		throttle = byteRate(float64(m.Throttle))
	}
	return stats{
		{Label: "State", Value: state.Text, Tone: state.Tone}, {Label: "Lag", Value: mirrorLag(m.Lag), Note: "offsets behind the source"},
		{Label: "Partitions", Value: count(m.PartitionCount)}, {Label: "Throttle", Value: throttle, Note: "per broker"},
	}
}

func mirrorDetail(r *request) (*page, error) {
	m, err := mirrors.Get(r.ctx, r.client, r.get("name"))
	if err != nil {
		return nil, err
	}
	p := &page{Title: m.Name, Subtitle: "From " + wording.SomeOf(m.From), Crumbs: []link{to("Mirrors", "/mirrors")}, Live: true}
	if m.State != mirrors.Promoted {
		p.Actions = r.changes(to("Promote", address("/mirrors/promote", "name", m.Name)).as(primary))
	}
	p.add(mirrorStats(&m))
	if notes := mirrorNoteTable(r, &m); notes != nil {
		p.add(notes)
	}
	t := newTable("Partitions", "Topic", "Partition", "State", "Copied to", "Source end", "Lag", "Last contact")
	t.Empty = empty{Title: "No partitions are being copied"}
	tones := map[mirrors.PartitionState]tone{mirrors.Copying: good, mirrors.Retrying: warn, mirrors.Stopped: bad}
	slices.SortStableFunc(m.Partitions, func(a, b mirrors.Partition) int { return cmp.Compare(b.Reason, a.Reason) }) // Problems come first.
	for _, part := range paginate(r, t, m.Partitions) {
		progress := knownOffset(part.End)
		progress.Bar = &bar{0, 1}
		if part.SourceEnd >= 0 {
			progress.Bar = &bar{part.End + 1, part.SourceEnd + 1}
		}
		t.add(linked(part.Topic, topicURL(part.Topic)), number(digits(part.Partition)),
			badged(badge{string(part.State), cmp.Or(tones[part.State], neutral)}).noting(part.Reason), progress, knownOffset(part.SourceEnd),
			number(mirrorLag(part.Lag)), number(r.since(part.SeenMs)))
	}
	return p.add(t), nil
}
