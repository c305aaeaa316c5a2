package capacity

// Limit names a limit in metrics and warnings.
type Limit string

// The limits of a broker.
const (
	PartitionProducers    Limit = "partition_producers"
	Replicas              Limit = "replicas"
	StateMemory           Limit = "state_memory"
	UserProducers         Limit = "user_producers"
	UserState             Limit = "user_state"
	GroupMembers          Limit = "group_members"
	ShareSessions         Limit = "share_sessions"
	SharePartitions       Limit = "share_partitions"
	StoredSharePartitions Limit = "stored_share_partitions"
	QueueMemory           Limit = "queue_memory"
	QueueWaiting          Limit = "queue_waiting"
	Connections           Limit = "connections"
	MetadataSnapshot      Limit = "metadata_snapshot"
)

// The limits of a cluster.
const (
	ACLs              Limit = "acls"
	ScramUsers        Limit = "scram_users"
	Quotas            Limit = "quotas"
	Tokens            Limit = "tokens"
	UserTokens        Limit = "user_tokens"
	Subscriptions     Limit = "client_metrics"
	Mirrors           Limit = "mirrors"
	MirrorACLs        Limit = "mirror_acls"
	GroupSettings     Limit = "group_settings"
	UserGroupSettings Limit = "user_group_settings"
	UserTopics        Limit = "user_topics"
	Schemas           Limit = "schemas"
	UserSchemas       Limit = "user_schemas"
)

// Use is one instance of a limit, such as that of one partition or one user.
type Use struct {
	Limit Limit
	// Detail is the setting or the kind of state, if the limit has several. It names no user, topic or group.
	Detail string
	// Max is the value of Used at which rejections would begin, or 0 if there is no limit.
	Used, Max int64

	// The largest user, as far as it is known. A source may leave these empty unless the use is Near.
	User  string // a principal or an address
	Topic string // a topic (orders) or a partition (orders/3)
	Group string
	// Prefix begins more names than any other, if each user has one entry and its creator is not stored.
	Prefix string
}

// Sink takes the uses of a source. It must not block, because the source may hold a lock.
type Sink func(Use)

// Ratio returns the share of the limit that is used.
func (u Use) Ratio() float64 {
	if u.Max <= 0 {
		return 0
	}
	return float64(u.Used) / float64(u.Max)
}

// Near reports whether the use deserves a warning.
func (u Use) Near() bool { return u.Ratio() >= 0.8 }

// Tally sums amounts by name.
type Tally map[string]int64

// Largest returns the name with the largest amount, and the first in order among equals. It ignores the name "".
func (t Tally) Largest() (name string, amount int64) {
	for other, n := range t {
		larger := n > amount || (n == amount && other < name)
		if larger && other != "" {
			name = other
			amount = n
		}
	}
	return name, amount
}
