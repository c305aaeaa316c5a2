package queues

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

// Loss is the effect of deleting a queue.
type Loss struct {
	Name string `json:"name"`
	// Topics are deleted with the share group and its settings. Kept are topics that the queue does not own alone.
	Topics []string `json:"topics"`
	Kept   []string `json:"kept_topics,omitempty"`
	// Work names the unfinished records, pending dead letters and other readers, which only a forced deletion passes.
	Work []string `json:"work,omitempty"`
	// Tiered are the Topics that upload their records.
	Tiered []string `json:"-"`
	// Incomplete names the shards whose groups could not be checked, or is nil.
	Incomplete error `json:"-"`

	kinds      []string // Work without its counts
	parts      parts
	partitions []topics.Partition // of the queue's topic, as they were counted
}

// PlanDelete returns the effect of deleting a queue, or the remains of one. Without force, any Work is an error,
// and so is a group that could not be checked.
func PlanDelete(ctx context.Context, c *ops.Client, name string, force bool) (Loss, error) {
	p, err := inspect(ctx, c, name)
	l := Loss{Name: name, Topics: []string{}, parts: p}
	if err != nil {
		return l, err
	}
	positions, err := c.Groups().Positions(ctx, p.group)
	if err != nil {
		return l, err
	}
	others := slices.DeleteFunc(positions.Topics(), func(topic string) bool { return topic == name && p.ownsTopic() })
	switch {
	case len(others) > 0:
		return l, ops.Errorf(ops.Conflict, "share group %q consumes %s, which is not the topic of a queue with its name; "+
			"delete the group and its topics separately", name, wording.SomeOf(others))
	case !p.ownsTopic() && !p.ownsSettings():
		return l, ops.Errorf(ops.NotFound, "queue %q does not exist%s", name, c.Style.Location)
	}
	if err := groups.RequireEmpty(ctx, c, p.group, "delete"); err != nil {
		return l, err
	}
	// Records come first, because a record that finishes meanwhile can become a dead letter.
	if err := l.addTopic(ctx, c, positions); err != nil {
		return l, err
	}
	if err := l.addLetters(ctx, c); err != nil {
		return l, err
	}
	if len(l.Work) > 0 && !force {
		return l, ops.Errorf(ops.Conflict, "queue %s has %s%s", name, strings.Join(l.Work, ", "), c.Style.Advice(ops.QueueInUse, name))
	}
	if l.Incomplete != nil && !force {
		return l, ops.Errorf(ops.Unavailable, "other groups may use the queue's topics: %s; try again%s", l.Incomplete.Error(),
			c.Style.Advice(ops.QueueInUse, name))
	}
	if !force && p.ownsTopic() {
		return l, checkMayReopen(ctx, c, name)
	}
	return l, nil
}

// Summary names what the deletion removes and what it keeps.
func (l *Loss) Summary() string {
	text := "its share group and settings"
	for _, topic := range l.Topics {
		text += ", topic " + topic
	}
	if len(l.Work) > 0 {
		text += "; it has " + strings.Join(l.Work, ", ")
	}
	for _, topic := range l.Kept {
		text += "; topic " + topic + " is kept"
	}
	return text
}

// Warning says what a forced deletion could not check, or returns "".
func (l *Loss) Warning() string {
	if l.Incomplete == nil {
		return ""
	}
	return "other groups may use the queue's topics, and its dead-letter topic is deleted only if all can be listed: " + l.Incomplete.Error()
}

// Scope identifies the queue, the topics that it loses and the kinds of its Work. It omits the counts, which producers change.
func (l *Loss) Scope() string {
	id := ""
	if l.parts.topic != nil {
		id = l.parts.topic.ID
	}
	return fmt.Sprintf("%s %q %q %q", id, l.Topics, l.Kept, l.kinds)
}

func (l *Loss) addWork(kind, text string) {
	l.kinds = append(l.kinds, kind)
	l.Work = append(l.Work, text)
}

func (l *Loss) addTopic(ctx context.Context, c *ops.Client, positions groupadmin.Positions) error {
	if !l.parts.ownsTopic() {
		if l.parts.topic != nil {
			l.Kept = append(l.Kept, l.Name)
		}
		return nil
	}
	loss, err := l.addReaders(ctx, c, l.Name, l.Name)
	if err != nil {
		return err
	}
	l.partitions = loss.PartitionList
	var unfinished int64
	markers := sync.OnceValue(func() map[int32]bool { return onlyMarkers(ctx, c, l.Name) })
	for _, p := range loss.PartitionList {
		if p.Start < 0 || p.End < 0 {
			l.addWork("records", "an unknown number of unfinished records")
			return nil
		}
		at, known := positions[ops.Partition{Topic: l.Name, Number: p.Partition}]
		switch n := p.End - max(at.Offset, p.Start); {
		case n <= 0 || markers()[p.Partition]:
		case known && at.Lag > 0:
			unfinished += min(n, at.Lag)
		default:
			unfinished += n
		}
	}
	if unfinished > 0 {
		l.addWork("records", wording.UpTo(unfinished, "unfinished record"))
	}
	return nil
}

