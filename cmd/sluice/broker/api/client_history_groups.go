package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// groupTopicsTimeout keeps a stalled coordinator from delaying the other queries for the client history.
const groupTopicsTimeout = time.Second

// withoutUnrelatedGroups keeps only the groups that are known to subscribe to a topic or its views, or to have offsets there.
// The history cannot tell them from the other groups of the same client.
func (b *Broker) withoutUnrelatedGroups(r *Request, topic string, rows []uses.Row) []uses.Row {
	named := make(map[string]bool)
	var stems []string
	for _, row := range rows {
		switch {
		case !row.JoinsGroup():
		case row.Unnamed:
			stems = append(stems, row.Resource.Name)
		default:
			named[row.Resource.Name] = true
		}
	}
	if len(named)+len(stems) == 0 {
		return rows
	}

	ctx, cancel := context.WithTimeout(connContext{context.Background(), r.Conn}, groupTopicsTimeout)
	defer cancel()
	related := b.groupsOfTopic(ctx, topic, func(id string) bool {
		return named[id] || slices.ContainsFunc(stems, func(stem string) bool { return strings.HasPrefix(id, stem) })
	})

	return slices.DeleteFunc(rows, func(row uses.Row) bool {
		name := row.Resource.Name
		return row.JoinsGroup() && !slices.ContainsFunc(related, func(id string) bool {
			return id == name || (row.Unnamed && strings.HasPrefix(id, name))
		})
	})
}

// groupsOfTopic returns the selected groups of this coordinator that consume a topic or its views. It omits a group that
// it cannot read.
func (b *Broker) groupsOfTopic(ctx context.Context, topic string, selected func(id string) bool) (ids []string) {
	img := b.Controller.Image()
	t := img.Topic(topic)
	if t == nil || b.Groups == nil {
		return nil
	}
	names := map[string]bool{topic: true}
	for _, view := range img.Views(t.ID) {
		names[view.Name] = true
	}

	all, err := task.Await(ctx, func(done func([]group.GroupStats, error)) {
		b.Groups.Stats(func(all []group.GroupStats) { done(all, nil) })
	})
	if err != nil {
		return nil
	}

	for _, g := range all {
		if selected(g.Group) && slices.ContainsFunc(b.topicsOfGroup(ctx, g), func(name string) bool { return names[name] }) {
			ids = append(ids, g.Group)
		}
	}
	return ids
}

func (b *Broker) topicsOfGroup(ctx context.Context, g group.GroupStats) []string {
	if g.Type == "share" && b.Shares != nil {
		topics, err := task.Await(ctx, func(done func([]string, error)) { b.Shares.Topics(g.Group, done) })
		if err != nil {
			return nil
		}
		return topics
	}

	topics := g.Subscribed
	for _, o := range g.Offsets {
		topics = append(topics, o.Topic)
	}
	return topics
}
