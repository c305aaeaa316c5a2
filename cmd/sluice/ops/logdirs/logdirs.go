package logdirs

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Dir is a log directory of a broker.
type Dir struct {
	Broker     int32     `json:"broker"`
	Path       string    `json:"path"`
	SizeBytes  int64     `json:"size_bytes"`  // of the listed replicas
	TotalBytes int64     `json:"total_bytes"` // of the file system; -1 if unknown
	FreeBytes  int64     `json:"free_bytes"`
	Replicas   []Replica `json:"replicas"`
	Error      string    `json:"error,omitempty"` // why the directory could not be described

	WAL *calls.WALDir `json:"wal,omitempty"` // set by AddWAL
}

// Replica is the size of a partition in one directory.
type Replica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	SizeBytes int64  `json:"size_bytes"`
}

// List returns the directories of the active brokers with the replicas of the named topics, or of all topics. With an
// error it returns the directories that could be described.
func List(ctx context.Context, c *ops.Client, topics ...string) ([]Dir, error) {
	var selected kadm.TopicsSet
	if len(topics) > 0 {
		details, err := c.Topics(ctx, topics...)
		if err != nil {
			return nil, err
		}
		for _, t := range details {
			selected.Add(t.Topic, t.Partitions.Numbers()...)
		}
	}
	all := kadm.DescribedAllLogDirs{}
	err := c.Do(ctx, func(c *ops.Client) error {
		// DescribeAllLogDirs would also wait for the brokers that hold a selected replica and are down.
		brokers, err := c.Brokers(ctx)
		found, failures := make([]kadm.DescribedLogDirs, len(brokers)), make([]error, len(brokers))
		var requests sync.WaitGroup // A broker that hangs must not take the time of the others.
		for i, b := range brokers {
			if found[i] = all[b.NodeID]; found[i] == nil {
				requests.Go(func() { found[i], failures[i] = c.Admin.DescribeBrokerLogDirs(ctx, b.NodeID, selected) })
			}
		}
		requests.Wait()
		for i, b := range brokers {
			if err = cmp.Or(err, failures[i]); failures[i] == nil {
				all[b.NodeID] = found[i]
			}
		}
		return ops.Explain("describe log directories", err, ops.Missing(err, "Describe", "cluster"))
	})
	dirs := []Dir{}
	for _, d := range all.Sorted() {
		dir := Dir{Broker: d.Broker, Path: d.Dir, SizeBytes: d.Size(), TotalBytes: d.TotalBytes, FreeBytes: d.UsableBytes, Replicas: []Replica{}}
		if d.Err != nil {
			dir.Error = d.Err.Error()
			err = cmp.Or(err, ops.Explain(fmt.Sprintf("%s on broker %d", d.Dir, d.Broker), d.Err, ""))
		}
		for _, p := range d.Topics.Sorted() {
			dir.Replicas = append(dir.Replicas, Replica{p.Topic, p.Partition, p.Size})
		}
		dirs = append(dirs, dir)
	}
	return dirs, err
}

// Sizes returns the size of the largest replica of each partition. It omits the sizes that the client may not read or
// that do not arrive promptly.
func Sizes(ctx context.Context, c *ops.Client, topics ...string) map[ops.Partition]int64 {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	dirs, _ := List(ctx, c, topics...)
	sizes := make(map[ops.Partition]int64)
	for _, d := range dirs {
		for _, r := range d.Replicas {
			p := ops.Partition{Topic: r.Topic, Number: r.Partition}
			sizes[p] = max(sizes[p], r.SizeBytes)
		}
	}
	return sizes
}
