package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

const reassignmentsURL = "/brokers/reassignments"

func brokerTabs(r *request) []link {
	return r.tabs(to("Brokers", "/brokers"), to("Reassignments", reassignmentsURL), to("Balance", balanceURL))
}

func reassignmentList(r *request) (*page, error) {
	p := &page{Title: "Brokers", Tabs: brokerTabs(r), Live: true}
	v, err := reassign.Inspect(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	for _, b := range v.Brokers {
		if b.Draining {
			p.add(drainNotice(v, logdirs.Sizes(r.ctx, r.client), b.ID))
		}
	}
	for _, rebuild := range v.Rebuilds(r.ctx, r.client) {
		p.add(notice{info, "Broker " + digits(rebuild.Broker) + " is rebuilding replicas.", sentence(rebuild.String())})
	}
	t := newTable("", "Partition", "From", "To", "Copied", "Left", "Rate", "Throttle", "")
	t.Empty = empty{"No reassignment is running", "Start one on a topic's Partitions tab, or drain a broker."}
	for _, m := range paginate(r, t, v.Moves(r.ctx, r.client)) {
		copied, left, rate, throttle := gauge(absent, 0, 1), number(absent), number(absent), number(absent)
		if m.TotalBytes >= 0 {
			done := m.TotalBytes - m.BytesLeft
			copied = gauge(size(done)+" of "+size(m.TotalBytes), done, m.TotalBytes)
			left = number(size(m.BytesLeft))
		}
		if m.Rates != nil {
			rate = number(size(m.Rates.Copied) + "/s").noting(size(m.Rates.Written) + "/s are written")
		}
		if m.Throttle != nil {
			throttle = number(size(m.Throttle.BytesPerSecond) + "/s").noting("on broker " + digits(m.Throttle.Broker))
		}
		if m.Warning != "" {
			p.add(notice{warn, m.Name().String() + " falls behind.", sentence(m.Warning)})
		}
		t.add(linked(m.Name().String(), topicURL(m.Topic)+"/partitions"), text(idList(m.From)), text(idList(m.To)), copied, left, rate, throttle,
			actionCell(r.changes(to("Cancel", address(topicURL(m.Topic)+"/cancel-reassignment", "partition", digits(m.Partition))))))
	}
	return p.add(t), nil
}

func drainNotice(v *cluster.View, sizes reassign.Sizes, id int32) notice {
	broker := "Broker " + digits(id)
	switch d := reassign.PlanDrain(v, sizes, []int32{id}); {
	case d.Remaining == 0 && v.Assigned == nil:
		return notice{info, broker + " may be drained.", "It has no replicas of the topics that you may describe. Checking the others " +
			"needs the Describe permission on the cluster."}
	case d.Remaining == 0:
		return notice{good, broker + " is drained.", "It has no replicas. Stop it, and run sluice cluster remove " + digits(id) + "."}
	case d.Stuck() || len(d.Staying) > 0:
		return notice{bad, broker + " cannot be drained.", sentence(strings.Join(d.Obstacles(), "; "))}
	case !v.Balances:
		return notice{bad, broker + " is not being drained.", "The balancer is disabled. Run sluice cluster drain " + digits(id) + " --wait."}
	default:
		return notice{info, broker + " is being drained.", "It has " + plural(d.Remaining, "replica") + " left."}
	}
}

func moveTable(title string, all []reassign.Move) *table {
	t := newTable(title, "Partition", "From", "To", "To copy")
	for _, m := range firstPage(t, all) {
		copies := absent
		if m.CopyBytes >= 0 {
			copies = size(m.CopyBytes)
		}
		t.add(long(m.Name().String()), text(idList(m.From)), text(idList(m.To)), number(copies))
	}
	return t
}

// reassignment applies the moves of the preview, even if the brokers' loads have changed since. The controller rejects
// a move whose partition has been reassigned meanwhile.
func reassignment(r *request, planned []reassign.Move) (*change, error) {
	type plan struct {
		TopicID string
		Moves   []reassign.Move
	}
	topic, err := describeTopic(r)
	if err != nil {
		return nil, err
	}
	if err := reassign.CheckLimits(r.ctx, r.client, planned); err != nil {
		return nil, err
	}
	c := &change{warning: "The partitions stay available. Old replicas are deleted once the new ones are in sync.", next: reassignmentsURL}
	shown, err := pin(r, c, plan{topic.ID, planned})
	if shown.TopicID != topic.ID {
		return nil, cmp.Or(err, errChanged("topic"))
	}
	if slices.ContainsFunc(shown.Moves, func(m reassign.Move) bool { return len(m.To) < 3 }) {
		c.warning += " With fewer than three replicas, a broker failure can take a partition offline or lose its records."
	}
	c.effect, c.done = []block{moveTable("", shown.Moves)}, "Started the reassignment of "+plural(len(shown.Moves), "partition")+"."
	c.apply = func() error { return reassign.Start(r.ctx, r.client, shown.Moves) }
	return c, err
}

// partitionOf returns the request's partition in a view of the cluster.
func partitionOf(r *request) (*cluster.View, *cluster.Partition, error) {
	n, invalidNumber := r.integer("partition", 0, 0, math.MaxInt32)
	v, err := reassign.Inspect(r.ctx, r.client)
	if err = cmp.Or(invalidNumber, err); err != nil {
		return nil, nil, err
	}
	name := cluster.Name{Topic: r.topic(), Number: int32(n)}
	if found := v.Where(func(p *cluster.Partition) bool { return p.Name == name }); len(found) > 0 {
		return v, found[0], nil
	}
	return nil, nil, ops.Errorf(ops.NotFound, "partition %s does not exist", name)
}

func reassignPartition(r *request) (*dialog, error) {
	v, p, err := partitionOf(r)
	if err != nil {
		return nil, err
	}
	d := &dialog{title: "Reassign " + p.String(), back: r.topicLink(), submit: "Preview", fields: []field{{
		Name: "brokers", Label: "Brokers", Value: idList(p.Target()), Required: true, Help: "The first is the preferred leader.",
	}}}
	d.plan = func() (*change, error) {
		m := reassign.Move{Topic: p.Topic, Partition: p.Number, From: p.Replicas}
		for _, word := range strings.Fields(strings.ReplaceAll(r.get("brokers"), ",", " ")) {
			id, err := strconv.ParseInt(word, 10, 32)
			if err != nil {
				return nil, invalid("%.40q is not a broker id", word)
			}
			m.To = append(m.To, int32(id))
		}
		if len(m.To) == 0 || slices.Equal(m.From, m.To) {
			return nil, invalid("list the brokers of the new replicas, which must differ from %s", idList(m.From))
		}
		if err := reassign.CheckTarget(v, m); err != nil {
			return nil, err
		}
		if reasons := reassign.Objections(v, []reassign.Move{m}); len(reasons) > 0 {
			return nil, ops.Errorf(ops.Conflict, "%s", reasons[0])
		}
		m = m.Weighed(logdirs.Sizes(r.ctx, r.client, p.Topic))
		return reassignment(r, []reassign.Move{m.Continuing(v.Moves(r.ctx, r.client))})
	}
	return d, nil
}

func cancelReassignment(r *request) (*dialog, error) {
	return &dialog{title: "Cancel reassignment", back: to("Reassignments", reassignmentsURL), plan: func() (*change, error) {
		_, p, err := partitionOf(r)
		if err != nil {
			return nil, err
		}
		if !p.Moving() {
			return nil, ops.Errorf(ops.Conflict, "%s has no reassignment in progress", p.Name)
		}
		c := &change{
			warning: "The partition keeps its original replicas. A drain or the balancer may start the reassignment again.",
			effect:  []block{moveTable("", []reassign.Move{{Topic: p.Topic, Partition: p.Number, From: p.Target(), To: p.Original()}})},
			done:    "Canceled the reassignment of " + p.String() + ".", apply: func() error { return reassign.Cancel(r.ctx, r.client, p.Name) },
		}
		return c, unchanged(r, c, "reassignment", fmt.Sprint(p.TopicID, p.Original(), p.Target()))
	}}, nil
}

func changeReplication(r *request) (*dialog, error) {
	topic, err := describeTopic(r)
	if err != nil {
		return nil, err
	}
	d := &dialog{title: "Change replication factor", back: r.topicLink(), submit: "Preview", fields: []field{{
		Name: "replicas", Label: "Replication factor", Type: numeric, Required: true,
		Help: "The topic has " + plural(topic.Replicas, "replica") + ". Brokers are chosen by rack and load.",
	}}}
	d.plan = func() (*change, error) {
		n, invalidNumber := r.integer("replicas", 0, 1, math.MaxInt16)
		v, err := reassign.Inspect(r.ctx, r.client)
		if err = cmp.Or(invalidNumber, err); err != nil || n == 0 {
			return nil, cmp.Or(err, invalid("the replication factor is missing"))
		}
		planned, err := reassign.Resize(v, logdirs.Sizes(r.ctx, r.client, topic.Name), topic.Name, int(n))
		if len(planned) == 0 {
			return nil, cmp.Or(err, ops.Errorf(ops.Conflict, "%s needs no change for %s", topic.Name, plural(n, "replica")))
		}
		return reassignment(r, planned)
	}
	return d, nil
}

// drainBroker starts a drain, or ends one if the request has the parameter undo.
func drainBroker(r *request) (*dialog, error) {
	n, invalidID := r.integer("name", -1, 0, math.MaxInt32)
	v, err := reassign.Inspect(r.ctx, r.client)
	if err = cmp.Or(invalidID, err); err != nil {
		return nil, err
	}
	ids, broker := []int32{int32(n)}, "broker "+digits(n)
	if v.Broker(ids[0]) == nil {
		return nil, ops.Errorf(ops.NotFound, "%s does not exist", broker)
	}
	if !v.Sluice { // No broker has shown its settings, and SetDrained would do nothing.
		return nil, ops.Errorf(ops.Denied, "a drain needs the DescribeConfigs and AlterConfigs permissions on the cluster")
	}
	c := &change{apply: func() error { return reassign.SetDrained(r.ctx, r.client, v, ids, !r.has("undo")) }}
	d := &dialog{title: "Drain " + broker, back: to("Brokers", "/brokers"), plan: func() (*change, error) { return c, nil }}
	if r.has("undo") {
		d.title, c.warning, c.done = "Undrain "+broker, "The broker can receive replicas and leaderships again.", "Undrained "+broker+"."
		if changed, _ := reassign.SplitUndrain(v, ids); len(changed) == 0 {
			c.warning = "The broker is not drained, so this changes nothing."
			c.done = "Nothing changed for " + broker + ", which was not drained."
		}
		return d, nil
	}
	c.done, c.next = "Started to drain "+broker+".", reassignmentsURL
	d.plan = func() (*change, error) { return c, previewDrain(r, c, v, ids[0]) }
	return d, nil
}

func previewDrain(r *request, c *change, v *cluster.View, id int32) error {
	d, bytes := reassign.PlanDrain(v, logdirs.Sizes(r.ctx, r.client), []int32{id}), int64(0)
	for _, m := range d.All {
		bytes += max(m.CopyBytes, 0)
	}
	staying, why := newTable("Replicas that cannot move", "Partition", "Replicas"), strings.Join(d.Obstacles(), "; ")
	for _, p := range firstPage(staying, d.Staying) {
		staying.add(long(p.String()), text(idList(p.Replicas)))
	}
	c.effect = slices.Concat([]block{stats{
		{Label: "Replicas", Value: count(d.Remaining)}, {Label: "Can move", Value: count(len(d.All))},
		{Label: "Cannot move", Value: count(len(d.Staying)), Tone: bad.when(len(d.Staying) > 0)}, {Label: "To copy", Value: size(bytes)},
	}}, moveTable("Reassignments", d.All).unlessEmpty(), staying.unlessEmpty())
	c.warning = "The controller moves all replicas off this broker, and assigns it no new ones until you undrain it. Partitions stay available."
	switch {
	case d.Stuck():
		c.obstacle = c.effect
		return ops.Errorf(ops.Conflict, "cannot drain broker %d: %s", id, why)
	case len(d.Staying) > 0:
		c.warning = "The broker cannot be emptied. " + sentence(why) + " Until then it keeps " + plural(len(d.Staying), "replica") +
			", but gives up its leaderships and receives no new replicas."
	}
	if d.Warning != "" {
		c.warning += " " + sentence(d.Warning)
	}
	if d.Hidden > 0 {
		c.warning += " This preview omits " + plural(d.Hidden, "replica") + " of topics that you may not describe."
	}
	if !v.Balances {
		c.warning += " The balancer is disabled, so nothing moves until you run sluice cluster drain " + digits(id) + " --wait."
	}
	if shown, err := pin(r, c, len(d.Staying)); err != nil || shown < len(d.Staying) {
		return cmp.Or(err, errChanged("cluster"))
	}
	return nil
}
