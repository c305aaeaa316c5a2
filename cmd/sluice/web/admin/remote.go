package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// MethodUnread is the method of transport.Call by which a broker asks the leader of partitions, of which it
// has no replica, what groups have not read yet: a list of asked, answered by one of told in the same order.
const MethodUnread uint16 = 0x200

// The timeout of methodUnread covers looksWithin, and one round trip on an open link.
var methodUnread = host.Method[[]asked, []told]{ID: MethodUnread, Request: host.JSON[[]asked](), Response: host.JSON[[]told](), Timeout: time.Second}

const (
	// allAskedWithin need not follow the distance: leaders are asked in parallel, and 20 calls to each fit at 150 ms.
	askedMost      = 5000            // positions in one call; MaxCall has room for three times as many
	allAskedWithin = 3 * time.Second // for all calls of a scrape
)

type asked struct {
	Topic     string            `json:"t"` // its id
	Partition int32             `json:"p"`
	Offset    kafkaproto.Offset `json:"o"`
}

// told is what a leader knows. Without Known nothing is.
type told struct {
	Known bool              `json:"k,omitempty"`
	End   kafkaproto.Offset `json:"e,omitempty"` // high watermark
	// Time is the timestamp of the first unread record, in ms since 1970; -1 when there is none. Late: it was
	// not looked up.
	Time int64 `json:"ts"`
	Late bool  `json:"late,omitempty"`
	// Start is the log start offset. It is nil for a view.
	Start *kafkaproto.Offset `json:"s,omitempty"`
}

// remote is what other brokers have told of positions whose partitions have no replica here.
type remote map[position]told

// askLeaders asks all leaders at once. Who does not answer in time is left out.
func (c *collector) askLeaders(groups []group.GroupStats) remote {
	if c.Broker.Peers == nil {
		return nil
	}
	ask := make(map[kafkaproto.NodeID][]position)
	all := make(remote)
	for i := range groups {
		for _, o := range groups[i].Offsets {
			t := c.Broker.Topics()[o.Topic]
			if t == nil || c.Broker.Engine.Get(o.Topic, o.Partition) != nil {
				continue
			}
			at := position{kafkaproto.PartitionID{Topic: t.ID, Partition: o.Partition}, o.Offset}
			if _, seen := all[at]; seen {
				continue
			}
			all[at] = told{}
			if lead, ok := c.Broker.Peers.Leader(t.PartitionID(o.Partition)); ok && lead.Node != c.Broker.NodeID {
				ask[lead.Node] = append(ask[lead.Node], at)
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), allAskedWithin)
	defer cancel()
	var mu sync.Mutex
	nodes := slices.Collect(maps.Keys(ask))
	task.Parallel(ctx, len(nodes), func(n int) {
		for part := range slices.Chunk(ask[nodes[n]], askedMost) {
			list := make([]asked, len(part))
			for i, at := range part {
				list[i] = asked{at.id.Topic.String(), at.id.Partition, at.off}
			}
			answers, err := methodUnread.Call(ctx, c.cluster, nodes[n], list)
			if err != nil || len(answers) != len(part) {
				return
			}
			mu.Lock()
			for i, a := range answers {
				all[part[i]] = a
			}
			mu.Unlock()
		}
	})
	return all
}

func (c *collector) serveUnread(_ context.Context, from kafkaproto.NodeID, list []asked) ([]told, error) {
	if len(list) > askedMost {
		return nil, kafkaproto.Corruptf("%d offset queries, more than %d", len(list), askedMost)
	}
	seen, _ := c.asked.LoadOrStore(from, &unread{})
	memory := seen.(*unread)
	scan := memory.begin()
	answers := make([]told, len(list))
	for i, a := range list {
		id, err := kafkaproto.ParseTopicID(a.Topic)
		if err != nil {
			return nil, err
		}
		if at, is := scan.unreadView(c.Broker, id, a.Partition); is {
			answers[i] = at
			continue
		}
		p := c.Broker.Engine.ByID(kafkaproto.PartitionID{Topic: id, Partition: a.Partition})
		if p == nil || !p.Serving() {
			continue
		}
		answers[i] = scan.unread(p, a.Offset)
	}
	memory.end(scan)
	return answers, nil
}

// unreadView tells where a view ends, and not how old its next record is. is: the topic is a view.
func (s *scan) unreadView(b *api.Broker, id kafkaproto.TopicID, partition int32) (at told, is bool) {
	if s.views == nil && b.Views != nil {
		s.views = b.Views.LocalBudget()
	}
	end, known, is := b.ViewEnd(id, partition, s.views)
	return told{Known: known, End: end, Time: -1, Late: true}, is
}

// unread tells what lies behind a committed offset. Without a record left (control batches, or what compaction
// has emptied) it has no time.
func (s *scan) unread(p *engine.Partition, off kafkaproto.Offset) told {
	at := told{Known: true, End: p.HighWatermark(), Time: -1, Start: new(p.LogStart())}
	if off < at.End {
		ts, found, ok := s.firstUnread(p, off)
		if at.Late = !ok; found {
			at.Time = ts
		}
	}
	return at
}
