package console

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/acl"
)

const topRows = 5

func overview(r *request) (*page, error) {
	p := &page{Title: "Overview", Live: true}
	status, health, err := cluster.Overview(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	p.Subtitle = "Cluster " + status.ID
	p.add(healthNotices(&health)...).add(skippedChecks(&status)...).add(clusterStats(&status, diskUsage(r)))
	now := r.activity(activity.Query{All: true, Slots: 1})
	q := activity.Query{Topics: largest(now, activity.BytesIn), Groups: largest(now, activity.Lag), Slots: activity.Slots}
	report := r.activity(q)
	p.warnIfPartial(report)
	if r.mayDescribe(acl.Cluster()) {
		p.add(throughputCharts(r, report, ""))
	}
	busiest, behind := newTable("Busiest topics", "Topic", "In"), newTable("Groups with the most lag", "Group", "Lag")
	busiest.Empty, behind.Empty = empty{"No traffic", "Topics appear here while they receive records."},
		empty{"No samples yet", "Groups with committed offsets appear here within seconds."}
	if len(now.Missing)+len(now.Coverage.Lost) > 0 {
		busiest.Empty = empty{"Not known", "The samples of a broker are missing."}
		behind.Empty = busiest.Empty
	}
	for _, name := range q.Topics {
		rate := report.Rate(activity.BytesIn, name)
		busiest.add(linked(name, topicURL(name)), trend(latest(rate, byteRate), rate))
	}
	for _, name := range q.Groups {
		lag := lagSeries(report, name)
		behind.add(linked(name, groupURL(name)), trend(latest(lag, compact), lag))
	}
	return p.add(columns{busiest, behind}).add(openListeners(health.Open)...), nil
}

// largest returns the topics, or for lag the groups, with the largest first sample.
func largest(report *activity.Report, metric activity.Metric) []string {
	sums := map[string]float32{}
	for _, s := range report.Series {
		switch {
		case s.Metric != metric || s.Topic == "" || span(s.Values) == 0:
		case (groups.Group{Name: s.Group}).Auxiliary() || s.Group == "" && (topics.Topic{Name: s.Topic}).Auxiliary():
		case metric == activity.Lag:
			sums[s.Group] += s.Values[0]
		default:
			sums[s.Topic] += s.Values[0]
		}
	}
	names := slices.SortedFunc(maps.Keys(sums), func(a, b string) int { return cmp.Or(cmp.Compare(sums[b], sums[a]), cmp.Compare(a, b)) })
	return names[:min(len(names), topRows)]
}

func healthNotices(h *cluster.HealthReport) []block {
	summary := notice{Tone: good, Title: "Healthy.", Text: sentence(h.Summary)}
	if !h.Healthy {
		summary.Tone, summary.Title = bad, "Degraded."
	}
	t := newTable("", "Finding", "Details")
	add := func(b badge, s string) { t.add(badged(b), citing(sentence(s))) }
	for _, s := range h.Degraded {
		t.add(badged(badge{"Problem", bad}), finding(s))
	}
	for _, s := range h.Warnings {
		t.add(badged(badge{"Risk", warn}), finding(s))
	}
	if len(t.Rows) == 0 {
		return []block{summary}
	}
	for _, s := range h.Works {
		add(badge{"Still works", good}, s)
	}
	for _, s := range h.Todo {
		add(badge{"Action", info}, s)
	}
	return []block{summary, t}
}

// finding links a symptom to the page of the manual that solves it, and to the console's section on that subject.
func finding(s cluster.Symptom) cell {
	c, help := citing(sentence(s.Text)), health.KindOf(s.Kind).Page
	if len(c.Links) == 0 {
		c.Links = []link{to(" How to fix it", "/docs/"+help)}
	}
	for _, section := range sections {
		if section.Help == help {
			c.Links = append(c.Links, to(" Open "+section.Text, section.URL))
		}
	}
	return c
}

func skippedChecks(s *cluster.StatusReport) (notices []block) {
	for _, note := range s.Notes {
		notices = append(notices, notice{info, "Some checks were skipped.", sentence(note)})
	}
	return notices
}

func clusterStats(s *cluster.StatusReport, dirs map[int32]logdirs.Dir) stats {
	up, controller := 0, "no controller"
	for _, b := range s.Brokers {
		if b.State == cluster.Up {
			up++
		}
	}
	if s.Controller >= 0 {
		controller = "controller is broker " + digits(s.Controller)
	}
	if slices.ContainsFunc(s.Controllers, func(c cluster.ControllerStatus) bool { return c.Active }) {
		controller = "controller " + digits(s.Controller) + " is active"
	}
	stored, total, free := stat{Label: "Stored", Value: absent}, int64(0), int64(math.MaxInt64)
	for _, d := range dirs {
		total, free = total+d.SizeBytes, min(free, d.FreeBytes)
		stored.Value = size(total)
	}
	if len(dirs) > 0 && free >= 0 {
		stored.Note = "at least " + size(free) + " free per disk"
	}
	n := s.Partitions
	return stats{
		{Label: "Brokers up", Value: count(up) + " of " + count(len(s.Brokers)), Note: controller, Tone: bad.when(up < len(s.Brokers))},
		{Label: "Partitions", Value: count(n.All), Note: count(n.Internal) + " internal"},
		{Label: "Under-replicated", Value: count(n.UnderReplicated), Note: count(n.Moving) + " being reassigned", Tone: warn.when(n.UnderReplicated > 0)},
		{Label: "Offline", Value: count(n.Leaderless), Note: "partitions without a leader", Tone: bad.when(n.Leaderless > 0)},
		stored,
	}
}
