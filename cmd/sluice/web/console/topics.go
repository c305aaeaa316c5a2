package console

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
)

func topicList(r *request) (*page, error) {
	p := &page{
		Title: "Topics", Live: true,
		Actions: append([]link{to("Unused topics", "/topics-unused")}, r.changes(to("Create topic", "/topics-new").as(primary))...),
		Toolbar: r.searchBox("Filter topics", sortField("size", "rate", "partitions"),
			field{Name: "internal", Label: "Show internal topics", Type: checkbox}),
	}
	all, err := topics.List(r.ctx, r.client, r.has("internal"))
	if err != nil {
		return p, err
	}
	t := newTable("", "Name", "Cleanup", "Retention", "Partitions", "Replicas", "Records", "Size", "Produced")
	t.Empty = r.nothing("No topics yet", "Create a topic, or run sluice dev --demo for sample data.")
	all = slices.DeleteFunc(all, func(t topics.Topic) bool { return !r.matches(t.Name) || t.Auxiliary() && !r.has("internal") })
	order := topicOrder(r, all)
	slices.SortFunc(all, order)
	var names []string
	var bare []topics.Detail
	for _, topic := range paginate(r, t, all) {
		names, bare = append(names, topic.Name), append(bare, topics.Detail{Topic: topic})
	}
	details, err := topics.Describe(r.ctx, r.client, names, topics.Include{Storage: true, Defaults: true})
	if err != nil { // For example, one topic has been deleted meanwhile.
		details = bare
		p.add(notice{warn, "Records and sizes are not available.", errorText(err)})
	}
	slices.SortFunc(details, func(a, b topics.Detail) int { return order(a.Topic, b.Topic) })
	report := r.activity(activity.Query{Topics: names, Slots: sparkSlots})
	for _, d := range details {
		name, rate := linked(d.Name, topicURL(d.Name)), report.Rate(activity.RecordsIn, d.Name)
		name.Badges = topicBadges(&d)
		if d.ViewOf != "" {
			rate, d.Policy = nil, ""
		}
		t.add(name, text(cmp.Or(d.Policy, absent)), long(cmp.Or(retention(&d), absent)), number(count(d.Partitions)), number(count(d.Replicas)),
			number(optional(d.Records, upTo)), number(optional(d.SizeBytes, size)), trend(latest(rate, recordRate), rate))
	}
	p.warnIfPartial(report)
	return p.add(t), nil
}

// topicOrder compares topics by the selected measure, largest first, and then by name.
func topicOrder(r *request, all []topics.Topic) func(a, b topics.Topic) int {
	measure := map[string]float64{}
	switch r.get("sort") {
	case "size":
		for p, n := range logdirs.Sizes(r.ctx, r.client) {
			measure[p.Topic] += float64(n)
		}
	case "rate":
		for _, s := range r.activity(activity.Query{All: true, Slots: 1}).Series {
			if s.Metric == activity.RecordsIn && span(s.Values) > 0 {
				measure[s.Topic] += float64(s.Values[0])
			}
		}
	case "partitions":
		for _, t := range all {
			measure[t.Name] = float64(t.Partitions)
		}
	}
	return func(a, b topics.Topic) int {
		return cmp.Or(cmp.Compare(measure[b.Name], measure[a.Name]), cmp.Compare(a.Name, b.Name))
	}
}

func topicSetting(d *topics.Detail, name string) string {
	if i := slices.IndexFunc(d.Config, func(s topics.Setting) bool { return s.Name == name }); i >= 0 {
		return d.Config[i].Value
	}
	return ""
}

// retention lists the limits at which a topic deletes records. It returns "" if none can apply, or the user may not see them.
func retention(d *topics.Detail) string {
	if d.ViewOf != "" || !strings.Contains(d.Policy, "delete") {
		return ""
	}
	var limits []string
	if topicSetting(d, config.RetentionPolicyKey) == "acked" {
		limits = append(limits, "until finished")
		if ms, _ := strconv.ParseInt(topicSetting(d, "retention.acked.delay.ms"), 10, 64); ms > 0 {
			limits[0] += " plus " + wording.ExactMillis(ms)
		}
	}
	if ms, err := strconv.ParseInt(topicSetting(d, "retention.ms"), 10, 64); err == nil && ms >= 0 && ms < math.MaxInt64 {
		limits = append(limits, wording.ExactMillis(ms))
	}
	if bytes, err := strconv.ParseInt(topicSetting(d, "retention.bytes"), 10, 64); err == nil && bytes >= 0 {
		limits = append(limits, wording.ExactBytes(bytes)+" per partition")
	}
	return cmp.Or(strings.Join(limits, " or "), "unlimited")
}

