package prefixes

import (
	"github.com/sluicelog/sluice/controller/limit"
)

// Query asks for the limits as they would be after some changes. The zero value asks for them as they are.
type Query struct {
	// Limits replace those of their prefixes. They need AlterConfigs on the cluster.
	Limits map[string]map[string]string `json:"limits,omitempty"`
	// Planned are the changes of topics that follow.
	Planned []limit.Planned `json:"planned,omitempty"`
	// Traffic asks for the rates.
	Traffic bool `json:"traffic,omitempty"`
}

// Report has only the prefixes and topics that the client may describe.
type Report struct {
	Limits   []Use          `json:"limits,omitempty"`
	Breaches []limit.Breach `json:"breaches,omitempty"`
	// Rejected has the reason for each planned topic that a limit rejects.
	Rejected map[string]string `json:"rejected,omitempty"`
	// Error says why the query's limits were not tried. The other fields are then empty.
	Error string `json:"error,omitempty"`
}

// Use is a limit, and what its topics use.
type Use struct {
	Prefix     string            `json:"prefix"`
	Values     map[string]string `json:"limits"`
	Topics     int               `json:"topics"`
	Partitions int               `json:"partitions"`
	// BytesIn and BytesOut are per second, over the last minute. They are null without a sample from every broker.
	BytesIn  *int64 `json:"bytes_in_per_second"`
	BytesOut *int64 `json:"bytes_out_per_second"`
}

// Stored is the bytes of a prefix's topics: of all replicas on disks, and of one copy in object storage.
type Stored struct {
	Disk   int64 `json:"disk_bytes"`
	Bucket int64 `json:"bucket_bytes"`
}
