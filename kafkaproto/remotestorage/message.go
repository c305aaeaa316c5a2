package remotestorage

import (
	"encoding/json"

	"github.com/sluicelog/sluice/kafkaproto/internal/envelope"
)

// Key is the API key of RemoteStorage.
const Key int16 = 15004

// TimeoutMillis is how long a broker works on a request that uses the store.
const TimeoutMillis = 300_000

// Action selects what a request does.
type Action string

// The actions.
const (
	// Describe returns a Broker, without using the store.
	Describe Action = "describe"
	// Check is Describe without topics and partitions.
	Check Action = "check"
	// Verify downloads some objects of one partition, and returns Verified.
	Verify Action = "verify"
	// VerifyPrefix checks the objects that belong to no partition, and returns Verified.
	VerifyPrefix Action = "verify-prefix"
	// Claim takes the prefix over.
	Claim Action = "claim"
	// Prune deletes the late objects of one partition, and returns Verified with their number and size.
	Prune Action = "prune"
	// PruneTopic deletes some objects of a topic id that no topic has, and returns Verified with their number and size.
	// The client repeats it until that number is zero.
	PruneTopic Action = "prune-topic"
	// PlanPruneTopic fails where PruneTopic would, and otherwise returns the number and size of all those objects.
	PlanPruneTopic Action = "plan-prune-topic"
)

// Request is RemoteStorage, version 0.
type Request struct {
	api
	envelope.Request[Response]
	Action Action `json:"action"`
	// Topics limits Describe. Verify and Prune need exactly one.
	Topics    []string `json:"topics,omitempty"`
	Partition int32    `json:"partition,omitempty"`
	// From is the offset at which Verify continues.
	From int64 `json:"from,omitempty"`
	// TopicID is the subject of PruneTopic and PlanPruneTopic.
	TopicID string `json:"topic_id,omitempty"`
}

// Response is the response to RemoteStorage, version 0.
type Response struct {
	api
	envelope.Response[Request]
	ErrorCode    int16    `json:"error_code,omitempty"`
	ErrorMessage *string  `json:"error_message,omitempty"`
	Broker       Broker   `json:"broker,omitzero"`
	Verified     Verified `json:"verified,omitzero"`
}

type api struct{}

func (api) Key() int16 { return Key }

// Timeout implements kmsg.TimeoutRequest.
func (r *Request) Timeout() int32 {
	if r.Action == Describe || r.Action == Check {
		return 0
	}
	return TimeoutMillis
}

// AppendTo implements kmsg.Request.
func (r *Request) AppendTo(b []byte) []byte { return envelope.Append(b, r) }

// ReadFrom implements kmsg.Request.
func (r *Request) ReadFrom(b []byte) error { return json.Unmarshal(b, r) }

// AppendTo implements kmsg.Response.
func (r *Response) AppendTo(b []byte) []byte { return envelope.Append(b, r) }

// ReadFrom implements kmsg.Response.
func (r *Response) ReadFrom(b []byte) error { return json.Unmarshal(b, r) }
