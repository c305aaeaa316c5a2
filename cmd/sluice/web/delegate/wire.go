package delegate

import (
	"errors"
	"net/netip"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// maxRequestBytes bounds a forwarded request before compression.
const maxRequestBytes = 16 << 20

var (
	errTooLarge  = kafkaproto.Faultf(kerr.MessageTooLarge, "the request is too large to forward to another broker; use a Kafka client")
	errMalformed = errors.New("malformed forwarded request")
)

// encodeRequest returns the body of Method, in Kafka's primitive types:
//
//	groups     only if the caller has any, from feature level 7: an empty COMPACT_STRING, where older brokers
//	           reject the request, and a JSON array as COMPACT_BYTES
//	principal  COMPACT_STRING
//	address    COMPACT_BYTES, 0, 4 or 16 of them
//	expires    INT64, Unix milliseconds; 0 means never
//	request    the rest: an S2 block with the Kafka request header and body
//
// Compression lets a request that names tens of thousands of topics fit into a peer message.
func encodeRequest(caller Caller, request []byte) []byte {
	var expires int64
	if !caller.Expires.IsZero() {
		expires = caller.Expires.UnixMilli()
	}
	var body []byte
	if groups := caller.Principal.Groups(); !groups.IsZero() {
		names, _ := groups.MarshalJSON() // Encoding strings cannot fail.
		body = kbin.AppendCompactBytes(kbin.AppendCompactBytes(nil, nil), names)
	}
	body = kbin.AppendCompactBytes(body, []byte(caller.Principal.String()))
	body = kbin.AppendCompactBytes(body, caller.Addr.AsSlice())
	return append(kbin.AppendInt64(body, expires), s2.Encode(nil, request)...)
}

func decodeRequest(body []byte) (caller Caller, request []byte, err error) {
	r := kbin.Reader{Src: body}
	name, groups := r.CompactString(), acl.Groups{}
	if name == "" {
		if groups.UnmarshalJSON(r.CompactBytes()) != nil {
			return Caller{}, nil, errMalformed
		}
		name = r.CompactString()
	}
	caller.Principal = acl.NewPrincipal(name).WithGroups(groups)
	address := r.CompactBytes()
	caller.Addr, _ = netip.AddrFromSlice(address)
	if expires := r.Int64(); expires != 0 {
		caller.Expires = time.UnixMilli(expires)
	}
	size, err := s2.DecodedLen(r.Src)
	if err != nil || !r.Ok() || size > maxRequestBytes || caller.Principal.IsZero() || caller.Addr.BitLen() != 8*len(address) {
		return Caller{}, nil, errMalformed
	}
	request, err = s2.Decode(nil, r.Src)
	return caller, request, err
}
