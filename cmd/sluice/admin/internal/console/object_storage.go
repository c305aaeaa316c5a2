package console

import "github.com/sluicelog/sluice/cmd/sluice/internal/service/topics"

// tierBlocks returns the table of a tiered topic's partitions on the current page, or nothing.
func tierBlocks(partitions []topics.Partition) []block {
	t := newTable("Object storage", "Partition", "Uploads", "Local start", "Uploaded end", "Local", "Remote", "Pending", "Upload lag")
	tiered := false
	for _, p := range partitions {
		if r := p.Remote; r != nil {
			tiered = true
			t.add(text(digits(p.Partition)), long(r.State).noting(r.Reason), knownOffset(r.LocalStart), knownOffset(r.UploadedEnd),
				number(size(r.LocalBytes)), number(size(r.RemoteBytes)), number(size(r.PendingBytes)), number(duration(r.LagMs)))
		}
	}
	if !tiered {
		return nil
	}
	return []block{t}
}

// remoteSize returns the part of a topic's subtitle that is about object storage, or "".
func remoteSize(d *topics.Detail) string {
	var total int64
	for _, p := range d.PartitionList {
		if p.Remote == nil {
			return ""
		}
		total += p.Remote.RemoteBytes
	}
	return " · " + size(total) + " in object storage"
}
