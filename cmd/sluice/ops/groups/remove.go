package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// removalClientID differs from the client id of the members, so a share or streams group records a removal and not a departure.
const removalClientID = "sluice-remove-members"

// Removal selects the members to remove from a group. It selects those that match any field.
type Removal struct {
	Group                  string
	MemberIDs, InstanceIDs []string
	// Silent selects the members that have stopped their heartbeats, and the unused member ids.
	Silent bool
}

// Leaver is a member to remove.
type Leaver struct {
	Member
	// SilentMs is the time since the last heartbeat of a silent member. It is 0 for any other member.
	SilentMs int64 `json:"silent_ms,omitempty"`
	// Unused marks a member id with which no member has joined.
	Unused bool `json:"unused,omitempty"`
}

// Status says whether the member appears to be alive.
func (l Leaver) Status() string {
	switch {
	case l.Unused:
		return "id unused for " + wholeSeconds(l.SilentMs)
	case l.SilentMs > 0:
		return "silent for " + wholeSeconds(l.SilentMs)
	}
	return "not silent"
}

// RemovalPlan is a resolved Removal.
type RemovalPlan struct {
	Members []Leaver
	// More is true if the group may have more silent members than its coordinator reports at once.
	More  bool
	group groupadmin.Group
}

// Plan finds the selected members. An id that the group does not have is an error.
func (r Removal) Plan(ctx context.Context, c *ops.Client) (RemovalPlan, error) {
	found, err := existing(ctx, c, []string{r.Group})
	if err != nil {
		return RemovalPlan{}, err
	}
	g := detailOf(found[0], nil)

	silent, err := g.askSilent(ctx, c, r.Silent)
	if err != nil && r.Silent {
		return RemovalPlan{}, err
	}
	members, err := r.choose(g.Members, silent)
	return RemovalPlan{Members: members, More: r.Silent && len(silent) >= activity.MaxSilent, group: found[0]}, err
}

// askSilent returns the silent members. Unless they are required, it waits only briefly.
func (g *Detail) askSilent(ctx context.Context, c *ops.Client, required bool) ([]activity.SilentMember, error) {
	var report *activity.Report
	var err error
	if required {
		report, err = ops.Get(ctx, c, func(c *ops.Client) (*activity.Report, error) {
			coordinator := c.Admin.FindGroupCoordinators(ctx, g.Name)[g.Name]
			if coordinator.Err != nil {
				return nil, coordinator.Err
			}
			return queryProgress(ctx, c, coordinator.NodeID, g)
		})
	} else {
		report, err = g.askProgress(ctx, c)
	}
	if errors.Is(err, calls.ErrAbsent) {
		return nil, ops.Errorf(ops.Invalid, "this cluster does not report silent members; select members by their ids")
	}
	if err != nil {
		return nil, fmt.Errorf("find the silent members of group %q: %w", g.Name, err)
	}
	return deadlinesOf(report, g.Name).Silent, nil
}

// Leavers returns everything that can be removed from a group: its members, and after them its unused member ids.
func (g *Detail) Leavers() []Leaver {
	if g.Progress == nil {
		return leavers(g.Members, nil)
	}
	return leavers(g.Members, g.Progress.Silent)
}

func leavers(members []Member, silent []activity.SilentMember) []Leaver {
	all := make([]Leaver, 0, len(members))
	for _, m := range members {
		m.Host = strings.TrimPrefix(m.Host, "/")
		all = append(all, Leaver{Member: m})
	}

	for _, s := range silent {
		if i := slices.IndexFunc(all, func(l Leaver) bool { return l.ID == s.ID }); i >= 0 {
			all[i].SilentMs = s.SilentMs
		} else if s.Unused {
			all = append(all, Leaver{Member: Member{ID: s.ID, ClientID: s.ClientID, Host: s.Host}, SilentMs: s.SilentMs, Unused: true})
		}
	}
	return all
}

func (r Removal) choose(members []Member, silent []activity.SilentMember) ([]Leaver, error) {
	all := leavers(members, silent)
	has := func(id string) bool { return slices.ContainsFunc(all, func(l Leaver) bool { return l.ID == id }) }

	var errs []error
	for _, s := range silent {
		if r.Silent && !has(s.ID) { // A report shortens a long id, whose start may also fit a member that is alive.
			errs = append(errs, ops.Errorf(ops.Conflict,
				"the coordinator has shortened the id of silent member %.60q; select it by its full id", s.ID))
		}
	}
	for _, id := range r.MemberIDs {
		if !has(id) {
			errs = append(errs, ops.Codef(ops.NotFound, kerr.UnknownMemberID, "group %q has no member with the member id %q", r.Group, id))
		}
	}
	for _, id := range r.InstanceIDs {
		if id == "" || !slices.ContainsFunc(all, func(l Leaver) bool { return l.InstanceID == id }) {
			errs = append(errs, ops.Codef(ops.NotFound, kerr.UnknownMemberID, "group %q has no member with the instance id %q", r.Group, id))
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}

	return slices.DeleteFunc(all, func(l Leaver) bool {
		named := slices.Contains(r.MemberIDs, l.ID) || slices.Contains(r.InstanceIDs, l.InstanceID)
		return !named && (!r.Silent || l.SilentMs == 0)
	}), nil
}

// Apply removes the members, and returns those that had not left in the meantime. It changes no offset.
func (p RemovalPlan) Apply(ctx context.Context, c *ops.Client) ([]Leaver, error) {
	if len(p.Members) == 0 {
		return nil, nil
	}
	admin, err := c.With(kgo.ClientID(removalClientID))
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	admin.Options = append(slices.Clone(c.Options), kgo.ClientID(removalClientID)) // for the client of a retry

	var ids []string
	for _, m := range p.Members {
		ids = append(ids, m.ID)
	}
	ids, err = admin.Groups().RemoveMembers(ctx, p.group, ids)
	if err != nil {
		err = fmt.Errorf("remove members: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(p.Members), func(l Leaver) bool { return !slices.Contains(ids, l.ID) }), err
}
