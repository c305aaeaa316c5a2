package raftdata

import "strconv"

// MessageType is the kind of a Message.
type MessageType int32

// The messages between replicas. The numbers in between belong to messages that never leave a replica.
const (
	MsgApp            MessageType = 3
	MsgAppResp        MessageType = 4
	MsgVote           MessageType = 5
	MsgVoteResp       MessageType = 6
	MsgSnap           MessageType = 7
	MsgHeartbeat      MessageType = 8
	MsgHeartbeatResp  MessageType = 9
	MsgTransferLeader MessageType = 13
	MsgTimeoutNow     MessageType = 14
	MsgReadIndex      MessageType = 15
	MsgReadIndexResp  MessageType = 16
	MsgPreVote        MessageType = 17
	MsgPreVoteResp    MessageType = 18
)

var messageNames = map[MessageType]string{
	MsgApp: "MsgApp", MsgAppResp: "MsgAppResp",
	MsgVote: "MsgVote", MsgVoteResp: "MsgVoteResp",
	MsgPreVote: "MsgPreVote", MsgPreVoteResp: "MsgPreVoteResp",
	MsgHeartbeat: "MsgHeartbeat", MsgHeartbeatResp: "MsgHeartbeatResp",
	MsgReadIndex: "MsgReadIndex", MsgReadIndexResp: "MsgReadIndexResp",
	MsgSnap: "MsgSnap", MsgTransferLeader: "MsgTransferLeader", MsgTimeoutNow: "MsgTimeoutNow",
}

// String returns the name of the constant, or the number if there is none.
func (t MessageType) String() string {
	if name, ok := messageNames[t]; ok {
		return name
	}
	return strconv.Itoa(int(t))
}

// Message is a Raft message between two replicas. Its fields mean what those of raftpb.Message do.
type Message struct {
	Type       MessageType
	Reject     bool
	To, From   uint64
	Term       uint64
	LogTerm    uint64
	Index      uint64
	Commit     uint64
	Vote       uint64
	RejectHint uint64
	Entries    []Entry
	Snapshot   *Snapshot // of MsgSnap only
	Context    []byte
}
