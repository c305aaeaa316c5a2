package console

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

func (r *request) groupLink() link { return to(r.get("name"), groupURL(r.get("name"))) }

func selectionFields() []field {
	return []field{
		{Name: "topic", Label: "Topic", Example: "All topics with offsets"},
		{Name: "partition", Label: "Partition", Type: numeric, Example: "All", Beside: true},
	}
}

func (r *request) selection() (groups.Selection, error) {
	topic := strings.TrimSpace(r.get("topic"))
	switch partition, err := r.integer("partition", -1, 0, math.MaxInt32); {
	case err != nil || topic == "" && partition < 0:
		return nil, err
	case topic == "":
		return nil, invalid("a partition needs a topic")
	case partition < 0:
		return groups.Selection{topic: nil}, nil
	default:
		return groups.Selection{topic: {int32(partition)}}, nil
	}
}

func (r *request) seek() (s groups.Seek, err error) {
	s.Group = r.get("name")
	if s.Topics, err = r.selection(); err != nil {
		return s, err
	}
	switch target := r.get("to"); target {
	case "group":
		s.ToGroup = r.get("group")
	case "shift":
		s.By = new(int64)
		*s.By, err = r.integer("shift", 0, -1<<62, 1<<62)
	default:
		s.To = new(offsets.Position)
		*s.To, err = r.position(target)
	}
	return s, err
}

func seekGroup(r *request) (*dialog, error) {
	d := &dialog{title: "Reset offsets", about: "Stop the group's consumers first.", back: r.groupLink(), submit: "Preview"}
	d.fields = append([]field{
		{Name: "to", Label: "Reset to", Choices: []choice{
			{"start", "The oldest record"}, {"end", "The end"}, {"time", "A time"}, {"offset", "An offset"},
			{"shift", "The current offsets, shifted"}, {"group", "The offsets of another group"},
		}},
		{Name: "time", Label: "Time", When: "to=time", Example: "1h or 2026-01-31T13:00:00Z", Help: "A duration counts back from now."},
		{Name: "offset", Label: "Offset", When: "to=offset", Example: "100, or -10 for the last 10"},
		{Name: "shift", Label: "Shift", When: "to=shift", Type: numeric, Help: "A negative number rewinds each partition."},
		{Name: "group", Label: "Group to copy from", When: "to=group"},
	}, selectionFields()...)
	d.plan = func() (*change, error) {
		seek, err := r.seek()
		if err != nil {
			return nil, err
		}
		plan, err := groups.PlanSeek(r.ctx, r.client, seek)
		if err != nil {
			return r.groupObstacle(err), err
		}
		c := &change{}
		shown, err := pin(r, c, plan.Moves)
		if err != nil {
			return nil, err
		}
		if !plan.Repeat(shown) {
			return nil, errChanged("group")
		}

		t := newTable("", "Topic", "Partition", "Offset now", "New offset", "New lag")
		for _, m := range plan.Moves {
			t.add(long(m.Topic), number(digits(m.Partition)), knownOffset(m.From), knownOffset(m.To), number(count(m.End-m.To)))
		}
		c.warning = sentence(plan.Effect())
		for _, warning := range plan.MetadataWarnings() {
			c.effect = append(c.effect, notice{Tone: warn, Text: sentence(warning)})
		}
		c.effect = append(c.effect, t)
		c.done = "Reset the offsets of " + plural(len(plan.Moves), "partition") + "."
		c.apply = func() error { return plan.Apply(r.ctx, r.client) }
		return c, nil
	}
	return d, nil
}

// groupObstacle leads from the refusal of a plan to the dialog that resolves it.
func (r *request) groupObstacle(err error) *change {
	name := r.get("name")
	switch {
	case errors.Is(err, groups.ErrSilentMembers):
		return &change{obstacle: []block{buttons{removeSilentLink(name)}}}
	case errors.Is(err, groups.ErrQueue):
		return &change{obstacle: []block{buttons{replayLink(name), deleteQueueLink(name)}}}
	}
	return nil
}

func removeSilentLink(group string) link {
	return to("Remove silent members", address("/groups/remove-members", "name", group))
}

func offsetWarning(loss groups.Loss) string {
	return fmt.Sprintf("This deletes %s in %s. Consumers will start where their reset policy says.",
		plural(loss.Offsets, "committed offset"), plural(loss.Topics, "topic"))
}

func deleteOffsets(r *request) (*dialog, error) {
	return &dialog{title: "Delete offsets", back: r.groupLink(), submit: "Preview", fields: selectionFields(), plan: func() (*change, error) {
		selected, err := r.selection()
		if err != nil {
			return nil, err
		}
		plan, err := groups.PlanDeleteOffsets(r.ctx, r.client, r.get("name"), selected)
		if err != nil {
			return r.groupObstacle(err), err
		}
		t := newTable("", "Topic", "Partition")
		for _, p := range plan.Partitions {
			t.add(long(p.Topic), number(digits(p.Number)))
		}
		c := &change{
			warning: offsetWarning(plan.Loss), effect: []block{t}, done: "Deleted " + plural(plan.Offsets, "offset") + ".", next: "/groups",
			apply: func() error { return plan.Apply(r.ctx, r.client) },
		}
		return c, unchanged(r, c, "group", fmt.Sprint(plan.Partitions))
	}}, nil
}

func deleteGroup(r *request) (*dialog, error) {
	return &dialog{title: "Delete group", back: r.groupLink(), plan: func() (*change, error) {
		name := r.get("name")
		losses, err := groups.PlanDelete(r.ctx, r.client, []string{name})
		if err != nil {
			return r.groupObstacle(err), err
		}
		c := &change{
			warning: offsetWarning(losses[0]), done: "Deleted group " + name + ".", next: "/groups",
			apply: func() error { return groups.Delete(r.ctx, r.client, name) },
		}
		return c, unchanged(r, c, "group", c.warning)
	}}, nil
}

// removeMembers removes the member that the request names, or else the silent ones.
func removeMembers(r *request) (*dialog, error) {
	return &dialog{title: "Remove members", back: r.groupLink(), plan: func() (*change, error) {
		removal := groups.Removal{Group: r.get("name"), MemberIDs: r.http.Form["member"], Silent: !r.http.Form.Has("member")}
		plan, err := removal.Plan(r.ctx, r.client)
		if err != nil {
			return nil, err
		}
		if len(plan.Members) == 0 {
			return nil, ops.Errorf(ops.Conflict, "no member is silent, so nothing was done")
		}

		t := newTable("", "Client ID", "Member ID", "Host", "Status")
		var ids []string
		for _, m := range plan.Members {
			t.add(long(m.ClientID).noting(m.InstanceID), code(m.ID), text(m.Host), text(m.Status()))
			ids = append(ids, m.ID)
		}

		c := &change{
			warning: "This removes " + plural(len(ids), "member") + " and starts a rebalance. Committed offsets stay. " +
				"A member that is still running joins again, and the records that it had not committed are read again. " +
				"Its open transaction, and the locks on its jobs, can last until their own timeouts.",
			effect: []block{t},
		}
		c.apply = func() error {
			removed, err := plan.Apply(r.ctx, r.client)
			c.done = "Removed " + plural(len(removed), "member") + "."
			return err
		}
		return c, unchanged(r, c, "group", fmt.Sprintf("%q", ids))
	}}, nil
}
