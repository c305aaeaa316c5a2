package transport

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
)

// bundleHeader precedes each message of a bundle:
//
//	| body length u32 | payload length u32 | the body of kindRaft | payload |
const bundleHeader = 4 + 4

// Joiner is a Payload that can be extended by the batches that follow it.
type Joiner interface {
	Payload
	// Join reports whether it has appended next, which is then neither loaded nor dropped.
	Join(next Payload) bool
}

// Bundle collects appends for one peer, for a link other than a connection. It has no checksum of its own. The zero
// value is empty.
type Bundle struct {
	messages []Message
	newest   map[kafkaproto.PartitionID]int // each group's last message
	size     int64
}

// Add takes an append, whose payload must hold no memory until it is loaded. Consecutive appends of a group become one
// message, which the follower writes and acknowledges once.
func (b *Bundle) Add(m Message) {
	if b.newest == nil {
		b.newest = make(map[kafkaproto.PartitionID]int)
	}

	for _, piece := range Split(m, pieceSize) {
		if i, ok := b.newest[m.Group]; ok && join(&b.messages[i], &piece) {
			b.size += bundledSize(&piece) - bundleHeader - raftFixed
			continue
		}
		piece.Raft.Entries = slices.Clip(piece.Raft.Entries) // A later join must not write into Raft's memory.
		b.newest[m.Group] = len(b.messages)
		b.messages = append(b.messages, piece)
		b.size += bundledSize(&piece)
	}
}

// joinedEntries bounds the entries of a joined message. Those with a batch have about 40 bytes, so it stays far below maxRaft.
const joinedEntries = 1024

func join(m, next *Message) bool {
	a, b := &m.Raft, &next.Raft
	payload, joins := m.Payload.(Joiner)
	follows := a.To == b.To && a.Term == b.Term && a.Index+uint64(len(a.Entries)) == b.Index && len(b.Context) == 0
	if !joins || !follows || next.Payload == nil {
		return false
	}

	small := payload.Size()+next.Payload.Size() <= pieceSize && len(a.Entries)+len(b.Entries) <= joinedEntries
	if !small || !payload.Join(next.Payload) {
		return false
	}
	a.Entries = append(a.Entries, b.Entries...)
	a.Commit = b.Commit
	return true
}

func bundledSize(m *Message) int64 {
	size := int64(bundleHeader + raftSize(&m.Raft))
	if m.Payload != nil {
		size += m.Payload.Size()
	}
	return size
}

// Size returns the most bytes that Append adds.
func (b *Bundle) Size() int64 { return b.size }

// Groups returns the groups that have a message, in the order of their last ones.
func (b *Bundle) Groups() []kafkaproto.PartitionID {
	groups := make([]kafkaproto.PartitionID, 0, len(b.newest))
	for i := range b.messages {
		if group := b.messages[i].Group; b.newest[group] == i {
			groups = append(groups, group)
		}
	}
	return groups
}

// Append encodes the messages with their payloads. It leaves out those that cannot be loaded, as after a truncation,
// and returns their groups.
func (b *Bundle) Append(dst []byte) (_ []byte, dropped []kafkaproto.PartitionID) {
	for i := range b.messages {
		longer, err := appendBundled(dst, &b.messages[i])
		if err != nil {
			dropped = append(dropped, b.messages[i].Group)
			continue
		}
		dst = longer
	}
	return dst, dropped
}

func appendBundled(dst []byte, m *Message) ([]byte, error) {
	var parts [][]byte
	var size int64
	if m.Payload != nil {
		loaded, release, err := m.Payload.Load()
		if err != nil {
			return nil, err
		}
		defer release()
		parts, size = loaded, m.Payload.Size()
	}

	dst = binary.BigEndian.AppendUint32(dst, uint32(raftSize(&m.Raft)))
	dst = binary.BigEndian.AppendUint32(dst, uint32(size))
	dst, err := appendRaft(dst, m.Group, &m.Raft)
	if err != nil {
		return nil, err
	}

	start := len(dst)
	for _, part := range parts {
		dst = append(dst, part...)
	}
	if loaded := int64(len(dst) - start); loaded != size {
		return nil, fmt.Errorf("a payload of %d bytes gave %d", size, loaded)
	}
	return dst, nil
}

// ParseBundle decodes what Bundle.Append wrote. The payloads alias data. Unless it fails, it calls released once, when
// each message has been released.
func ParseBundle(data []byte, released func()) ([]Message, error) {
	var messages []Message
	for c := (cursor{b: data}); len(c.b) > 0; {
		bodySize, payloadSize := c.u32(), c.u32()
		body, payload := c.take(int(bodySize)), c.take(int(payloadSize))
		if c.short {
			return nil, kafkaproto.Corruptf("message %d of a bundle of %d bytes is truncated", len(messages), len(data))
		}

		var m Message
		if err := parseRaft(body, &m); err != nil {
			return nil, err
		}
		if m.Raft.Type != raftdata.MsgApp || len(m.Raft.Entries) == 0 {
			return nil, kafkaproto.Corruptf("a bundle holds a raft message %v with %d entries", m.Raft.Type, len(m.Raft.Entries))
		}
		if len(payload) > 0 {
			m.Payload = Bytes(payload)
		}
		messages = append(messages, m)
	}

	var users atomic.Int64
	users.Store(int64(len(messages)) + 1)
	release := func() {
		if users.Add(-1) == 0 {
			released()
		}
	}
	for i := range messages {
		messages[i].lease = (&slab{class: -1, ended: release}).lease()
	}
	release()
	return messages, nil
}
