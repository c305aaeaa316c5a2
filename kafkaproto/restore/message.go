package restore

import (
	"encoding/json"
	"math"

	"github.com/sluicelog/sluice/kafkaproto/internal/envelope"
)

// Key is the API key of RestoreCluster.
const Key int16 = 15003

// Action selects what a request does.
type Action string

// The actions. Once a restore has started, the first four return its status.
const (
	// Plan reads the bucket, checks the client's permissions and changes nothing.
	Plan Action = "plan"
	// Start begins the restore, which then continues without the client.
	Start Action = "start"
	// Describe returns the status of a restore that has started.
	Describe Action = "describe"
	// Cancel undoes a restore that has not finished. The response is empty once it is gone, and otherwise has a problem.
	Cancel Action = "cancel"
	// List describes every backup in the bucket.
	List Action = "list"
	// Find returns only the Backup of a Status: the last one that was taken at or before a time.
	Find Action = "find"
)

// Request is RestoreCluster, version 0.
type Request struct {
	api
	envelope.Request[Response]
	Action Action `json:"action"`
	// Backup is the sequence number of a backup, or 0 for the newest. A number also brings back the records that were
	// deleted after that backup, as far as their objects exist.
	Backup int64 `json:"backup,omitempty"`
	// TimeMs is the subject of Find. For a topic, it selects the backup instead of a number.
	TimeMs int64 `json:"time_ms,omitempty"`
	// Exclude names the topics to leave out.
	Exclude []string `json:"exclude,omitempty"`
	// AcceptLoss lets the restore leave out records that were uploaded.
	AcceptLoss bool `json:"accept_loss,omitempty"`
	// Drill makes a Plan on a cluster that is in use describe the restore of that cluster's own backup.
	Drill bool `json:"drill,omitempty"`
	// Topic is the name of a topic in the backup, and As that of the new topic if it differs.
	Topic string `json:"topic,omitempty"`
	As    string `json:"as,omitempty"`
	// TopicID is that of an earlier Report. The request then fails unless that restore is still running or has finished.
	TopicID string `json:"topic_id,omitempty"`
	// NoPositions restores a topic without the positions of its groups.
	NoPositions bool `json:"no_positions,omitempty"`
	// Hold is NoHold in a CancelTopic with a topic. A broker of release 0.12 otherwise ends the pause if no restore is running.
	Hold int64 `json:"hold,omitempty"`
	// DryRun makes PlanTopic pause the purges only if the bucket may have deleted records of the topic.
	DryRun bool `json:"dry_run,omitempty"`
	// WithDeadLetters tells PlanTopic that the client also restores the DeadLetters of the Report.
	WithDeadLetters bool `json:"with_dead_letters,omitempty"`
}

// Response is the response to RestoreCluster, version 0.
type Response struct {
	api
	envelope.Response[Request]
	ErrorCode    int16   `json:"error_code,omitempty"`
	ErrorMessage *string `json:"error_message,omitempty"`
	Report
}

// Report is a plan or the status of a restore. Only a plan and a finished restore have partitions.
type Report struct {
	Status
	// TopicID is the id of the new topic, once its restore has started.
	TopicID    string      `json:"topic_id,omitempty"`
	Partitions []Partition `json:"partitions"`
	// Leaderless counts the partitions of a finished restore that have no leader yet.
	Leaderless int `json:"leaderless"`
	// Backups is the result of List, oldest first.
	Backups []Listed `json:"backups,omitempty"`
	// Choices are the result of a PlanTopic that names no backup, newest first. If none of them precedes a deletion of
	// the topic, or if its name is taken, the report has nothing else.
	Choices []Choice `json:"choices,omitempty"`
	// PausedUntilMs is the earliest time at which the purges resume, if the request has paused them.
	PausedUntilMs int64 `json:"paused_until_ms,omitempty"`
	// Released is true if CancelTopic has ended the pause. StillPaused is true if a concurrent request has renewed it.
	Released    bool `json:"released,omitempty"`
	StillPaused bool `json:"still_paused,omitempty"`
	// DeadLetters are the missing dead-letter topics of a plan's queues, and Groups the groups that get positions.
	DeadLetters []string `json:"dead_letter_topics,omitempty"`
	Groups      []string `json:"groups,omitempty"`
	// CreatedACLs describes the ACLs by which StartTopic has closed the new topic to those who may not read the old one.
	CreatedACLs []string `json:"created_acls,omitempty"`
}

type api struct{}

func (api) Key() int16 { return Key }

// Timeout implements kmsg.TimeoutRequest.
func (r *Request) Timeout() int32 {
	if r.Action == Describe || r.Action == DescribeTopic {
		return 0
	}
	return math.MaxInt32
}

// AppendTo implements kmsg.Request.
func (r *Request) AppendTo(b []byte) []byte { return envelope.Append(b, r) }

// ReadFrom implements kmsg.Request.
func (r *Request) ReadFrom(b []byte) error { return json.Unmarshal(b, r) }

// AppendTo implements kmsg.Response.
func (r *Response) AppendTo(b []byte) []byte { return envelope.Append(b, r) }

// ReadFrom implements kmsg.Response.
func (r *Response) ReadFrom(b []byte) error { return json.Unmarshal(b, r) }
