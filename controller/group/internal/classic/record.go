package classic

import "github.com/sluicelog/sluice/controller/group/internal/wire"

// The record of a classic group, in Kafka's format. Key and value begin with their version as int16.
//
//	group key    2: group string
//	      value  3: protocol type string, generation int32, protocol string?, leader string?,
//	                state since int64, members [ id string, instance id string?, client id string,
//	                client host string, rebalance timeout int32, session timeout int32,
//	                subscription bytes, assignment bytes ]
//	             0: without "state since", instance id and rebalance timeout; 1: with rebalance
//	             timeout; 2: with "state since"; 4: as 3, flexible
const groupValueVersion = 3

// GroupValue is what is kept of a group's generation.
type GroupValue struct {
	ProtocolType string
	Generation   int32
	Protocol     string // "" for null
	Leader       string // "" for null
	Since        int64  // milliseconds since 1970; -1 when not known
	Members      []MemberValue
}

// MemberValue is one member in a GroupValue.
type MemberValue struct {
	ID, Instance     string // Instance "" for null
	ClientID, Host   string
	RebalanceTimeout int32 // milliseconds
	SessionTimeout   int32 // milliseconds
	Subscription     []byte
	Assignment       []byte
}

// AppendValue encodes a group.
func AppendValue(b []byte, v *GroupValue) []byte {
	w := wire.Writer{B: b}
	w.Int16(groupValueVersion)
	w.String(v.ProtocolType)
	w.Int32(v.Generation)
	w.OptionalString(v.Protocol)
	w.OptionalString(v.Leader)
	w.Int64(v.Since)
	w.Int32(int32(len(v.Members)))
	for i := range v.Members {
		m := &v.Members[i]
		w.String(m.ID)
		w.OptionalString(m.Instance)
		w.String(m.ClientID)
		w.String(m.Host)
		w.Int32(m.RebalanceTimeout)
		w.Int32(m.SessionTimeout)
		w.Bytes(m.Subscription)
		w.Bytes(m.Assignment)
	}
	return w.B
}

// Size is about the encoded size of the value, in bytes.
func (v *GroupValue) Size() int {
	n := 64 + len(v.ProtocolType) + len(v.Protocol) + len(v.Leader)
	for i := range v.Members {
		m := &v.Members[i]
		n += 32 + len(m.ID) + len(m.Instance) + len(m.ClientID) + len(m.Host) +
			len(m.Subscription) + len(m.Assignment)
	}
	return n
}

// minMember is the least size of a member in a group value, in bytes: four lengths of strings, the
// session timeout and two lengths of bytes, all of them one byte in a flexible version.
const minMember = 1 + 1 + 1 + 4 + 1 + 1

// DecodeValue decodes a group of any version that Kafka writes.
func DecodeValue(b []byte) (*GroupValue, error) {
	r := wire.NewReader(b)
	version := r.Int16()
	if r.Err() == nil && (version < 0 || version > 4) {
		return nil, wire.UnknownVersionError{What: "group value", Version: version}
	}
	r.Flexible = version >= 4
	v := &GroupValue{ProtocolType: r.String(), Generation: r.Int32(), Since: -1}
	v.Protocol, _ = r.NullableString()
	v.Leader, _ = r.NullableString()
	if version >= 2 {
		v.Since = r.Int64()
	}
	if n := r.Array(minMember); n > 0 {
		v.Members = make([]MemberValue, 0, min(n, 1024))
		for ; n > 0 && r.Err() == nil; n-- {
			v.Members = append(v.Members, readMember(r, version))
		}
	}
	r.Tags(nil)
	return v, r.End("group value")
}

func readMember(r *wire.Reader, version int16) MemberValue {
	var m MemberValue
	m.ID = r.String()
	if version >= 3 {
		m.Instance, _ = r.NullableString()
	}
	m.ClientID = r.String()
	m.Host = r.String()
	m.RebalanceTimeout = -1
	if version >= 1 {
		m.RebalanceTimeout = r.Int32()
	}
	m.SessionTimeout = r.Int32()
	if m.RebalanceTimeout == -1 {
		m.RebalanceTimeout = m.SessionTimeout
	}
	m.Subscription = r.Bytes()
	m.Assignment = r.Bytes()
	r.Tags(nil)
	return m
}