// onlyMarkers returns the partitions whose backlog has no job, such as after the workers have finished a redrive.
func onlyMarkers(ctx context.Context, c *ops.Client, name string) map[int32]bool {
	found := make(map[int32]bool)
	details, _ := groups.Describe(ctx, c, []string{name}, time.Time{}) // A backlog that cannot be read counts in full.
	for _, d := range details {
		for _, p := range d.Partitions {
			found[p.Partition] = found[p.Partition] || p.Topic == name && p.OnlyMarkers
		}
	}
	return found
}

// addReaders adds a topic, and the groups and views that depend on it besides its own group.
func (l *Loss) addReaders(ctx context.Context, c *ops.Client, topic, own string) (topics.Loss, error) {
	losses, err := topics.PlanDelete(ctx, c, []string{topic})
	if err != nil {
		return topics.Loss{}, err
	}
	loss := losses[0]
	l.Topics = append(l.Topics, topic)
	if loss.Tiered() {
		l.Tiered = append(l.Tiered, topic)
	}
	for _, group := range slices.Compact(slices.Sorted(slices.Values(append(ackedGroups(&loss.Detail), loss.ActiveGroups...)))) {
		if group != own {
			l.addWork("group "+group, fmt.Sprintf("the group %q on topic %s", group, topic))
		}
	}
	for _, view := range loss.Views {
		l.addWork("view "+view.Name, "the view "+view.Name)
	}
	return loss, l.tolerateGap(loss.Incomplete)
}

// tolerateGap records a shard without a coordinator, and returns any other error.
func (l *Loss) tolerateGap(err error) error {
	if !coverage.IsGap(err) {
		return err
	}
	l.Incomplete = err
	return nil
}

func (l *Loss) addLetters(ctx context.Context, c *ops.Client) error {
	p := &l.parts
	topic := p.settings[config.DeadLetterTopicKey]
	if p.letters != nil && topic != p.lettersName { // the group has changed its dead-letter topic
		l.Kept = append(l.Kept, p.lettersName)
	}
	if topic == "" {
		return nil
	}
	progress, err := Progress(ctx, c, topic)
	if ops.KindOf(err) == ops.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	if n := Pending(progress); n > 0 {
		l.addWork("letters", wording.Count(n, "pending dead letter"))
	}

	var all []Queue
	if l.Incomplete == nil {
		all, err = List(ctx, c)
	}
	if err := l.tolerateGap(err); err != nil {
		return err
	}
	shared := slices.ContainsFunc(all, func(q Queue) bool { return q.Name != l.Name && q.DeadLetterTopic == topic })
	if !p.ownsLetters() || shared || l.Incomplete != nil { // A queue that is not listed may share the topic.
		l.Kept = append(l.Kept, topic)
		return nil
	}
	_, err = l.addReaders(ctx, c, topic, progressGroup(topic))
	return err
}

// Delete deletes a queue. Without force it closes the topic to producers and checks the queue again, so that it deletes
// no record that a producer has had acknowledged. It can be repeated after a failure.
func Delete(ctx context.Context, c *ops.Client, name string, force bool) (err error) {
	l, err := PlanDelete(ctx, c, name, force)
	if err != nil {
		return err
	}
	if topic := l.parts.topic; !force && l.parts.ownsTopic() {
		defer func() {
			if err != nil {
				err = reopen(ctx, c, topic, err)
			}
		}()
		if l, err = planClosed(ctx, c, name); err != nil {
			return err
		}
	}
	if err := l.apply(ctx, c); err != nil {
		return fmt.Errorf("the deletion of queue %s stopped, and can be repeated: %w", name, err)
	}
	return nil
}

func (l *Loss) apply(ctx context.Context, c *ops.Client) error {
	var changes []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(l.parts.settings)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	changes = settings.Confirmed(changes)
	if slices.Contains(l.Kept, l.parts.settings[config.DeadLetterTopicKey]) { // Brokers may insist on the settings that guard its records.
		if err := settings.Alter(ctx, c, settings.Group(l.Name), changes, true); err != nil {
			return err
		}
	}
	for _, topic := range l.Topics {
		if err := topics.Delete(ctx, c, topic); err != nil {
			return err
		}
	}
	names := []string{l.Name}
	if l.parts.ownsSettings() && !slices.Contains(l.Kept, l.parts.lettersName) {
		names = append(names, progressGroup(l.parts.lettersName))
	}
	for _, group := range names {
		if g, err := groups.Lookup(ctx, c, group, false); err == nil && g.Type == groupadmin.Missing {
			continue // The broker would log the deletion as a rejected request.
		}
		if err := groups.Delete(ctx, c, group); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return settings.Alter(ctx, c, settings.Group(l.Name), changes, false)
}
