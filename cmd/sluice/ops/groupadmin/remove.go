package groupadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// removalReason is the reason that Java's admin client gives, by which a coordinator tells a removal from a departure.
	removalReason = "member was removed by an admin"
	// leaveEpoch is the member epoch of a heartbeat that leaves a group.
	leaveEpoch = -1
)

// RemoveMembers removes members by their member ids, and returns those that the group still had, also with an error.
// It sends no instance id, so the successor of a static member is never removed in its place.
func (a Admin) RemoveMembers(ctx context.Context, g Group, ids []string) (removed []string, err error) {
	if g.Type != Share && g.Type != Streams {
		err = a.retrying(ctx, func(a Admin) error {
			left, err := a.leaveGroup(ctx, g.Name, ids)
			removed = append(removed, left...)
			return err
		})
		return removed, ExplainDenial(err, "Read", g.Name)
	}

	// LeaveGroup does not reach these groups, so each member's last heartbeat is sent for it.
	pending := slices.Clone(ids)
	err = a.retrying(ctx, func(a Admin) error {
		coordinator := a.adm.FindGroupCoordinators(ctx, g.Name)[g.Name]
		if coordinator.Err != nil {
			return coordinator.Err
		}
		for ; len(pending) > 0; pending = pending[1:] {
			err := leaveByHeartbeat(ctx, a.cl.Broker(int(coordinator.NodeID)), g, pending[0])
			if err == nil {
				removed = append(removed, pending[0])
			} else if !errors.Is(err, kerr.UnknownMemberID) {
				return err
			}
		}
		return nil
	})
	return removed, ExplainDenial(err, "Read", g.Name)
}

// leaveGroup removes all members in one request, which causes one rebalance.
func (a Admin) leaveGroup(ctx context.Context, group string, ids []string) (removed []string, err error) {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = group
	for _, id := range ids {
		req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: id, Reason: new(removalReason)})
	}

	resp, err := req.RequestWith(ctx, a.cl)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode == kerr.UnknownMemberID.Code { // Kafka's response if the group is gone.
		return nil, nil
	}

	err = errorOf(group, resp.ErrorCode, nil)
	for _, m := range resp.Members {
		if m.ErrorCode == 0 {
			removed = append(removed, m.MemberID)
		} else if m.ErrorCode != kerr.UnknownMemberID.Code {
			err = errors.Join(err, fmt.Errorf("member %q: %w", m.MemberID, errorOf(group, m.ErrorCode, nil)))
		}
	}
	return removed, err
}

func leaveByHeartbeat(ctx context.Context, coordinator kmsg.Requestor, g Group, id string) error {
	if g.Type == Share {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: g.Name, MemberID: id, MemberEpoch: leaveEpoch}
		resp, err := req.RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		return errorOf(g.Name, resp.ErrorCode, resp.ErrorMessage)
	}

	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group = g.Name
	req.MemberID = id
	req.MemberEpoch = leaveEpoch
	resp, err := req.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	return errorOf(g.Name, resp.ErrorCode, resp.ErrorMessage)
}
