package raftdata

// ConfChangeType is what a configuration change does to one replica.
type ConfChangeType int32

// The changes to one replica.
const (
	ConfChangeAddNode        ConfChangeType = 0
	ConfChangeRemoveNode     ConfChangeType = 1
	ConfChangeUpdateNode     ConfChangeType = 2
	ConfChangeAddLearnerNode ConfChangeType = 3
)

// ConfChangeTransition says when a change uses a joint configuration.
type ConfChangeTransition int32

// The transitions. With either, Raft leaves a joint configuration automatically.
const (
	ConfChangeTransitionAuto          ConfChangeTransition = 0 // joint only for several changes
	ConfChangeTransitionJointImplicit ConfChangeTransition = 1 // always joint
)

// ConfChangeSingle is the change to one replica.
type ConfChangeSingle struct {
	Type   ConfChangeType
	NodeID uint64
}

// ConfChangeV2 is the content of an EntryConfChangeV2. Its zero value leaves a joint configuration.
type ConfChangeV2 struct {
	Transition ConfChangeTransition
	Changes    []ConfChangeSingle
}
