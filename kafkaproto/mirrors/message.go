package mirrors

import (
	"encoding/json"
	"errors"

	"github.com/sluicelog/sluice/kafkaproto/internal/envelope"
)

// Key is the API key of Mirrors.
const Key int16 = 15001

// TimeoutMillis is how long a broker works on one request.
const TimeoutMillis = 60_000

// Action selects what a request does.
type Action string

// The actions. Describe needs Describe permission on the cluster, and the others need Alter.
const (
	Describe Action = "describe"
	Create   Action = "create"
	Alter    Action = "alter"
	Pause    Action = "pause"
	Resume   Action = "resume"
	Promote  Action = "promote"
	Delete   Action = "delete"
	// Check runs the checks of Promote and returns the status. It promotes nothing. With Force, the status has the notes
	// that a forced promotion would have now.
	Check Action = "check"
	// Preview connects to the source like Create and returns the status that the new mirror would have. It creates nothing.
	Preview Action = "preview"
)

// Request is Mirrors, version 0.
type Request struct {
	api
	envelope.Request[Response]
	Action Action `json:"action"`
	// Name may be empty for Describe, which then returns every mirror without its partitions.
	Name string `json:"name,omitempty"`

	// These are for Create, Preview and Alter. Alter keeps the settings that are nil.
	Source   *Source `json:"source,omitempty"`
	Topics   *string `json:"topics,omitempty"`   // a regular expression that matches whole names
	Throttle *int64  `json:"throttle,omitempty"` // bytes per second for each broker; 0 is unlimited
	ACLs     *bool   `json:"acls,omitempty"`
	Groups   *bool   `json:"groups,omitempty"` // false copies neither positions nor settings of groups

	// These are for Promote and Check. Commit and Abort name open transactions by transactional id or producer id.
	Force  bool     `json:"force,omitempty"`
	Commit []string `json:"commit,omitempty"`
	Abort  []string `json:"abort,omitempty"`

	// Accept names the gaps that Promote or Check waives. For Resume it takes "tombstones:TOPIC".
	Accept []string `json:"accept,omitempty"`
}

// Source describes how to connect to a source cluster. It holds values, never paths.
type Source struct {
	Brokers []string `json:"brokers"`
	TLS     *TLS     `json:"tls,omitempty"`
	SASL    *SASL    `json:"sasl,omitempty"`
}

// TLS holds PEM text. Without CA, brokers trust their system's CAs.
type TLS struct {
	CA           string `json:"ca,omitempty"`
	Chain        string `json:"chain,omitempty"`
	Key          string `json:"key,omitempty"`
	SkipHostname bool   `json:"skip_hostname,omitempty"`
}

// SASL is a login. For OAUTHBEARER, User and Password are the client id and secret for TokenURL.
type SASL struct {
	Mechanism       string `json:"mechanism"`
	User            string `json:"user"`
	Password        string `json:"password"`
	DelegationToken bool   `json:"delegation_token,omitempty"`
	TokenURL        string `json:"token_url,omitempty"`
	Scope           string `json:"scope,omitempty"`
}

// Response is the response to Mirrors, version 0.
type Response struct {
	api
	envelope.Response[Request]
	ErrorCode    int16   `json:"error_code,omitempty"`
	ErrorMessage *string `json:"error_message,omitempty"`
	// Mirrors has the affected mirrors. If Promote returns one that is still Active, the mirror is catching up and the
	// client repeats the request. A Promote or Check that fails because of gaps returns the mirror too.
	Mirrors []Status `json:"mirrors,omitempty"`
}

type api struct{}

func (api) Key() int16 { return Key }

// Timeout implements kmsg.TimeoutRequest.
func (*Request) Timeout() int32 { return TimeoutMillis }

// AppendTo implements kmsg.Request.
func (r *Request) AppendTo(b []byte) []byte { return envelope.Append(b, r) }

// ReadFrom implements kmsg.Request. Its error does not quote the request, which may hold credentials.
func (r *Request) ReadFrom(b []byte) error {
	if json.Unmarshal(b, r) != nil {
		return errors.New("the body is not the JSON of a Mirrors request")
	}
	return nil
}

// AppendTo implements kmsg.Response.
func (r *Response) AppendTo(b []byte) []byte { return envelope.Append(b, r) }

// ReadFrom implements kmsg.Response.
func (r *Response) ReadFrom(b []byte) error { return json.Unmarshal(b, r) }
