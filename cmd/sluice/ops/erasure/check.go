package erasure

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// Remnant is a place that has a value of a key, or that could not be searched.
type Remnant struct {
	// Key is an index of the keys, or -1 if any of them may be there.
	Key       int     `json:"-"`
	Partition int32   `json:"partition"`
	Place     string  `json:"place"`
	Brokers   []int32 `json:"brokers,omitempty"`
	// Live is true if no tombstone follows the value, so that it stays.
	Live bool `json:"live"`
	// GoneByMs is when the settings will have removed the value. It is 0 without a deadline.
	GoneByMs int64  `json:"gone_by_ms,omitempty"`
	Note     string `json:"note,omitempty"`
	// NeedsAction is true if the place stays until someone follows the note.
	NeedsAction bool `json:"needs_action,omitempty"`
}

// Passing reports whether the place has no known value and will soon be clear, which is true of the write-ahead log.
func (r Remnant) Passing() bool { return r.Key < 0 && r.GoneByMs > 0 }

// Check finds the remnants of some keys. A later run omits the partitions that an earlier one has found clear, until all are.
type Check struct {
	Topic
	Keys *Keys
	// ends has the partitions that are not clear, with their end offsets at the first run, or -1 until they have a leader.
	ends map[int32]kafkaproto.Offset
	// cleared has the others, to which a producer may have written a key since. Their ends are 0: earlier records need no
	// second proof, and a busy topic always has some in the write-ahead log.
	cleared map[int32]kafkaproto.Offset
	// keepsDeleted outlasts a run, because the objects that were the reason to report it may have been deleted since.
	keepsDeleted string
	// keepsUnknown is why a broker could not find that out.
	keepsUnknown string
}

// OldVersions returns the place that no run searches, if the topic has had objects in a bucket that keeps deleted data,
// or of which that is unknown. Its partition is -1, which stands for all.
func (c *Check) OldVersions() (place Remnant, exists bool) {
	place = Remnant{Key: -1, Partition: -1, Place: "old versions of objects", NeedsAction: true}
	switch {
	case c.keepsDeleted != "":
		place.Note = "the bucket has " + c.keepsDeleted + ", so it can keep the values after their objects are deleted"
	case c.keepsUnknown != "":
		place.Note = "it is unknown whether the bucket keeps them: " + c.keepsUnknown
	}
	return place, place.Note != ""
}

// Run returns no remnant and no error only if every broker and the bucket were searched.
func (c *Check) Run(ctx context.Context, now func() time.Time) ([]Remnant, error) {
	s, err := c.survey(ctx, false)
	if err != nil {
		return nil, err
	}
	if len(s.sightings) == 0 && len(c.cleared) > 0 {
		maps.Copy(c.ends, c.cleared)
		clear(c.cleared)
		return c.Run(ctx, now)
	}
	for partition := range c.ends {
		if !slices.ContainsFunc(s.sightings, func(v sighting) bool { return v.Partition == partition }) {
			c.cleared[partition] = 0
			delete(c.ends, partition)
		}
	}
	return c.remnants(ctx, s, now().UnixMilli()), ctx.Err()
}

// layout is a topic and the registered brokers.
type layout struct {
	topic    kadm.TopicDetail
	up, down []int32
}

// unsearchable returns the places of some partitions that no request reaches.
func (l *layout) unsearchable(ends map[int32]kafkaproto.Offset) (all []sighting) {
	for partition, end := range ends {
		if end < 0 {
			all = append(all, unsearched(partition, noBroker, "partition", "it has no leader"))
		}
		replicas := l.topic.Partitions[partition].Replicas
		for _, broker := range replicas {
			if !slices.Contains(l.up, broker) {
				all = append(all, unsearched(partition, broker, "replica", "its broker is down"))
			}
		}
		for _, broker := range l.down {
			if !slices.Contains(replicas, broker) {
				all = append(all, unsearched(partition, broker, "broker", "it is down and may have had a replica; start it, or run sluice cluster remove"))
			}
		}
	}
	return all
}

// prepare completes ends.
func (c *Check) prepare(ctx context.Context) (*layout, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Patience)
	defer cancel()
	c.Client.PurgeTopicsFromClient(c.Name) // The replicas may have changed since the previous run.
	details, err := c.Client.Topics(ctx, c.Name)
	if err != nil {
		return nil, err
	}
	cluster, err := ops.Get(ctx, c.Client, func(c *ops.Client) (kadm.Metadata, error) { return c.Admin.BrokerMetadata(ctx) })
	if err != nil {
		return nil, err
	}
	registered, err := ops.Get(ctx, c.Client, func(c *ops.Client) (*kmsg.DescribeClusterResponse, error) {
		return calls.DescribeCluster(ctx, c, calls.WithFenced)
	})
	if err != nil {
		return nil, err
	}
	if c.ends == nil {
		c.ends, c.cleared = make(map[int32]kafkaproto.Offset), make(map[int32]kafkaproto.Offset)
	}
	for partition := int32(len(c.ends) + len(c.cleared)); int(partition) < len(details[0].Partitions); partition++ { // The topic can grow.
		c.ends[partition] = -1
	}
	listed, _ := c.Client.Admin.ListEndOffsets(ctx, c.Name) // A missing offset is reported as a remnant.
	for partition, end := range c.ends {
		if o, ok := listed.Lookup(c.Name, partition); ok && o.Err == nil && end < 0 {
			c.ends[partition] = kafkaproto.Offset(o.Offset)
		}
	}
	up := cluster.Brokers.NodeIDs()
	down := slices.DeleteFunc(calls.BrokerIDs(registered), func(broker int32) bool { return slices.Contains(up, broker) })
	return &layout{topic: details[0], up: up, down: down}, nil
}

