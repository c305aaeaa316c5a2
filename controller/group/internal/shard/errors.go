package shard

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// UnknownMember returns the UNKNOWN_MEMBER_ID error of a heartbeat.
func UnknownMember(group, member string) error {
	return kafkaproto.Faultf(kerr.UnknownMemberID, "Member %.255s is not a member of group %.255s.", member, group)
}

// UnreleasedInstance returns the UNRELEASED_INSTANCE_ID error for a join whose instance ID has a holder. A duplicate and a
// crashed predecessor look alike, except for the time since the holder's last heartbeat.
func UnreleasedInstance(instance string, holder Session, now int64) error {
	silentMs := now - holder.HeardAt
	return kafkaproto.Faultf(kerr.UnreleasedInstanceID, "Instance ID %.255s is in use by member %.255s. Its last heartbeat was %d s ago, "+
		"and without another it is removed in %d s. If it has crashed, run sluice group remove-members GROUP --instance ID.",
		instance, holder.Member, silentMs/1000, max(holder.TimeoutMs-silentMs+999, 0)/1000)
}

// GroupFull returns the GROUP_MAX_SIZE_REACHED error of a heartbeat.
func GroupFull(t Type, limit int) error {
	return kafkaproto.Faultf(kerr.GroupMaxSizeReached, "The group is limited to %d members (group.%s.max.size).", limit, t)
}

// FencedEpoch returns the FENCED_MEMBER_EPOCH error of a heartbeat.
func FencedEpoch(received, current int32) error {
	return kafkaproto.Faultf(kerr.FencedMemberEpoch,
		"The member sent epoch %d, but its epoch is %d. It must give up its partitions and rejoin.", received, current)
}

// Invalid returns an INVALID_REQUEST error.
func Invalid(reason string) error { return kafkaproto.Faultf(kerr.InvalidRequest, "%s", reason) }

// CheckID rejects an identifier that is blank or does not fit in a record. It accepts nil.
func CheckID(field string, id *string) error {
	switch {
	case id == nil:
		return nil
	case strings.TrimSpace(*id) == "":
		return Invalid(field + " can't be empty.")
	case len(*id) > wire.MaxString:
		return Invalid(fmt.Sprintf("%s has %d bytes, the limit is %d.", field, len(*id), wire.MaxString))
	}
	return nil
}

// CheckSubscription rejects topic names that do not fit in a record of limit bytes.
func CheckSubscription(names []string, limit int) error {
	size := 0
	for _, name := range names {
		if size += len(name) + 2; size > limit || len(name) > wire.MaxString {
			return Invalid(fmt.Sprintf("SubscribedTopicNames is limited to %d bytes per name and %d bytes in total "+
				"(max.message.bytes of __consumer_offsets).", wire.MaxString, limit))
		}
	}
	return nil
}
