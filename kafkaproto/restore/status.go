package restore

// Stage is the progress of a restore.
type Stage string

// The stages, in order. A plan has no stage.
const (
	Fencing Stage = "fencing" // the prefix is claimed, and the old cluster's lease is running out
	Loading Stage = "loading" // the metadata is written
	Seeding Stage = "seeding" // the replicas and the positions of groups are written
	Done    Stage = "done"
)

// Status describes a restore. The metadata log stores it, so its fields are a format.
type Status struct {
	Stage Stage `json:"stage,omitempty"`
	// Backup holds the metadata, and Positions the positions of the groups.
	Backup    Backup `json:"backup"`
	Positions Backup `json:"positions"`
	// Cluster is the id of the cluster that wrote the backup.
	Cluster string `json:"cluster_id"`
	Counts  Counts `json:"counts"`
	// Lost lists what the restore cannot bring back, and Changed what it brings back differently.
	Lost    []string `json:"not_restored,omitempty"`
	Changed []string `json:"changed,omitempty"`
	// Progress describes the current step.
	Progress string `json:"progress,omitempty"`
	// Problem is the reason why the step last failed. It is retried, but if Blocked is true an operator must act.
	Problem string `json:"problem,omitempty"`
	Blocked bool   `json:"blocked,omitempty"`
}

// Backup identifies a backup in the bucket.
type Backup struct {
	Sequence int64 `json:"sequence"`
	TimeMs   int64 `json:"time_ms"`
}

// Counts are the amounts that a restore brings back.
type Counts struct {
	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	Views      int `json:"views"`
	Groups     int `json:"groups"`
	Users      int `json:"users"`
	ACLs       int `json:"acls"`
	Quotas     int `json:"quotas"`
	Schemas    int `json:"schemas"`
	// DownloadBytes is the size of the compacted topics, which each of their replicas downloads.
	DownloadBytes int64 `json:"download_bytes"`
}

// Partition is the range of offsets that a partition starts with.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
	// UploadedMs is the time of the last upload, or 0 if there was none.
	UploadedMs int64 `json:"uploaded_ms"`
}
