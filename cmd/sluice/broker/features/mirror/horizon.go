package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// horizonSteps divides delete.retention.ms. One step is the interval between checkpoints, and the margin for clock skew.
const horizonSteps = 10

// horizon tracks until when the source keeps the tombstones and markers that a copy needs (M7).
//
// If the source ended at offset E at time T, it keeps those from E onwards until T + delete.retention.ms. The same holds
// for a copy that was empty at T: it needs them only for records that it read later, and their retention starts when
// the cleaner removes those records. Record timestamps are not used, because producers choose them.
type horizon struct {
	reached meta.MirrorCheckpoint   // zero if unknown, which counts as expired
	pending []meta.MirrorCheckpoint // source ends that the copy has not reached, oldest first
}

// observe adds a source end, and advances to the latest one that is committed locally.
func (h *horizon) observe(end meta.MirrorCheckpoint, committed kafkaproto.Offset) {
	h.pending = append(h.pending, end)
	for _, p := range h.pending {
		h.adopt(p, committed)
	}
	h.pending = slices.DeleteFunc(h.pending, func(p meta.MirrorCheckpoint) bool { return p.TimeMs <= h.reached.TimeMs })
	if n := len(h.pending); n > 1 && end.TimeMs-h.pending[n-2].TimeMs < end.RetentionMs/horizonSteps {
		h.pending = h.pending[:n-1]
	} else if n > horizonSteps {
		h.pending = slices.Delete(h.pending, 0, 1)
	}
}

// adopt advances to a checkpoint if it is later and the copy has its offset.
func (h *horizon) adopt(p meta.MirrorCheckpoint, committed kafkaproto.Offset) {
	if p.Offset <= int64(committed) && p.TimeMs > h.reached.TimeMs {
		h.reached = p
	}
}

// limit applies the source's current retention. A higher value does not restore what the source has removed.
func (h *horizon) limit(retentionMs int64) {
	h.reached.RetentionMs = min(h.reached.RetentionMs, retentionMs)
	for i := range h.pending {
		h.pending[i].RetentionMs = min(h.pending[i].RetentionMs, retentionMs)
	}
}

func (h *horizon) expired(nowMs int64) bool {
	return nowMs-h.reached.TimeMs >= h.reached.RetentionMs-h.reached.RetentionMs/horizonSteps
}

// supersedes reports whether the stored checkpoint is due for replacement.
func (h *horizon) supersedes(stored meta.MirrorCheckpoint) bool {
	gain, least := h.reached.TimeMs-stored.TimeMs, routeInterval.Milliseconds()
	if gain >= 0 && h.reached.RetentionMs < stored.RetentionMs {
		return true
	}
	// With a shorter retention, a checkpoint would expire before another leader could use it.
	return h.reached.RetentionMs > least && gain >= max(stored.RetentionMs/horizonSteps, least)
}

// hasGap reports whether a batch spans offsets that have no record.
func hasGap(b batch.Batch) bool { return int64(b.Count()) < int64(b.NextOffset()-b.BaseOffset()) }

// compaction is a topic's cleanup.policy and delete.retention.ms.
type compaction struct {
	enabled     bool
	retentionMs int64
}

// compactionOf returns the local settings, which follow the source while the mirror is active.
func compactionOf(p *engine.Partition) compaction {
	c := p.Log().Config()
	return compaction{c.Compact, c.DeleteRetention.Milliseconds()}
}

// compactionLookup returns the settings of a source topic.
type compactionLookup func(topic string) (*compaction, error)

// compactions returns a lookup for the topics of one Fetch response. Its first use reads the settings of all of them in
// one round trip, so they are never older than the records.
func (s source) compactions(ctx context.Context, topics []string) compactionLookup {
	var resp *kmsg.DescribeConfigsResponse
	var err error
	return func(topic string) (*compaction, error) {
		if resp == nil && err == nil {
			req := kmsg.NewPtrDescribeConfigsRequest()
			for _, name := range topics {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
					ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"cleanup.policy", "delete.retention.ms"},
				})
			}
			resp, err = req.RequestWith(ctx, s)
		}
		if err != nil {
			return nil, explain(err)
		}
		return compactionIn(resp, topic)
	}
}

