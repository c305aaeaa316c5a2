package reassign

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// CheckTarget returns the reason why the controller would reject the brokers of a move, or nil.
func CheckTarget(v *cluster.View, m Move) error {
	for i, id := range m.To {
		switch b := v.Broker(id); {
		case b == nil:
			return ops.Errorf(ops.Invalid, "broker %d is not registered", id)
		case slices.Contains(m.To[:i], id):
			return ops.Errorf(ops.Invalid, "broker %d is listed twice", id)
		case b.Cordoned && !slices.Contains(m.From, id):
			return ops.Errorf(ops.Conflict, "broker %d accepts no new replicas, because its log directory is cordoned", id)
		}
	}
	return nil
}
