package phases

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// InitVersion is the version of InitProducerId that KIP-939 brings.
const InitVersion = 6

// lastKnown is the last version that the message library knows.
const lastKnown = 5

// InitProducerIDRequest is an InitProducerId of version 6:
//
//	transactional_id timeout_ms producer_id producer_epoch    as in version 5
//	enable_2pc bool, keep_prepared_txn bool, tags
type InitProducerIDRequest struct {
	Known kmsg.InitProducerIDRequest // the fields of version 5
	// Enable2PC asks for transactions that no timeout ends.
	Enable2PC bool
	// KeepPreparedTxn leaves an open transaction to the asker, instead of aborting it.
	KeepPreparedTxn bool

	version int16
}

// NewInitProducerIDRequest makes a request for a producer that has no pair yet.
func NewInitProducerIDRequest() *InitProducerIDRequest {
	return &InitProducerIDRequest{Known: kmsg.NewInitProducerIDRequest(), version: InitVersion}
}

// Key implements kmsg.Request, as do the methods below.
func (*InitProducerIDRequest) Key() int16 { return int16(kmsg.InitProducerID) }

// MaxVersion is InitVersion.
func (*InitProducerIDRequest) MaxVersion() int16 { return InitVersion }

// SetVersion sets the version to encode and decode; only InitVersion makes sense.
func (r *InitProducerIDRequest) SetVersion(v int16) { r.version = v }

// GetVersion gives it.
func (r *InitProducerIDRequest) GetVersion() int16 { return r.version }

// IsFlexible is true: there are tags.
func (*InitProducerIDRequest) IsFlexible() bool { return true }

// ResponseKind makes the empty answer.
func (r *InitProducerIDRequest) ResponseKind() kmsg.Response {
	resp := NewInitProducerIDResponse()
	resp.version = r.version
	return resp
}

// AppendTo encodes the request. Like kmsg, it returns nil if the transactional id is too long.
func (r *InitProducerIDRequest) AppendTo(dst []byte) []byte {
	known := r.Known
	known.Version, known.UnknownTags = lastKnown, kmsg.Tags{}
	if dst = known.AppendTo(dst); dst == nil {
		return nil
	}
	dst[len(dst)-1] = bit(r.Enable2PC) // in place of the empty tags
	return append(dst, bit(r.KeepPreparedTxn), 0)
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

var errCut = errors.New("InitProducerId 6 is truncated")

// ReadFrom decodes a request. Tags are stepped over.
func (r *InitProducerIDRequest) ReadFrom(src []byte) error {
	size, n := binary.Uvarint(src) // of the transactional id, plus one; 0: null
	if n <= 0 || size > math.MaxInt16+1 {
		return errCut
	}
	end := n + int(max(size, 1)) - 1 + 4 + 8 + 2
	if len(src) < end+3 {
		return errCut
	}
	r.Known.Version = lastKnown
	if err := r.Known.ReadFrom(append(src[:end:end], 0)); err != nil {
		return err
	}
	r.Enable2PC, r.KeepPreparedTxn = src[end] != 0, src[end+1] != 0
	return skipTags(src[end+2:])
}

// skipTags checks a section of tags, which has to be all that is left.
func skipTags(b []byte) error {
	left, n := binary.Uvarint(b)
	if n <= 0 || left > uint64(len(b)) {
		return errCut
	}
	for b = b[n:]; left > 0; left-- {
		if _, n = binary.Uvarint(b); n <= 0 {
			return errCut
		}
		b = b[n:]
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return errCut
		}
		b = b[n+int(size):]
	}
	if len(b) > 0 {
		return errors.New("InitProducerId 6 has trailing bytes")
	}
	return nil
}

// InitProducerIDResponse is the answer of version 6:
//
//	throttle_ms error_code producer_id producer_epoch               as in version 5
//	ongoing_txn_producer_id int64, ongoing_txn_producer_epoch int16, tags
type InitProducerIDResponse struct {
	Known kmsg.InitProducerIDResponse // the fields of version 5
	// OngoingTxnProducerID and OngoingTxnProducerEpoch are the pair that the transaction was written with which
	// is left to the asker; -1: none is open.
	OngoingTxnProducerID    int64
	OngoingTxnProducerEpoch int16

	version int16
}

// NewInitProducerIDResponse makes an answer that tells of no transaction.
func NewInitProducerIDResponse() *InitProducerIDResponse {
	return &InitProducerIDResponse{
		Known:                kmsg.NewInitProducerIDResponse(),
		OngoingTxnProducerID: -1, OngoingTxnProducerEpoch: -1, version: InitVersion,
	}
}

// Key implements kmsg.Response, as do the methods below.
func (*InitProducerIDResponse) Key() int16 { return int16(kmsg.InitProducerID) }

// MaxVersion is InitVersion.
func (*InitProducerIDResponse) MaxVersion() int16 { return InitVersion }

// SetVersion sets the version; only InitVersion makes sense.
func (r *InitProducerIDResponse) SetVersion(v int16) { r.version = v }

// GetVersion gives it.
func (r *InitProducerIDResponse) GetVersion() int16 { return r.version }

// IsFlexible is true: there are tags.
func (*InitProducerIDResponse) IsFlexible() bool { return true }

// RequestKind makes the empty request.
func (r *InitProducerIDResponse) RequestKind() kmsg.Request { return NewInitProducerIDRequest() }

// Throttle implements kmsg.ThrottleResponse.
func (r *InitProducerIDResponse) Throttle() (int32, bool) { return r.Known.ThrottleMillis, true }

// AppendTo encodes the answer.
func (r *InitProducerIDResponse) AppendTo(dst []byte) []byte {
	known := r.Known
	known.Version, known.UnknownTags = lastKnown, kmsg.Tags{}
	dst = known.AppendTo(dst)
	dst = binary.BigEndian.AppendUint64(dst[:len(dst)-1], uint64(r.OngoingTxnProducerID))
	dst = binary.BigEndian.AppendUint16(dst, uint16(r.OngoingTxnProducerEpoch))
	return append(dst, 0)
}

// ReadFrom decodes an answer. Tags are stepped over.
func (r *InitProducerIDResponse) ReadFrom(src []byte) error {
	const end = 4 + 2 + 8 + 2
	if len(src) < end+11 {
		return errCut
	}
	r.Known.Version = lastKnown
	if err := r.Known.ReadFrom(append(src[:end:end], 0)); err != nil {
		return err
	}
	r.OngoingTxnProducerID = int64(binary.BigEndian.Uint64(src[end:]))
	r.OngoingTxnProducerEpoch = int16(binary.BigEndian.Uint16(src[end+8:]))
	return skipTags(src[end+10:])
}