// remnants adds the deadlines, and joins the sightings that differ only in their broker or in the form of their key.
func (c *Check) remnants(ctx context.Context, s *survey, nowMs int64) (remnants []Remnant) {
	j := judge{check: c, survey: s, nowMs: nowMs, lookups: make(map[replicaForm]lookup)}
	j.trimmed = sync.OnceValue(func() []int32 { return c.trimmed(ctx) })
	all := make([]Remnant, len(s.sightings))
	for i, v := range s.sightings {
		all[i] = j.remnant(ctx, v)
	}

	compare := func(a, b Remnant) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Partition, b.Partition), cmp.Compare(b.Place, a.Place), cmp.Compare(a.Note, b.Note))
	}
	slices.SortFunc(all, compare)
	for i, r := range all {
		if i == 0 || compare(r, all[i-1]) != 0 {
			remnants = append(remnants, r)
			continue
		}
		joined := &remnants[len(remnants)-1]
		joined.Brokers = slices.Compact(slices.Sorted(slices.Values(append(joined.Brokers, r.Brokers...))))
		joined.Live = joined.Live || r.Live
		joined.NeedsAction = joined.NeedsAction || r.NeedsAction
		joined.GoneByMs = max(joined.GoneByMs, r.GoneByMs)
		if joined.Live {
			joined.GoneByMs = 0
		}
	}
	return remnants
}

// judge decides when the sightings of a survey will be gone.
type judge struct {
	check   *Check
	survey  *survey
	nowMs   int64
	trimmed func() []int32
	lookups map[replicaForm]lookup
}

// lookup is the newest record of a form in a partition.
type lookup struct {
	ask.NewestRecord
	found bool
	err   error
}

func (j *judge) newest(ctx context.Context, form int, partition int32) lookup {
	at := replicaForm{broker: j.survey.leaders[partition], partition: partition, form: form}
	if j.survey.isLed(partition) {
		r, found := j.survey.newest[at]
		return lookup{NewestRecord: r, found: found}
	}
	if _, done := j.lookups[at]; !done {
		newest, err := j.check.newest(ctx, j.check.Keys.forms[form], []int32{partition})
		r, found := newest[partition]
		j.lookups[at] = lookup{NewestRecord: r, found: found, err: err}
	}
	return j.lookups[at]
}

func (j *judge) remnant(ctx context.Context, v sighting) Remnant {
	r := Remnant{Key: v.Key, Partition: v.Partition, Place: v.Place, Note: v.Note, NeedsAction: v.NeedsAction}
	if v.broker != noBroker {
		r.Brokers = []int32{v.broker}
	}
	var newest lookup
	if v.Key >= 0 {
		r.Key = j.check.Keys.owners[v.Key]
	}
	if v.NeedsTombstone {
		newest = j.newest(ctx, v.Key, v.Partition)
	}

	switch {
	case newest.err != nil:
		r.Note = newest.err.Error()
	case newest.Undecided && !v.NeedsAction:
		r.Note = "an open transaction delays compaction"
	case newest.found && !newest.Tombstone, !newest.found && j.isBeforeLogStart(v):
		r.Live = true
	case v.NeedsTombstone && v.broker == noBroker && slices.Contains(j.survey.stopped, v.Partition):
		r.Note = "uploads have stopped; see sluice remote status"
		r.NeedsAction = true
	case newest.found && v.WithinMs >= 0:
		r.GoneByMs = units.Add(newest.Timestamp, v.WithinMs)
	case v.WithinMs >= 0:
		r.GoneByMs = j.nowMs + v.WithinMs
	}
	return r
}

// isBeforeLogStart reports whether a value of which the leader has no record needs a tombstone. The bucket and a
// follower can also just lag behind a compaction that has removed both the value and its tombstone.
func (j *judge) isBeforeLogStart(v sighting) bool {
	if !v.NeedsTombstone || v.broker == noBroker {
		return false
	}
	own := j.survey.newest[replicaForm{broker: v.broker, partition: v.Partition, form: v.Key}]
	return !own.Tombstone && slices.Contains(j.trimmed(), v.Partition)
}
