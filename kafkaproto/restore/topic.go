package restore

// The actions for one topic of a running cluster. They need feature level 12, and an older broker rejects them.
// PlanTopic, StartTopic and HoldTopic pause the purges of deleted records for an hour, also if they fail; see Request.DryRun.
const (
	// PlanTopic reads the bucket, checks the client's permissions and creates nothing.
	PlanTopic Action = "plan-topic"
	// StartTopic begins the restore, or returns its status if it is running. From then on its objects stay.
	StartTopic Action = "start-topic"
	// DescribeTopic returns the status of a restore that has started.
	DescribeTopic Action = "describe-topic"
	// CancelTopic undoes a restore that has not finished, and leaves the pause.
	// Without a topic it ends the pause for all topics.
	CancelTopic Action = "cancel-topic"
	// HoldTopic only pauses the purges. It reads nothing from the bucket.
	HoldTopic Action = "hold-topic"
)

// NoHold is a Request.Hold that no hold has.
const NoHold = -1

// ForTopic reports whether an action concerns one topic.
func (a Action) ForTopic() bool {
	return a == PlanTopic || a == StartTopic || a == DescribeTopic || a == CancelTopic || a == HoldTopic
}

// MaxChoicePartitions is how many partitions a Choice describes.
const MaxChoicePartitions = 16

// Choice is a backup from which a topic can be restored.
type Choice struct {
	Backup
	TopicID string `json:"topic_id"`
	// Deleted is false if the cluster still has the topic with this id.
	Deleted bool  `json:"deleted"`
	State   State `json:"state"`
	// Offsets counts the offsets that come back in all partitions, and Partitions has the ranges of the first ones.
	Offsets    int64       `json:"offsets"`
	Partitions []Partition `json:"partitions"`
}
