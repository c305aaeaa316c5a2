package kerberos

import (
	"bytes"
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
)

// The tokens that establish a context (RFC 4121, section 4.1).
const (
	mechanismOID  = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	requestPrefix = mechanismOID + "\x01\x00"
	replyPrefix   = mechanismOID + "\x02\x00"

	// An authenticator's checksum field holds channel bindings, which Kafka does not use, and then flags.
	gssChecksumType  = 0x8003
	gssChecksumBytes = 24
	gssBindingBytes  = 16
	gssFlagsAt       = 20
	gssMutual        = 2
	gssIntegrity     = 32
)

func frame(prefix string, message []byte) []byte {
	return asn1tools.AddASNAppTag(append([]byte(prefix), message...), tagToken)
}

func unframe(prefix string, token []byte) ([]byte, error) {
	outer, err := decode[asn1.RawValue](token, untagged)
	message, ok := bytes.CutPrefix(outer.Bytes, []byte(prefix))
	if err != nil || !ok || outer.Class != asn1.ClassApplication || outer.Tag != tagToken {
		return nil, errors.New("the message is not a Kerberos 5 token; SPNEGO and NTLM are not supported")
	}
	return message, nil
}

// Wrap tokens (RFC 4121, section 4.2.6.2).
const (
	wrapID          = "\x05\x04"
	wrapHeaderBytes = 16
	wrapSealed      = 2
)

// sender is the lowest bit of a wrap token's flags.
type sender byte

const (
	fromClient   sender = 0
	fromAcceptor sender = 1
)

func (s sender) usage() uint32 {
	if s == fromAcceptor {
		return keyusage.GSSAPI_ACCEPTOR_SEAL
	}
	return keyusage.GSSAPI_INITIATOR_SEAL
}

// noLayer offers or chooses no security layer: a bit mask, and a buffer size of 0 (RFC 4752, section 3.3).
const noLayer = "\x01\x00\x00\x00"

var errSignature = errors.New("the GSSAPI wrap token has a wrong signature")

// wrap signs a payload without encrypting it.
func wrap(k key, from sender, sequence uint32, payload []byte) []byte {
	header := append([]byte(wrapID), byte(from), 0xff, 0, 0, 0, 0)
	header = binary.BigEndian.AppendUint64(header, uint64(sequence))

	signature := k.sign(slices.Concat(payload, header), from.usage())
	binary.BigEndian.PutUint16(header[4:], uint16(len(signature)))
	return slices.Concat(header, payload, signature)
}

// unwrap verifies a signed or sealed token. It accepts any sequence number, because the Go clients send 0.
func unwrap(k key, from sender, token []byte) ([]byte, error) {
	if len(token) <= wrapHeaderBytes || !bytes.HasPrefix(token, []byte(wrapID)) || sender(token[2]&1) != from {
		return nil, errMalformed
	}

	header := slices.Clone(token[:wrapHeaderBytes])
	body := token[wrapHeaderBytes:]
	extra := int(binary.BigEndian.Uint16(header[4:]))
	rotation := int(binary.BigEndian.Uint16(header[6:])) % len(body)
	body = slices.Concat(body[rotation:], body[:rotation])
	clear(header[6:8])

	if header[2]&wrapSealed != 0 {
		plain, _ := k.decrypt(body, from.usage())
		padded, intact := bytes.CutSuffix(plain, header)
		if !intact || extra > len(padded) {
			return nil, errSignature
		}
		return padded[:len(padded)-extra], nil
	}

	clear(header[4:6])
	payload := body[:max(len(body)-extra, 0)]
	if !hmac.Equal(body[len(payload):], k.sign(slices.Concat(payload, header), from.usage())) {
		return nil, errSignature
	}
	return payload, nil
}
