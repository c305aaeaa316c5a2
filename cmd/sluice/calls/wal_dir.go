package calls

// WAL is the tag of DescribeLogDirs that describes sluice.wal.dir, if that is set. The directory is not among
// those of the response, because Kafka's clients would take it for a place for replicas.
const WAL Tag[Empty, WALDir] = 0x52A1

// WALDir is the directory of a separate write-ahead log.
type WALDir struct {
	Path      string `json:"path"`
	SizeBytes int64  `json:"size_bytes"`
	// TotalBytes and FreeBytes are those of its file system, or -1 if they are unknown.
	TotalBytes int64 `json:"total_bytes"`
	FreeBytes  int64 `json:"free_bytes"`
}
