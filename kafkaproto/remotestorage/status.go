package remotestorage

// The values of Broker.Ownership that clients act on. The others are foreign, missing, unreachable and needs-upgrade.
const (
	NotConfigured = "not-configured"
	Owned         = "owned"
	Confirming    = "confirming"
	Fencing       = "fencing"
)

// Broker is one broker's view of object storage.
type Broker struct {
	ID        int32  `json:"id"`
	URL       string `json:"url"`
	Ownership string `json:"ownership"`
	// LeaseMs is the time from a claim until uploads resume.
	LeaseMs int64 `json:"lease_ms"`
	// DeleteDelayMs is the least time for which the objects of deleted records stay.
	DeleteDelayMs int64 `json:"delete_delay_ms,omitempty"`
	// LastBackupMs is the time of the newest backup of the metadata, or 0.
	LastBackupMs  int64     `json:"last_backup_ms"`
	PendingPurges int       `json:"pending_purges"`
	Problems      []Problem `json:"problems,omitempty"`
	// Topics counts the partitions of each tiered topic in the cluster, and Partitions are those that the broker leads.
	Topics     map[string]int32 `json:"topics,omitempty"`
	Partitions []Partition      `json:"partitions,omitempty"`
}

// Problem needs an operator's attention.
type Problem struct {
	// Kind is remote_unusable, remote_backup_late, remote_upload_lag, remote_stopped, remote_stale or remote_bad_object.
	Kind string `json:"kind"`
	Text string `json:"text"`
	// Partitions are written as orders/3.
	Partitions []string `json:"partitions,omitempty"`
}

// Partition describes a tiered partition on its leader.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	Tier
}

// Tier says where a partition's records are.
type Tier struct {
	// State is ok, paused, retrying, stale, stopped or bad-objects, and Reason explains it.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
	// The offsets from LocalStart are on the leader's disk, and those before UploadedEnd in the store.
	LocalStart  int64 `json:"local_start_offset"`
	UploadedEnd int64 `json:"uploaded_end_offset"`
	LocalBytes  int64 `json:"local_bytes"`
	RemoteBytes int64 `json:"remote_bytes"`
	// PendingBytes are not uploaded yet, and LagMs is the age of the oldest of them.
	PendingBytes int64 `json:"pending_bytes"`
	LagMs        int64 `json:"upload_lag_ms"`
}

// Verified is the result of one request for verification.
type Verified struct {
	Objects int64       `json:"objects"`
	Bytes   int64       `json:"bytes"`
	Bad     []BadObject `json:"bad,omitempty"`
	// Next is the From of the next request, and End is the uploaded end.
	Next int64 `json:"next,omitempty"`
	End  int64 `json:"end,omitempty"`
	// Unknown are topic ids in the prefix that the cluster does not have.
	Unknown []string `json:"unknown,omitempty"`
	// LaterTerm is the key of a manifest from a later term than the leader's. Only a From of math.MaxInt64 looks for one.
	LaterTerm string `json:"later_term,omitempty"`
	// Late counts the objects of an earlier cluster that a restore has left out. Only a From of 0 or math.MaxInt64 looks for them.
	Late      int64 `json:"late,omitempty"`
	LateBytes int64 `json:"late_bytes,omitempty"`
	// Deleted are the ids of deleted topics whose objects await their purge. Only VerifyPrefix returns them, and Untiered.
	Deleted []string `json:"deleted,omitempty"`
	// Untiered are upper bounds for the partitions of topics that are no longer tiered. Their leaders know the exact numbers.
	Untiered []LateObjects `json:"untiered,omitempty"`
	// Topic is the name that a backup gives the id of PlanPruneTopic, if one is found.
	Topic string `json:"topic,omitempty"`
}

// LateObjects counts the objects that a restore has left out of a partition.
type LateObjects struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Objects   int64  `json:"objects"`
	Bytes     int64  `json:"bytes"`
}

// BadObject is missing or corrupt. It held the offsets from Base to before Next.
type BadObject struct {
	Key    string `json:"key"`
	Base   int64  `json:"base_offset"`
	Next   int64  `json:"next_offset"`
	Reason string `json:"reason"`
}
