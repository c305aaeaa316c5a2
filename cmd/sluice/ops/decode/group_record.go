package decode

import (
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/controller/group"
)

const offsetCommit, classicGroup = "offset commit", "classic group"

// groupRecordKinds names the record types of __consumer_offsets. The key of a type with a second field has a second string.
var groupRecordKinds = map[int16]struct{ name, second string }{
	0: {offsetCommit, "topic"}, 1: {offsetCommit, "topic"}, 2: {name: classicGroup},
	3: {name: "consumer group"}, 4: {name: "consumer group partitions"}, 5: {"consumer group member", "member"},
	6: {name: "consumer group target epoch"}, 7: {"consumer group target assignment", "member"},
	8: {"consumer group current assignment", "member"}, 16: {"consumer group regular expression", "expression"},
	10: {"share group member", "member"}, 11: {name: "share group"}, 12: {name: "share group target epoch"},
	13: {"share group target assignment", "member"}, 14: {"share group current assignment", "member"}, 15: {name: "share group partitions"},
	17: {name: "streams group"}, 19: {"streams group member", "member"}, 20: {name: "streams group target epoch"},
	21: {"streams group target assignment", "member"}, 22: {"streams group current assignment", "member"}, 23: {name: "streams group topology"},
}

type groupKey struct {
	Type       string `json:"type"`
	Group      string `json:"group"`
	Topic      string `json:"topic,omitempty"`
	Partition  *int32 `json:"partition,omitempty"`
	Member     string `json:"member,omitempty"`
	Expression string `json:"expression,omitempty"`
}

type committedOffset struct {
	Offset      int64  `json:"offset"`
	LeaderEpoch *int32 `json:"leader_epoch,omitempty"`
	Metadata    string `json:"metadata"`
	CommittedAt string `json:"committed_at"`
}

type classicMembers struct {
	ProtocolType string          `json:"protocol_type"`
	Generation   int32           `json:"generation"`
	Protocol     *string         `json:"protocol"`
	Leader       *string         `json:"leader"`
	Members      []classicMember `json:"members"`
}

type classicMember struct {
	ID         string  `json:"id"`
	InstanceID *string `json:"instance_id,omitempty"`
	ClientID   string  `json:"client_id"`
	Host       string  `json:"host"`
}

// GroupRecord returns a part of a record of __consumer_offsets as JSON. It returns false for a corrupt record,
// and for the values of the two types that only Kafka writes.
func GroupRecord(key, value []byte, part schemas.Part) (Value, bool) {
	k, ok := readGroupKey(key)
	switch {
	case !ok:
	case part == schemas.Key:
		return document(k)
	case len(value) > maxPayloadBytes:
	case k.Type == offsetCommit:
		var v kmsg.OffsetCommitValue
		if v.ReadFrom(value) != nil {
			break
		}
		shown := committedOffset{Offset: v.Offset, Metadata: v.Metadata, CommittedAt: time.UnixMilli(v.CommitTimestamp).UTC().Format(time.RFC3339Nano)}
		if v.Version >= 3 {
			shown.LeaderEpoch = &v.LeaderEpoch
		}
		return document(shown)
	case k.Type == classicGroup:
		var v kmsg.GroupMetadataValue
		if v.ReadFrom(value) != nil {
			break
		}
		shown := classicMembers{v.ProtocolType, v.Generation, v.Protocol, v.Leader, []classicMember{}}
		for _, m := range v.Members {
			shown.Members = append(shown.Members, classicMember{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost})
		}
		return document(shown)
	default:
		if text, err := group.MembershipJSON(key, value); err == nil {
			return Value{Format: JSON, Text: string(text)}, true
		}
	}
	return Value{}, false
}

func readGroupKey(b []byte) (groupKey, bool) {
	r := kbin.Reader{Src: b}
	kind, known := groupRecordKinds[r.Int16()]
	k := groupKey{Type: kind.name, Group: r.String()}
	switch kind.second {
	case "topic":
		k.Topic, k.Partition = r.String(), new(r.Int32())
	case "member":
		k.Member = r.String()
	case "expression":
		k.Expression = r.String()
	}
	return k, known && r.Ok() && len(r.Src) == 0
}

func document[T groupKey | committedOffset | classicMembers](v T) (Value, bool) {
	text, err := json.Marshal(v)
	return Value{Format: JSON, Text: string(text)}, err == nil
}