func topicBadges(d *topics.Detail) (all []badge) {
	add := func(applies bool, b badge) {
		if applies && !slices.Contains(all, b) {
			all = append(all, b)
		}
	}
	add(d.Internal, badge{"internal", neutral})
	add(d.ViewOf != "", badge{"view", info})
	add(topicSetting(d, "index.keys") != "", badge{"indexed", neutral})
	add(topicSetting(d, "errors.deadletterqueue.group.enable") == "true", badge{"dead letters", neutral})
	for _, p := range d.PartitionList {
		state := partitionState(p)
		add(state.Tone != good, state)
	}
	return all
}

func partitionState(p topics.Partition) badge {
	switch {
	case p.Leader < 0:
		return badge{"offline", bad}
	case len(p.InSync) < len(p.Replicas):
		return badge{"under-replicated", warn}
	}
	return badge{"in sync", good}
}

func describeTopic(r *request) (*topics.Detail, error) {
	details, err := topics.Describe(r.ctx, r.client, []string{r.topic()}, topics.Include{Storage: true, Defaults: true})
	if err != nil {
		return nil, err
	}
	return &details[0], nil
}

// topicPage returns the heading and tabs that all pages of a topic share.
func topicPage(r *request) (*page, *topics.Detail, error) {
	d, err := describeTopic(r)
	if err != nil {
		return nil, nil, err
	}
	base := topicURL(d.Name)
	p := &page{Title: d.Name, Crumbs: []link{to("Topics", "/topics")}, Badges: topicBadges(d), Tabs: r.tabs(
		to("Records", base), to("Key lookup", base+"/lookup"), to("Partitions", base+"/partitions"),
		to("Consumers and views", base+"/groups"), to("Schemas", base+"/schemas"), to("Settings", base+"/settings"),
	)}
	p.Subtitle = plural(d.Partitions, "partition") + " · " + plural(d.Replicas, "replica")
	if d.Records != nil {
		p.Subtitle += " · " + upToPlural(*d.Records, "record")
	}
	if d.SizeBytes != nil {
		p.Subtitle += " · " + size(*d.SizeBytes)
	}
	p.Subtitle += remoteSize(d)
	if text := retention(d); text != "" {
		p.Subtitle += " · retention: " + text
	}
	if d.ViewOf != "" {
		p.Subtitle = "Records of " + d.ViewOf + " where " + topicSetting(d, config.ViewFilter)
	}
	p.Actions = topicActions(r, d)
	if r.console.o.NoRecords {
		p.Tabs = p.Tabs[2:]
	}
	return p, d, nil
}

func knownOffset(n int64) cell {
	if n < 0 {
		return number(absent)
	}
	return number(digits(n))
}

func topicPartitions(r *request) (*page, error) {
	p, d, err := topicPage(r)
	if err != nil {
		return nil, err
	}
	t := newTable("Partitions", "Partition", "State", "Leader", "Replicas", "In sync", "Start", "Last stable", "High watermark", "Size", "")
	brokers := 0
	if d.ViewOf == "" {
		brokers = len(r.client.DiscoveredBrokers())
	}
	if !d.Internal && r.offers(d.Name, topics.Growing) {
		t.Actions = []link{to("Add partitions", topicURL(d.Name)+"/add-partitions")}
	}
	t.Actions = append(t.Actions, r.clusterChanges(brokers, to("Change replication factor", topicURL(d.Name)+"/replicas"))...)
	var largest int64
	for _, part := range d.PartitionList {
		largest = max(largest, orZero(part.SizeBytes))
	}
	shown := paginate(r, t, d.PartitionList)
	for _, part := range shown {
		n := digits(part.Partition)
		t.add(cell{Text: n, URL: address(topicURL(d.Name), "partition", n)}, badged(partitionState(part)),
			knownOffset(int64(part.Leader)), text(idList(part.Replicas)), text(idList(part.InSync)), knownOffset(part.Start),
			number(optional(part.Stable, digits)), knownOffset(part.End), gauge(optional(part.SizeBytes, size), orZero(part.SizeBytes), largest),
			actionCell(r.clusterChanges(brokers, to("Reassign", address(topicURL(d.Name)+"/reassign", "partition", n)))))
	}
	report := r.activity(activity.Query{Topics: []string{d.Name}, Slots: activity.Slots})
	p.Live = true
	p.warnIfPartial(report)
	return p.add(throughputCharts(r, report, d.Name), t).add(tierBlocks(shown)...).add(placement(d)), nil
}

func placement(d *topics.Detail) *table {
	leaders, replicas := map[int32]int64{}, map[int32]int64{}
	serving := map[int32]bool{}
	for _, p := range d.PartitionList {
		leaders[p.Leader]++
		for _, id := range p.InSync {
			serving[id] = serving[id] || p.Leader >= 0
		}
		for _, id := range p.Replicas {
			replicas[id]++
		}
	}
	t, all := newTable("Placement", "Broker", "Leaders", "Replicas"), int64(d.Partitions)
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		t.add(brokerCell(id).linkedIf(serving[id]), gauge(count(leaders[id]), leaders[id], all), gauge(count(replicas[id]), replicas[id], all))
	}
	return t
}
