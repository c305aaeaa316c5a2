package kerberos

import (
	"errors"
	"strconv"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The messages of RFC 4120, section 5, without the trailing fields that nothing here reads. The library's own
// declarations would let a client fill in the decrypted part of a ticket.

const protocolVersion = 5

// Application tags, which are also the message types.
const (
	untagged         = -1
	tagToken         = 0
	tagTicket        = 1
	tagAuthenticator = 2
	tagTicketBody    = 3
	tagASRequest     = 10
	tagTGSRequest    = 12
	tagAPRequest     = 14
	tagAPReply       = 15
	tagASReplyBody   = 25
	tagTGSReplyBody  = 26
	tagAPReplyBody   = 27
	tagError         = 30
)

type apRequest struct {
	Version       int                 `asn1:"explicit,tag:0"`
	Type          int                 `asn1:"explicit,tag:1"`
	Options       asn1.BitString      `asn1:"explicit,tag:2"`
	Ticket        asn1.RawValue       `asn1:"explicit,tag:3"`
	Authenticator types.EncryptedData `asn1:"explicit,tag:4"`
}

type sealedTicket struct {
	Version int                 `asn1:"explicit,tag:0"`
	Realm   string              `asn1:"generalstring,explicit,tag:1"`
	Service asn1.RawValue       `asn1:"explicit,tag:2"`
	Body    types.EncryptedData `asn1:"explicit,tag:3"`
}

type ticketBody struct {
	Flags     asn1.BitString      `asn1:"explicit,tag:0"`
	Key       types.EncryptionKey `asn1:"explicit,tag:1"`
	Realm     string              `asn1:"generalstring,explicit,tag:2"`
	Client    types.PrincipalName `asn1:"explicit,tag:3"`
	Transited transited           `asn1:"explicit,tag:4"`
	Issued    time.Time           `asn1:"generalized,explicit,tag:5"`
	Start     time.Time           `asn1:"generalized,explicit,optional,tag:6"`
	End       time.Time           `asn1:"generalized,explicit,tag:7"`

	RenewUntil    time.Time               `asn1:"generalized,explicit,optional,tag:8"`
	Addresses     types.HostAddresses     `asn1:"explicit,optional,tag:9"`
	Authorization types.AuthorizationData `asn1:"explicit,optional,tag:10"`
}

type transited struct {
	Type   int32  `asn1:"explicit,tag:0"`
	Realms []byte `asn1:"explicit,tag:1"`
}

type apReply struct {
	Version int                 `asn1:"explicit,tag:0"`
	Type    int                 `asn1:"explicit,tag:1"`
	Body    types.EncryptedData `asn1:"explicit,tag:2"`
}

type apReplyBody struct {
	Time     time.Time `asn1:"generalized,explicit,tag:0"`
	Micros   int       `asn1:"explicit,tag:1"`
	Sequence int64     `asn1:"explicit,tag:3"`
}

type kdcRequest struct {
	Version int            `asn1:"explicit,tag:1"`
	Type    int            `asn1:"explicit,tag:2"`
	Proofs  []types.PAData `asn1:"explicit,optional,tag:3"`
	Body    kdcRequestBody `asn1:"explicit,tag:4"`
}

type kdcRequestBody struct {
	Options  asn1.BitString      `asn1:"explicit,tag:0"`
	Client   types.PrincipalName `asn1:"explicit,optional,tag:1"`
	Realm    string              `asn1:"generalstring,explicit,tag:2"`
	Service  types.PrincipalName `asn1:"explicit,tag:3"`
	End      time.Time           `asn1:"generalized,explicit,tag:5"`
	Nonce    int64               `asn1:"explicit,tag:7"`
	KeyTypes []int32             `asn1:"explicit,tag:8"`
}

type kdcReply struct {
	Version int                 `asn1:"explicit,tag:0"`
	Type    int                 `asn1:"explicit,tag:1"`
	Hints   []types.PAData      `asn1:"explicit,optional,tag:2"`
	Realm   string              `asn1:"generalstring,explicit,tag:3"`
	Client  types.PrincipalName `asn1:"explicit,tag:4"`
	Ticket  asn1.RawValue       `asn1:"explicit,tag:5"`
	Body    types.EncryptedData `asn1:"explicit,tag:6"`
}

type kdcReplyBody struct {
	Key          types.EncryptionKey `asn1:"explicit,tag:0"`
	LastRequests asn1.RawValue       `asn1:"explicit,tag:1"`
	Nonce        int64               `asn1:"explicit,tag:2"`
	KeyExpiry    time.Time           `asn1:"generalized,explicit,optional,tag:3"`
	Flags        asn1.BitString      `asn1:"explicit,tag:4"`
	Issued       time.Time           `asn1:"generalized,explicit,tag:5"`
	Start        time.Time           `asn1:"generalized,explicit,optional,tag:6"`
	End          time.Time           `asn1:"generalized,explicit,tag:7"`
	RenewUntil   time.Time           `asn1:"generalized,explicit,optional,tag:8"`
	Realm        string              `asn1:"generalstring,explicit,tag:9"`
	Service      types.PrincipalName `asn1:"explicit,tag:10"`
}

type kdcError struct {
	Version      int                 `asn1:"explicit,tag:0"`
	Type         int                 `asn1:"explicit,tag:1"`
	ClientTime   time.Time           `asn1:"generalized,explicit,optional,tag:2"`
	ClientMicros int                 `asn1:"explicit,optional,tag:3"`
	Time         time.Time           `asn1:"generalized,explicit,tag:4"`
	Micros       int                 `asn1:"explicit,tag:5"`
	Code         int32               `asn1:"explicit,tag:6"`
	ClientRealm  string              `asn1:"generalstring,explicit,optional,tag:7"`
	Client       types.PrincipalName `asn1:"explicit,optional,tag:8"`
	Realm        string              `asn1:"generalstring,explicit,tag:9"`
	Service      types.PrincipalName `asn1:"explicit,tag:10"`
	Text         string              `asn1:"generalstring,explicit,optional,tag:11"`
	Data         []byte              `asn1:"explicit,optional,tag:12"`
}

var errMalformed = errors.New("malformed Kerberos message")

// contain is deferred to turn a panic into an error.
func contain(err *error) {
	if recover() != nil {
		*err = errMalformed
	}
}

func decode[T any](data []byte, tag int) (message T, err error) {
	defer contain(&err)

	params := ""
	if tag != untagged {
		params = "application,explicit,tag:" + strconv.Itoa(tag)
	}
	if _, err := asn1.UnmarshalWithParams(data, &message, params); err != nil {
		return message, errMalformed
	}
	return message, nil
}

func encode[T any](message T, tag int) []byte {
	data, err := asn1.Marshal(message)
	if err != nil {
		panic("kerberos: a message has no ASN.1 form")
	}

	if tag == untagged {
		return data
	}
	return asn1tools.AddASNAppTag(data, tag)
}
