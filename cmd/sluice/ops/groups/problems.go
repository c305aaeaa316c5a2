package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const ackedGroupsKey = "retention.acked.groups"

// Problem is a reason why a queue makes no progress, why acked retention keeps its records, or why a group may miss some.
type Problem struct {
	// Kind is one of those in docs/reference/health.md, queues_unknown or NoOffset.
	Kind string `json:"kind"`
	// Group is the group at fault, which for retention_blocked can differ from the described one.
	Group      string   `json:"group"`
	Partitions []string `json:"partitions"`
	Text       string   `json:"text"`
	Remedy     string   `json:"remedy"`
}

// ProblemsOf returns the problems that one group causes.
func ProblemsOf(group string, all []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Group != group })
}

// Stuck asks brokers, or all if the list is nil, for the stuck queues that the client may describe. With an error it
// returns those of the brokers that responded.
func Stuck(ctx context.Context, c *ops.Client, brokers []int32) ([]Problem, error) {
	if brokers == nil {
		listed, err := c.Brokers(ctx)
		if err != nil {
			return nil, err
		}
		brokers = listed.NodeIDs()
	}
	found, errs := make([][]calls.Stuck, len(brokers)), make([]error, len(brokers))
	task.Parallel(ctx, len(brokers), func(i int) { found[i], errs[i] = stuckOn(ctx, c, brokers[i]) })
	var all []health.Problem
	for _, s := range slices.Concat(found...) {
		all = append(all, s.Problem())
	}
	return stuckProblems(all), cmp.Or(errs...)
}

func stuckOn(ctx context.Context, c *ops.Client, broker int32) ([]calls.Stuck, error) {
	found, err := retry.Value(ctx, func() ([]calls.Stuck, error) {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		calls.StuckQueues.Ask(&req.UnknownTags)
		resp, err := req.RequestWith(ctx, c.Broker(int(broker)))
		if err != nil || !calls.StuckQueues.Has(&resp.UnknownTags) {
			return nil, err
		}
		return calls.StuckQueues.Get(&resp.UnknownTags)
	})
	if err == nil || c.Groups().LacksShareGroups(ctx) {
		return found, nil
	}
	return nil, fmt.Errorf("broker %d: %w", broker, err)
}

// Unchecked describes an error of Stuck.
func Unchecked(err error) Problem {
	return Problem{
		Kind: "queues_unknown", Partitions: []string{}, Text: fmt.Sprintf("cannot check for stuck queues: %v", err),
		Remedy: "repeat the command; if the broker still does not respond, check its log",
	}
}

// stuckProblems returns one problem for the partitions of a group that have the same cause.
func stuckProblems(all []health.Problem) (problems []Problem) {
	for _, p := range health.Merge(all) {
		problems = append(problems, Problem{Kind: p.Kind, Group: p.Group, Partitions: p.Topics, Text: p.String(), Remedy: p.Remedy})
	}
	return problems
}

// RetentionProblems describes the groups that block acked retention.
func RetentionProblems(blockers []groupadmin.Blocker) (problems []Problem) {
	for _, b := range blockers {
		p := Problem{Kind: "retention_blocked", Group: b.Group.Name}
		for _, n := range b.Partitions {
			p.Partitions = append(p.Partitions, fmt.Sprintf("%s/%d", b.Topic, n))
		}
		reason := "has no valid position"
		if b.Group.Type == groupadmin.Missing {
			reason = "does not exist or has expired"
		}
		p.Text = fmt.Sprintf("group %q %s, which blocks acked retention of %s", p.Group, reason, wording.SomeOf(p.Partitions))
		p.Remedy = finished.Remedy(p.Group, b.Topic)
		problems = append(problems, p)
	}
	return problems
}

