package api

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/volumes"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/kafkaproto"
)

// describeLogDirs answers key 35, versions 0 to 5: the data directory of this broker and the sizes of
// its replicas. Clients ask each broker and put the answers together (row 71). What is asked for and is
// not here is left out.
//
// v3 brings an error for the whole, v4 the size of the file system, v5 whether the directory takes new
// replicas. ACL: Describe Cluster.
func (b *Broker) describeLogDirs(r *Request) {
	req := r.Body.(*kmsg.DescribeLogDirsRequest)
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	disk, err := b.Engine.Disk()
	dir.Dir, dir.ErrorCode = disk.Dir, kafkaproto.Code(err)
	if err == nil {
		dir.TotalBytes, dir.UsableBytes = disk.Total, disk.Free
	}
	dir.IsCordoned = b.cordoned()
	topics := b.Topics()
	asked := make(map[string][]int32, len(req.Topics))
	for _, t := range req.Topics {
		if topics[t.Topic] != nil {
			asked[t.Topic] = append(asked[t.Topic], t.Partitions...)
		}
	}
	if req.Topics == nil {
		for name, t := range topics {
			asked[name] = numbers(len(t.Partitions))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		rt := kmsg.NewDescribeLogDirsResponseDirTopic()
		rt.Topic = name
		t := topics[name]
		slices.Sort(asked[name])
		for _, n := range slices.Compact(asked[name]) {
			if t.isHere(n) {
				rp := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
				// A snapshot replaces the log when it is complete. Until then it shows the progress of a reassignment.
				rp.Partition, rp.Size = n, max(t.Partitions[n].Size(), t.Partitions[n].Log().StagedSize())
				rp.OffsetLag = int64(max(t.Partitions[n].HighWatermark()-t.Partitions[n].LogEnd(), 0))
				rt.Partitions = append(rt.Partitions, rp)
			}
		}
		if len(rt.Partitions) > 0 {
			dir.Topics = append(dir.Topics, rt)
		}
	}
	resp.Dirs = append(resp.Dirs, dir)
	if wal := host.Find[*volumes.Monitor](b.Features).WAL(); wal != nil && calls.WAL.Has(&req.UnknownTags) {
		calls.WAL.Put(&resp.UnknownTags, *wal)
	}
	r.Respond(resp)
}

// numbers are those of n partitions.
func numbers(n int) []int32 {
	all := make([]int32, n)
	for i := range all {
		all[i] = int32(i)
	}
	return all
}
