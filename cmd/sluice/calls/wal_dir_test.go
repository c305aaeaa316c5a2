package calls

import "testing"

func TestGoldenWALTag(t *testing.T) {
	checkBytes(t, WAL, WALDir{Path: "/w", SizeBytes: 1, TotalBytes: 3, FreeBytes: 2},
		`52A1:`, `52A1:{"path":"/w","size_bytes":1,"total_bytes":3,"free_bytes":2}`)
}
