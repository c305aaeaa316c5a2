package phases

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// The tags, with what they hold.
const (
	// TagPrepare stands in an AddPartitionsToTxn of version 3 without topics, and holds nothing. The answer has it
	// with an error code, int16.
	TagPrepare uint32 = 0x51D0 + iota
	// TagByToken stands in an EndTxn, and holds nothing.
	TagByToken
	// TagState stands beside a transaction in the answer to DescribeTransactions, and holds a State.
	TagState
)

// Tag gives what a tag holds; false when it is not there.
func Tag(tags *kmsg.Tags, tag uint32) (value []byte, ok bool) {
	tags.Each(func(t uint32, b []byte) {
		if t == tag {
			value, ok = b, true
		}
	})
	return value, ok
}

// Outcome is how a transaction ended. It is known by the pair that it was written with.
type Outcome struct {
	ProducerID int64
	Epoch      int16
	Commit     bool
}

// State is what DescribeTransactions tells of two-phase commit:
//
//	prepared int64, then of each outcome: id int64, epoch int16, commit int8
type State struct {
	PreparedMs int64     // since 1970; 0: it is not prepared
	Outcomes   []Outcome // the latest last
}

const outcomeBytes = 8 + 2 + 1

// Append encodes a State.
func (s *State) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(s.PreparedMs))
	for _, o := range s.Outcomes {
		dst = binary.BigEndian.AppendUint64(dst, uint64(o.ProducerID))
		dst = binary.BigEndian.AppendUint16(dst, uint16(o.Epoch))
		dst = append(dst, bit(o.Commit))
	}
	return dst
}

// ReadState decodes a State.
func ReadState(b []byte) (*State, error) {
	if len(b) < 8 || (len(b)-8)%outcomeBytes != 0 {
		return nil, kafkaproto.Corruptf("%d bytes are not a valid two-phase transaction state", len(b))
	}
	s := &State{PreparedMs: int64(binary.BigEndian.Uint64(b))}
	for b = b[8:]; len(b) > 0; b = b[outcomeBytes:] {
		s.Outcomes = append(s.Outcomes, Outcome{
			ProducerID: int64(binary.BigEndian.Uint64(b)), Epoch: int16(binary.BigEndian.Uint16(b[8:])), Commit: b[10] != 0,
		})
	}
	return s, nil
}
