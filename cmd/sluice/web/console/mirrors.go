package console

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto"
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

// mirror sends a request about one mirror. If gaps prevent a promotion, the status has them.
func (r *request) mirror(req mirrors.Request) (mirrors.Status, error) {
	m, err := mirrors.Do(r.ctx, r.client, &req)
	if fault, ok := errors.AsType[*kafkaproto.Fault](err); ok && fault.Kafka != kerr.ClusterAuthorizationFailed {
		err = ops.Errorf(ops.MirrorKind(err), "%s", fault.Text)
	}
	return m, err
}

// gapTable has a row for each gap. With boxes, the gaps that one name accepts share a row, which has a check box.
func gapTable(t *table, gaps []mirrors.Gap, boxes bool) []block {
	rows := map[string]int{}
	for _, g := range gaps {
		name, found := code(g.Name), long(g.Text+".").noting("Remedy: "+g.Remedy+".")
		switch kind, _, _ := strings.Cut(g.Name, ":"); {
		case g.Waiting:
			name.Badges = []badge{{"waiting", neutral}}
		case !g.Acceptable:
			name.Badges = []badge{{"blocks unless forced", bad}}
		case !boxes:
		case cmp.Or(rows[kind], rows[g.Name]) > 0:
			earlier := &t.Rows[cmp.Or(rows[kind], rows[g.Name])-1][1]
			earlier.Text += " " + g.String() + "."
			continue
		default: // A browser would change the line breaks in a group's name.
			name.Text, name.Box = "", &box{"accept", url.QueryEscape(g.Name), "Accept " + g.Name, g.Accepted}
			rows[g.Name] = len(t.Rows) + 1
		}
		t.add(name, found)
	}
	return t.unlessEmpty()
}

// mirrorNotes omits the blocking notes, which are gaps too.
func mirrorNotes(m *mirrors.Status) (all []cell) {
	for _, n := range m.Repeats {
		all = append(all, cell{Text: n.String(), Class: "wrap", Badges: []badge{{"repeats records", neutral}}})
	}
	for _, n := range m.Notes {
		if !n.Blocking {
			all = append(all, long(n.String()))
		}
	}
	return all
}

func noteTable(t *table, notes []cell) []block {
	for _, c := range notes {
		t.add(c)
	}
	return t.unlessEmpty()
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
	m, err := r.mirror(mirrors.Request{Action: mirrors.Describe, Name: r.get("name")})
	if err != nil {
		return nil, err
	}
	p := &page{Title: m.Name, Subtitle: "From " + wording.SomeOf(m.From), Crumbs: []link{to("Mirrors", "/mirrors")}, Live: true}
	action := func(text string) link { return to(text, address("/mirrors/"+strings.ToLower(text), "name", m.Name)) }
	gaps, notes := newTable("Gaps", "Gap", "Finding"), newTable("Notes", "Note")
	if m.State == mirrors.Promoted {
		p.Actions, p.Badges, p.Live = r.changes(action("Delete").as(danger)), []badge{mirrorState(&m)}, false
		notes.Title, notes.Empty = "Report of the promotion", empty{"No notes are stored", "The topics are writable."}
		noteTable(notes, paginate(r, notes, mirrorNotes(&m)))
		return p.add(notes), nil
	}
	if m.State == mirrors.Active {
		p.Actions = r.changes(action("Pause"))
	}
	if m.State == mirrors.Paused || slices.ContainsFunc(m.Partitions, func(p mirrors.Partition) bool { return p.State == mirrors.Stopped }) {
		p.Actions = append(p.Actions, r.changes(action("Resume"))...)
	}
	if ops.CheckMirror(&m, mirrors.Delete) == nil {
		p.Actions = append(p.Actions, r.changes(action("Delete").as(danger))...)
	}
	p.Actions = append(p.Actions, r.changes(action("Promote").as(primary))...)
	m.Gaps = slices.DeleteFunc(m.Gaps, func(g mirrors.Gap) bool { return g.Waiting }) // The table of partitions shows the lag.
	p.add(mirrorStats(&m)).add(gapTable(gaps, paginate(r, gaps, m.Gaps), false)...).add(noteTable(notes, paginate(r, notes, mirrorNotes(&m)))...)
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
