package acked

import (
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// trimLogInterval limits the log lines of a partition, because a busy queue is trimmed in every round.
const trimLogInterval = 10 * time.Minute

// loggedTrims holds the partitions whose deletions were logged in the current interval.
type loggedTrims struct {
	partitions map[kafkaproto.PartitionID]bool
	until      time.Duration // monotonic
}

// settingToLog returns the settings that delete a partition's records, or "" if they were logged in this interval.
func (r *Retention) settingToLog(p *engine.Partition) string {
	if now := r.env.Clock.Steady(); r.logged.partitions == nil || now >= r.logged.until {
		r.logged = loggedTrims{partitions: make(map[kafkaproto.PartitionID]bool), until: now + trimLogInterval}
	}
	if r.logged.partitions[p.ID()] {
		return ""
	}
	r.logged.partitions[p.ID()] = true

	groups := r.groupsOf(r.env.Controller.Image().TopicByID(p.ID().Topic))
	return "retention.policy=acked (topic), " + config.AckedGroupsKey + "=" + strings.Join(groups, ",") + " (topic)"
}
