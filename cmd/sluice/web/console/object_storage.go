package console

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

func objectStorage(r *request) (*page, error) {
	p := &page{Title: "Object storage", Live: true}
	s, err := objects.Status(r.ctx, r.client)
	if ops.KindOf(err) == ops.NotFound {
		return p.add(empty{"No object storage", "Set " + config.RemoteURLKey + " on every broker to tier and back up topics."}), nil
	} else if err != nil {
		return p, err
	}
	if p.Subtitle = s.URL; s.Restoring {
		p.add(notice{warn, "A restore is running.", "sluice cluster restore shows its progress."})
	}
	for _, problem := range s.Problems {
		p.add(notice{bad, "Problem on broker " + idList(problem.Brokers) + ".", sentence(problem.Text)})
	}
	owner, backup := stat{Label: "Ownership", Value: remotestorage.Owned}, stat{Label: "Last metadata backup", Value: "none yet"}
	if !s.Owned() {
		var states []string
		for _, b := range s.Brokers {
			states = append(states, b.Ownership+" on broker "+digits(b.ID))
		}
		owner.Value, owner.Note, owner.Tone = "not "+remotestorage.Owned, strings.Join(states, ", "), warn
	}
	if s.LastBackupMs > 0 {
		backup.Value, backup.Note = r.since(s.LastBackupMs)+" ago", timestamp(s.LastBackupMs)
	}
	p.add(stats{
		owner, backup, {Label: "Topics without a backup", Value: count(len(s.NoBackup)), Tone: warn.when(len(s.NoBackup) > 0)},
		{Label: "Deleted topics to purge", Value: count(s.PendingPurges)},
	})
	missing := newTable("Topics without a backup", "Topic", "")
	for _, name := range paginate(r, missing, s.NoBackup) {
		enable := address(topicURL(name)+"/settings/edit", "setting", config.RemoteEnableKey, "value", "true")
		missing.add(linked(name, topicURL(name)).noting("A restore would lose its records."), actionCell(r.changes(to("Back up", enable))))
	}
	t := newTierTable("Tiered partitions")
	t.Empty = empty{"No tiered topics", "A topic is uploaded once its " + config.RemoteEnableKey + " is true."}
	for _, part := range paginate(r, t, s.Partitions) {
		cells := tierCells(linked(part.Topic+"/"+digits(part.Partition), topicURL(part.Topic)+"/partitions"), &part.Tier)
		if part.Leader < 0 { // No broker has reported the numbers.
			cells = append(cells[:2], slices.Repeat([]cell{number(absent)}, len(cells)-2)...)
		}
		t.add(cells...)
	}
	return p.add(missing.unlessEmpty()...).add(t), nil
}

func newTierTable(title string) *table {
	return newTable(title, "Partition", "Uploads", "Local start", "Uploaded end", "Local", "Remote", "Pending", "Upload lag")
}

func tierCells(name cell, r *remotestorage.Tier) []cell {
	return []cell{
		name, text(r.State).noting(r.Reason), knownOffset(r.LocalStart), knownOffset(r.UploadedEnd),
		number(size(r.LocalBytes)), number(size(r.RemoteBytes)), number(size(r.PendingBytes)), number(duration(r.LagMs)),
	}
}

// tierBlocks returns the table of a tiered topic's partitions on the current page, or nothing.
func tierBlocks(partitions []topics.Partition) []block {
	t := newTierTable("Object storage")
	for _, p := range partitions {
		if p.Remote != nil {
			t.add(tierCells(text(digits(p.Partition)), p.Remote)...)
		}
	}
	return t.unlessEmpty()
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
