package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestPlanPositions(t *testing.T) {
	const forgotten, unchanged = -1, -1
	tp := kafkaproto.TopicPartition{Topic: "t"}
	for name, c := range map[string]struct {
		source, local int64
		writer        writer
		remembered    int64
		written       int64
		moves, ahead  bool
		doubtful      bool
	}{
		"behind":                {50, 10, byConsumer, forgotten, 50, true, false, false},
		"clamped":               {500, 10, byMirror, 10, 100, true, false, false},
		"equal":                 {50, 50, byMirror, forgotten, unchanged, false, false, false},
		"equal, gets the mark":  {50, 50, byUnmarked, forgotten, 50, false, false, false},
		"reset there":           {10, 50, byMirror, forgotten, 10, true, false, false},
		"reset there, level 5":  {10, 50, byUnknown, 50, 10, true, false, false},
		"share reset there":     {10, 50, bySeekOrCopy, forgotten, 10, true, false, false},
		"read here":             {10, 50, byConsumer, forgotten, unchanged, false, true, false},
		"read here, no epoch":   {10, 50, byUnmarked, forgotten, unchanged, false, true, false},
		"read here, level 5":    {10, 50, byUnknown, 10, unchanged, false, true, false},
		"share seek here":       {10, 50, bySeekOrCopy, 10, unchanged, false, true, false},
		"started late here":     {10, 50, byStartOrCopy, forgotten, 10, true, false, false},
		"start gets the mark":   {50, 50, byStartOrCopy, forgotten, 50, false, false, false},
		"past a stale end":      {120, 110, byConsumer, forgotten, unchanged, false, false, false},
		"level 5 and a restart": {10, 50, byUnknown, forgotten, unchanged, false, false, true},
	} {
		last := map[kafkaproto.TopicPartition]copiedOffset{}
		if c.remembered != forgotten {
			last[tp] = copiedOffset{c.remembered, c.remembered}
		}
		plan := planPositions(positions{tp: {offset: c.source}}, positions{tp: {offset: c.local, writer: c.writer}}, offsets{tp: 100}, last)
		written := int64(unchanged)
		if p, ok := plan.changes[tp]; ok {
			written = p.offset
		}
		if written != c.written || plan.moves != c.moves || len(plan.ahead) > 0 != c.ahead || plan.doubtful != c.doubtful {
			t.Errorf("%s: got %+v, want %+v", name, plan, c)
		}
	}
}

func TestCopiedProgressEndsWithTheCopy(t *testing.T) {
	tp := kafkaproto.TopicPartition{Topic: "dlq.t"}
	remote := positions{tp: {offset: 1, metadata: finished.Ranges{{From: 3, To: 11}}.Encode()}}
	for end, want := range map[kafkaproto.Offset]finished.Ranges{2: nil, 5: {{From: 3, To: 5}}, 20: {{From: 3, To: 11}}} {
		if got := planPositions(remote, nil, offsets{tp: end}, nil).changes[tp]; got.offset != 1 || got.metadata != want.Encode() {
			t.Errorf("a copy that ends at %d got %+v, want %v", end, got, want)
		}
	}
}

func TestSharePartitionResumesWithoutSkipping(t *testing.T) {
	const logStart, end = 5, 400
	for name, c := range map[string]struct {
		source           sharePartition
		offset, finished int64
	}{
		"no start offset":      {sharePartition{-1, -1}, logStart, 0},
		"no start, lag 0":      {sharePartition{-1, 0}, logStart, 0},
		"drained":              {sharePartition{10, 0}, end, 0},
		"drained, copy behind": {sharePartition{500, 0}, 500, 0},
		"in order":             {sharePartition{100, 300}, 100, 0},
		"one delayed record":   {sharePartition{100, 1}, 100, 299},
		"unknown lag":          {sharePartition{100, -1}, 100, 300},
	} {
		if offset, finished, _ := c.source.resumeAt(logStart, end); offset != c.offset || finished != c.finished {
			t.Errorf("%s: offset %d with %d finished, want %d with %d", name, offset, finished, c.offset, c.finished)
		}
	}
}

func TestCopiesOfALostShardAreForgotten(t *testing.T) {
	home := &meta.Topic{Partitions: make([]meta.Partition, 1)}
	g := groupSync{copied: map[string]map[kafkaproto.TopicPartition]copiedOffset{"workers": {{Topic: "t"}: {50, 50}}}}
	if g.keepShards(home, []int32{0}); len(g.copied) != 1 {
		t.Error("a led shard was forgotten")
	}
	if g.keepShards(home, nil); len(g.copied) != 0 {
		t.Error("a lost shard is remembered")
	}
}

func TestUnmatchedPositions(t *testing.T) {
	tp := kafkaproto.TopicPartition{Topic: "t"}
	for name, c := range map[string]struct {
		writer                 writer
		matched, copied, known bool
		stale, ahead           int
	}{
		"group deleted there":  {byMirror, false, true, false, 1, 0},
		"offset deleted there": {byMirror, false, true, true, 1, 0},
		"not started there":    {byConsumer, false, true, true, 0, 1},
		"local group":          {byConsumer, false, true, false, 0, 0},
		"other topic":          {byMirror, false, false, true, 0, 0},
		"the source has one":   {byMirror, true, true, true, 0, 0},
	} {
		remote, ends := positions{}, offsets{}
		if c.matched {
			remote[tp] = groupPosition{}
		}
		if c.copied {
			ends[tp] = 100
		}
		if stale, ahead := unmatched(remote, positions{tp: {offset: 50, writer: c.writer}}, ends, c.known); len(stale) != c.stale || len(ahead) != c.ahead {
			t.Errorf("%s: stale %v and ahead %v", name, stale, ahead)
		}
	}
}

func TestEveryShardNeedsACoordinator(t *testing.T) {
	home := &meta.Topic{Partitions: make([]meta.Partition, 3)}
	if checkShards(home, []int32{2, 0, 1}) != nil || checkShards(home, []int32{0, 2, 0}) == nil || checkShards(nil, nil) == nil {
		t.Error("only a complete list of shards must pass")
	}
}

func TestKindOfAGroupThatHasNotStarted(t *testing.T) {
	for setting, want := range map[string]string{
		"share.auto.offset.reset": shareType, "errors.deadletterqueue.topic.name": shareType,
		"streams.session.timeout.ms": "streams", "consumer.session.timeout.ms": "consumer",
	} {
		g := sourceGroup{settings: &kmsg.DescribeConfigsResponseResource{Configs: []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: "consumer.heartbeat.interval.ms", Source: kmsg.ConfigSourceDefaultConfig}, {Name: setting, Source: kmsg.ConfigSourceGroupConfig},
		}}}
		if got := g.expectedKind(); got != want {
			t.Errorf("%s: %q, want %q", setting, got, want)
		}
	}
}
