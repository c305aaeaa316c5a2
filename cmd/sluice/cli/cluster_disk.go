package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// reserveKey is how much free space a broker keeps: producers' records are refused below it.
const reserveKey = "sluice.disk.reserve.bytes"

// diskView is the room that a broker has. A broker of Kafka keeps no reserve: it stops when its disk is full.
type diskView struct {
	free, reserve int64 // free is -1 when the broker does not tell
}

// full tells whether the broker refuses records for want of space.
func (d diskView) full() bool { return d.free >= 0 && d.free < d.reserve }

// askDisk asks a broker for its free space. Who may not know it goes without.
func askDisk(ctx context.Context, at *kgo.Broker, reserve string) diskView {
	d := diskView{free: -1}
	d.reserve, _ = strconv.ParseInt(reserve, 10, 64)
	if d.reserve <= 0 {
		return d
	}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // none, where nil means all
	resp, err := req.RequestWith(ctx, at)
	if err == nil && len(resp.Dirs) == 1 && resp.Dirs[0].ErrorCode == 0 {
		d.free = resp.Dirs[0].UsableBytes // -1 before version 4
	}
	return d
}

// refused are the partitions that have enough replicas in sync, and a leader without room for records. The brokers'
// own have the reserve.
func (v *clusterView) refused() []*partitionView {
	return v.where(func(p *partitionView) bool {
		return !p.leaderless() && !p.underMinISR() && !p.internal &&
			slices.ContainsFunc(v.brokers, func(b brokerView) bool { return b.id == p.leader && b.disk.full() })
	})
}

func (b *brokerView) diskSymptom() symptom {
	return symptom{Kind: "disk_full", Brokers: []int32{b.id}, Partitions: []string{}, Text: fmt.Sprintf(
		"broker %d is low on disk space and rejects writes: %s are free, but %s is %s",
		b.id, bytesText(b.disk.free), reserveKey, bytesText(b.disk.reserve))}
}

// obstacle says why records of a topic, "" for any, are not acknowledged; "" when nothing is known to be in the way.
func (v *clusterView) obstacle(topic string) string {
	of := func(ps []*partitionView) *partitionView {
		i := slices.IndexFunc(ps, func(p *partitionView) bool { return topic == "" || p.topic == topic })
		if i < 0 {
			return nil
		}
		return ps[i]
	}
	if p := of(v.where((*partitionView).leaderless)); p != nil {
		return p.String() + " has no reachable leader"
	}
	if p := of(v.where((*partitionView).underMinISR)); p != nil {
		return p.String() + " has fewer in-sync replicas than min.insync.replicas"
	}
	if p := of(v.refused()); p != nil {
		i := slices.IndexFunc(v.brokers, func(b brokerView) bool { return b.id == p.leader })
		return v.brokers[i].diskSymptom().Text
	}
	return ""
}
