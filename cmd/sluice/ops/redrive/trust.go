package redrive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	batches "github.com/sluicelog/sluice/kafkaproto/batch"
)

// AnyOrigin in Options.Origins names every topic.
const AnyOrigin = "*"

// UntrustedError is a dead letter whose headers would choose a topic that the operator has not named. It stays pending.
type UntrustedError struct {
	Topic string // to be added to Options.Origins
	cause string
}

func (e *UntrustedError) Error() string {
	return fmt.Sprintf("it refers to topic %.260q, but %s", e.Topic, e.cause)
}

// markKey is the key in the context of a record whose batch has a broker's mark.
type markKey struct{}

var markedContext = context.WithValue(context.Background(), markKey{}, true)

// noteMarks prepares the records of a fetch for fromBroker. The mark includes the sequence, which a kgo.Record lacks.
func noteMarks(records []*kgo.Record, fetched []byte) {
	for len(records) > 0 {
		h, err := batches.PeekHeader(fetched)
		if err != nil || h.Size() > len(fetched) {
			return
		}
		for ; len(records) > 0 && records[0].Offset <= int64(h.LastOffset()); records = records[1:] {
			if h.FromBroker() {
				records[0].Context = markedContext
			}
		}
		fetched = fetched[h.Size():]
	}
}

func fromBroker(letter *kgo.Record) bool {
	return letter.Context != nil && letter.Context.Value(markKey{}) != nil
}

// checkOrigin fails unless the run may read the origin of a dead letter, and write to it if Options.To is empty. Any
// client with Write on the dead-letter topic can forge the headers, so the origin needs a broker's mark or the operator's word.
func (r *run) checkOrigin(ctx context.Context, from origin) error {
	if slices.Contains(r.Origins, AnyOrigin) {
		return nil
	}
	cause := "it is older, mirrored or written by a client"
	if from.marked {
		t, err := r.logs.topic(ctx, from.topic)
		if err != nil || t.id.String() == from.topicID {
			return err
		}
		cause = "that topic was deleted and created again, or restored"
	}
	unnamed := from.topic
	if slices.Contains(r.Origins, from.topic) {
		if r.To != "" {
			return nil
		}
		target, _, err := r.logs.writable(ctx, from.topic)
		if err != nil || slices.Contains(r.Origins, target) {
			return err
		}
		unnamed, cause = target, "only through view "+from.topic
	}
	if enforced, err := r.enforcesACLs(ctx); err != nil || !enforced {
		return err
	}
	return &UntrustedError{unnamed, cause}
}

// enforcesACLs reports whether the cluster has an authorizer. Without one, a forged dead letter gains its writer nothing.
func (r *run) enforcesACLs(ctx context.Context) (bool, error) {
	if r.enforced != nil {
		return *r.enforced, nil
	}
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourceName = kmsg.ACLResourceTypeTopic, &r.Topic
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := retry.Value(ctx, func() (*kmsg.DescribeACLsResponse, error) { return req.RequestWith(ctx, r.cl) })
	if err != nil {
		return true, fmt.Errorf("check whether ACLs are enforced: %w", err)
	}
	r.enforced = new(!errors.Is(kerr.ErrorForCode(resp.ErrorCode), kerr.SecurityDisabled))
	return *r.enforced, nil
}