// listedGroups returns the retention.acked.groups of the topics whose settings the client may read.
func listedGroups(ctx context.Context, c *ops.Client, topics []string) map[string][]string {
	var resources []settings.Resource
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		resources = append(resources, settings.Topic(topic))
	}
	values, _ := settings.Values(ctx, c, resources, ackedGroupsKey) // Without the settings no problem is reported.
	listed := make(map[string][]string)
	for topic, value := range values {
		listed[topic] = strings.Split(value, ",")
	}
	return listed
}

// visibleBlockers omits the groups that the client may not describe.
func visibleBlockers(ctx context.Context, c *ops.Client, listed map[string][]string) []groupadmin.Blocker {
	if len(listed) == 0 {
		return nil
	}
	blockers, err := c.Groups().Blockers(ctx, listed)
	if !errors.Is(err, kerr.GroupAuthorizationFailed) {
		return blockers
	}
	for _, topic := range slices.Sorted(maps.Keys(listed)) {
		for _, group := range listed[topic] {
			found, _ := c.Groups().Blockers(ctx, map[string][]string{topic: {group}}) // denied, or reported by cluster health
			blockers = append(blockers, found...)
		}
	}
	return blockers
}

// addProblems adds the stuck partitions of each group, and the groups that block the acked retention of its topics.
func addProblems(ctx context.Context, c *ops.Client, details []Detail) {
	var stuck []Problem
	var stuckErr error
	if slices.ContainsFunc(details, func(d Detail) bool { return d.Type == string(groupadmin.Share) }) {
		asking, cancel := ops.Optional(ctx)
		stuck, stuckErr = Stuck(asking, c, nil)
		cancel()
	}
	var topics []string
	for _, d := range details {
		for _, p := range d.Partitions {
			topics = append(topics, p.Topic)
		}
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	listed := listedGroups(ctx, c, topics)
	blockers := visibleBlockers(ctx, c, listed)
	for i, d := range details {
		details[i].listedBy = make(map[string]bool)
		for _, topic := range d.Topics() {
			details[i].listedBy[topic] = slices.Contains(listed[topic], d.Name)
		}

		own := slices.DeleteFunc(slices.Clone(blockers), func(b groupadmin.Blocker) bool {
			return !slices.ContainsFunc(d.Partitions, func(p Lag) bool { return p.Topic == b.Topic })
		})
		details[i].Problems = append(ProblemsOf(d.Name, stuck), RetentionProblems(own)...)
		if stuckErr != nil && d.Type == string(groupadmin.Share) {
			details[i].Problems = append(details[i].Problems, Unchecked(stuckErr))
		}
	}
}

// explainMissing adds to the error of existing that topics wait for the missing group.
func explainMissing(ctx context.Context, c *ops.Client, found []groupadmin.Group, err error) error {
	if len(found) != 1 || found[0].Type != groupadmin.Missing || ops.KindOf(err) != ops.NotFound {
		return err
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	all, _ := c.Admin.ListTopics(ctx) // Without the list the error stays as it is.
	details, failure := c.With(kgo.ClientID(uses.DetailsClientID))
	if failure != nil {
		return err
	}
	defer details.Close()

	listed := listedGroups(ctx, details, all.Names())
	maps.DeleteFunc(listed, func(_ string, groups []string) bool { return !slices.Contains(groups, found[0].Name) })
	if len(listed) == 0 {
		return err
	}
	topics := slices.Sorted(maps.Keys(listed))
	return ops.Codef(ops.NotFound, kerr.GroupIDNotFound, "group %q does not exist%s, but blocks acked retention of %s; %s",
		found[0].Name, c.Style.Location, wording.SomeOf(topics), finished.Remedy(found[0].Name, topics[0]))
}

// Stops reports whether the problem keeps a group from consuming.
func (p Problem) Stops(group string) bool {
	return p.Group == group && p.Kind != "retention_blocked" && p.Kind != "queues_unknown" && !p.IsRisk()
}

// IsRisk reports whether the problem is a loss of records that has not happened yet.
func (p Problem) IsRisk() bool { return p.Kind == NoOffset || p.Kind == health.UnreadExpiring }