// compactionIn returns a topic's settings. A retention that the source does not report counts as 0.
func compactionIn(resp *kmsg.DescribeConfigsResponse, topic string) (*compaction, error) {
	i := slices.IndexFunc(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) bool { return r.ResourceName == topic })
	if i < 0 {
		return nil, explain(errors.New("the response omits the topic's settings"))
	}
	if err := kerr.ErrorForCode(resp.Resources[i].ErrorCode); err != nil {
		return nil, explain(err)
	}
	var found compaction
	for _, c := range resp.Resources[i].Configs {
		switch {
		case c.Value == nil:
		case c.Name == "cleanup.policy":
			found.enabled = strings.Contains(*c.Value, "compact")
		case c.Name == "delete.retention.ms":
			found.retentionMs, _ = strconv.ParseInt(*c.Value, 10, 64)
		}
	}
	return &found, nil
}

// checkHorizon fails if a gap that was just fetched may have held a tombstone or marker that the copy needs.
func (c *copier) checkHorizon(t *task, described compactionLookup) (err error) {
	nowMs, local, tp := clock.Stamp(c.r.o.Clock), compactionOf(t.p), t.p.TP()
	if t.described == nil { // the local settings may be stale after an interruption
		if t.described, err = described(tp.Topic); err != nil {
			return err
		}
		local.retentionMs = min(local.retentionMs, t.described.retentionMs)
	}
	link := c.r.image.Load().Mirrored(tp.Topic)
	compacted := local.enabled || t.described.enabled || link != nil && len(link.Checkpoints) > 0
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.horizon.limit(local.retentionMs); !compacted || !t.horizon.expired(nowMs) || link != nil && link.MayMissTombstones {
		return nil
	}
	return &stopError{latched: true, reason: fmt.Sprintf("the source may have removed tombstones or transaction markers from offset %d on: "+
		"it was compacted while the copy was too far behind for its delete.retention.ms of %d; raise delete.retention.ms on the source "+
		"and then delete the local topic, or accept the risk with sluice mirror resume %s --accept %s%s",
		t.p.LogEnd(), local.retentionMs, t.mirror.Name, acceptTombstones, tp.Topic)}
}

// acceptTombstones and a topic's name make a resumed mirror copy that topic's gaps without checkHorizon.
const acceptTombstones = "tombstones:"

// acceptedTopics returns the topics of a mirror that the names in accept select.
func acceptedTopics(img *meta.Image, m *meta.Mirror, accept []string) (topics []string, err error) {
	for _, name := range accept {
		topic, ok := strings.CutPrefix(name, acceptTombstones)
		if link := img.Mirrored(topic); !ok || link == nil || link.Mirror != m.Name {
			return nil, invalidf("resuming cannot accept %.300q: use %sTOPIC with a topic of this mirror", name, acceptTombstones)
		}
		topics, err = append(topics, topic), img.FeatureLevel().Require(feature.Level6, "Accepting missed tombstones")
	}
	return topics, err
}

// checkpoint loads the stored checkpoints into the tasks, and stores those that are due.
func (c *copier) checkpoint(ctx context.Context, img *meta.Image, m *meta.Mirror, tasks []*task) {
	due, nowMs := make(map[string]map[string]meta.MirrorCheckpoint), clock.Stamp(c.r.o.Clock)
	c.mu.Lock()
	for _, t := range tasks {
		topic, number := t.p.TP().Topic, strconv.Itoa(int(t.p.TP().Partition))
		local, committed := compactionOf(t.p), t.p.HighWatermark()
		stored, tracked := img.Mirrored(topic).Checkpoints[number]
		t.horizon.adopt(stored, committed)
		if start := t.p.LogStart(); start == t.p.LogEnd() {
			t.horizon.adopt(meta.MirrorCheckpoint{Offset: int64(start), TimeMs: nowMs, RetentionMs: local.retentionMs}, committed)
		}
		if t.horizon.limit(local.retentionMs); (local.enabled || tracked) && t.horizon.supersedes(stored) {
			if due[topic] == nil {
				due[topic] = make(map[string]meta.MirrorCheckpoint)
			}
			due[topic][number] = t.horizon.reached
		}
	}
	c.mu.Unlock()
	storeProgress(ctx, c.r, img, m, due, func(cmd *meta.SyncMirror, all map[string]meta.MirrorCheckpoint) { cmd.Checkpoints = all })
}
