package group

import "github.com/sluicelog/sluice/controller/group/internal/classic"

// State is the state of a classic group.
type State int8

// The states of a classic group. A deleted group is not kept, and is reported as "Dead".
const (
	Empty               = State(classic.Empty)
	PreparingRebalance  = State(classic.PreparingRebalance)
	CompletingRebalance = State(classic.CompletingRebalance)
	Stable              = State(classic.Stable)
)

// String returns Kafka's name of the state.
func (s State) String() string { return classic.State(s).String() }
