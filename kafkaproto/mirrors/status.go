package mirrors

// State is the state of a mirror.
type State string

// The states of a mirror. Its topics are read-only in all but Promoted.
const (
	Active    State = "active"
	Paused    State = "paused"
	Promoting State = "promoting" // a forced promotion is ending the open transactions
	Promoted  State = "promoted"
)

// PartitionState is the state of one mirrored partition.
type PartitionState string

// The states of a partition.
const (
	Starting PartitionState = "starting" // there is no leader, or it has not compared its log with the source yet
	Copying  PartitionState = "copying"
	Idle     PartitionState = "paused"
	Retrying PartitionState = "retrying" // the source is unreachable, or a write failed
	Stopped  PartitionState = "stopped"  // an operator must act; Partition.Reason has the cause
)

// Status describes a mirror. It never contains credentials.
type Status struct {
	Name     string   `json:"name"`
	State    State    `json:"state"`
	From     []string `json:"from"`
	Pattern  string   `json:"topics"`
	Throttle int64    `json:"throttle"`
	ACLs     bool     `json:"acls"`
	NoGroups bool     `json:"no_groups"`
	Owner    string   `json:"owner"`

	PartitionCount int `json:"partition_count"`
	// NotCopying counts the partitions in any state but Copying.
	NotCopying int `json:"not_copying"`
	// Lag is the sum over all partitions, or -1 if that of any partition is unknown.
	Lag int64 `json:"lag"`

	Partitions []Partition `json:"partitions,omitempty"`
	Notes      []Note      `json:"notes,omitempty"`
	// Gaps is everything that stands between the mirror and a complete promotion. It includes the blocking notes.
	Gaps []Gap `json:"gaps,omitempty"`
	// Repeats names the groups that receive records again after a promotion.
	Repeats []Note `json:"repeats,omitempty"`
	// Planned has, after Preview, the topics that the mirror would create, with their numbers of partitions.
	Planned map[string]int `json:"planned,omitempty"`
}

// Partition is the progress of one partition. An unknown number is -1.
type Partition struct {
	Topic     string         `json:"topic"`
	Partition int32          `json:"partition"`
	Leader    int32          `json:"leader"`
	State     PartitionState `json:"state"`
	Reason    string         `json:"reason,omitempty"`
	End       int64          `json:"end_offset"`        // the local high watermark
	SourceEnd int64          `json:"source_end_offset"` // the source's high watermark at SeenMs
	Lag       int64          `json:"lag"`
	SeenMs    int64          `json:"source_seen_ms"` // milliseconds since 1970
}

// Note reports something that was not copied, or that a promotion changed.
type Note struct {
	Topic string `json:"topic,omitempty"`
	Group string `json:"group,omitempty"`
	Text  string `json:"text"`
	// Blocking is true if the cause prevents a promotion without force.
	Blocking bool `json:"blocking"`
}

// String returns the text with its subject.
func (n Note) String() string {
	text := n.Text
	if n.Topic != "" {
		text = "topic " + n.Topic + ": " + text
	}
	if n.Group != "" {
		text = "group " + n.Group + ": " + text
	}
	return text
}
