package backup

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// A job's successor is its dead letter, and a dead letter's successor is the redriven job. Each is written to another
// partition before its predecessor counts as finished, but may be uploaded later. So the bucket learns that a job is
// finished, from a position or from a log start, only once the successor's topic is uploaded up to the end that it had
// at that time (R9). A job may finish and be deleted before its upload, but acked retention keeps a dead letter until then.

// maxStarts bounds the log starts in one request to a peer.
const maxStarts = 1500

// progress describes a tiered partition. No record below Safe awaits its upload.
type progress struct {
	ID    kafkaproto.PartitionID `json:"id"`
	Start kafkaproto.Offset      `json:"start,omitempty"`
	Safe  kafkaproto.Offset      `json:"safe,omitempty"`
	End   kafkaproto.Offset      `json:"end,omitempty"`
}

type progressByID map[kafkaproto.PartitionID]progress

func (s *Service) localProgress() (all []progress) {
	for _, p := range s.o.Engine.All() {
		if l := p.Log(); p.Serving() && l.Config().Tiering.Enabled {
			all = append(all, progress{p.ID(), l.StartOffset(), max(l.StartOffset(), l.Remote().End), l.HighWatermark()})
		}
	}
	return all
}

// exchangeProgress sends log starts that manifests may have to every broker, and returns the progress of their leaders.
// A broker that fails delays its partitions until the next backup.
func (s *Service) exchangeProgress(ctx context.Context, img *meta.Image, starts []progress) progressByID {
	all := make(progressByID)
	var mu sync.Mutex
	s.eachAlive(ctx, img.Brokers(), func(n *meta.Node) {
		for part := range slices.Chunk(starts, maxStarts) {
			if _, err := s.call(ctx, n.ID, peerRequest{Operation: releaseStarts, Image: img.Version(), Starts: part}); err != nil {
				return
			}
		}
		resp, _ := s.call(ctx, n.ID, peerRequest{Operation: readProgress, Image: img.Version()})
		mu.Lock()
		defer mu.Unlock()
		for _, p := range resp.Progress {
			if p.End >= all[p.ID].End { // a deposed leader may report too
				all[p.ID] = p
			}
		}
	})
	return all
}

// KeepFrom returns the highest log start that a partition's manifest may have. s may be nil.
func (s *Service) KeepFrom(img *meta.Image, id kafkaproto.PartitionID) kafkaproto.Offset {
	if t := img.TopicByID(id.Topic); t == nil || !t.HasAckedRetention() {
		return math.MaxInt64
	}
	if s == nil {
		return 0
	}
	return s.released.get(id)
}

// releasedStarts are the log starts that the controller has sent.
type releasedStarts struct {
	mu     sync.Mutex
	starts map[kafkaproto.PartitionID]kafkaproto.Offset
}

func (r *releasedStarts) get(id kafkaproto.PartitionID) kafkaproto.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.starts[id]
}

func (r *releasedStarts) add(img *meta.Image, starts []progress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.starts == nil {
		r.starts = make(map[kafkaproto.PartitionID]kafkaproto.Offset)
	}
	maps.DeleteFunc(r.starts, func(id kafkaproto.PartitionID, _ kafkaproto.Offset) bool { return img.TopicByID(id.Topic) == nil })
	for _, p := range starts {
		r.starts[p.ID] = p.Start
	}
}

// route says where the successors of a topic's records go. Only its groups, or all if it holds dead letters, wait for them.
type route struct {
	successors []*meta.Topic
	groups     []string
	letters    bool
}

func isTiered(t *meta.Topic) bool { return t.Config[config.RemoteEnableKey] == "true" }

// routesOf has an entry for each tiered topic with acked retention or successors.
func routesOf(img *meta.Image, settings *config.Resolver, groups []groupState) map[kafkaproto.TopicID]*route {
	routes := make(map[kafkaproto.TopicID]*route)
	add := func(t *meta.Topic, successors ...*meta.Topic) *route {
		r := routes[t.ID]
		if r == nil {
			if r = new(route); isTiered(t) {
				routes[t.ID] = r
			}
		}
		for _, next := range successors {
			if isTiered(next) && next.Config["remote.log.copy.disable"] != "true" && !slices.Contains(r.successors, next) {
				r.successors = append(r.successors, next)
			}
		}
		return r
	}
	link := func(jobs *meta.Topic, group string) {
		if letters := img.Topic(img.GroupConfig(group)[config.DeadLetterTopicKey]); letters != nil {
			if r := add(jobs, letters); !slices.Contains(r.groups, group) {
				r.groups = append(r.groups, group)
			}
			add(letters, jobs, letters).letters = true // a redriven job can fail again before its upload
		}
	}
	for t := range img.Topics() {
		if t.HasAckedRetention() && !t.IsView() {
			add(t)
			for _, group := range t.Settings(settings).AckedGroups {
				link(t, group)
			}
		}
	}
	for _, g := range groups {
		for _, p := range g.positions {
			if t := img.TopicByID(p.Topic); t != nil && g.share {
				link(img.Source(t), g.id)
			}
		}
	}
	return routes
}

type positionKey struct {
	group string
	share bool
	kafkaproto.PartitionID
}

func indexPositions(groups []groupState) map[positionKey]position {
	all := make(map[positionKey]position)
	for _, g := range groups {
		for _, p := range g.positions {
			all[positionKey{g.id, g.share, p.PartitionID}] = p
		}
	}
	return all
}

// moment is what a backup has seen: first the log starts, then the positions, and then the ends.
type moment struct {
	before, after progressByID
	positions     map[positionKey]position
	extended      bool
}

// extend returns the moment with the present ends of a dead-letter topic. Its redriven jobs are uploaded or deleted by now, but
// a deleted one may have failed again.
func (m *moment) extend(letters kafkaproto.TopicID, now *moment) *moment {
	next := &moment{before: m.before, after: maps.Clone(m.after), positions: m.positions, extended: true}
	for id, p := range now.after {
		if id.Topic == letters {
			next.after[id] = p
		}
	}
	return next
}

// uploaded reports whether no record that some topics had at the moment awaits its upload. If a job is deleted by then, the
// ends of now include its dead letter.
func (m *moment) uploaded(topics []*meta.Topic, now *moment) (known, done bool) {
	done = true
	safe := now.before
	if safe == nil { // no topic has acked retention
		safe = now.after
	}
	for _, t := range topics {
		for n := range t.Partitions {
			id := kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}
			then, seen := m.after[id]
			if !seen {
				return false, false
			}
			p, seen := now.after[id]
			done = done && seen && safe[id].Safe >= min(then.End, p.End)
		}
	}
	return true, done
}

// settler holds positions and log starts back until the successors of their records are uploaded. It is pure.
type settler struct {
	pending map[kafkaproto.TopicID]*moment
	// positions are those of the last backup, or nil before they are known.
	positions map[positionKey]position
	starts    progressByID
}

// settle lowers the positions of groups, which now describes, to those that a restore may use.
func (s *settler) settle(img *meta.Image, routes map[kafkaproto.TopicID]*route, now *moment, groups []groupState) {
	pending, settled, starts := make(map[kafkaproto.TopicID]*moment), make(map[kafkaproto.TopicID]*moment), make(progressByID)
	for id, r := range routes {
		if old := s.pending[id]; old != nil {
			if _, done := old.uploaded(r.successors, now); done && r.letters && !old.extended {
				old = old.extend(id, now)
			}
			if known, done := old.uploaded(r.successors, now); done {
				settled[id] = old
			} else if known {
				pending[id] = old
			}
		}
		if _, done := now.uploaded(r.successors, now); done {
			settled[id], pending[id] = now, nil
		} else if pending[id] == nil {
			pending[id] = now
		}
	}
	for id := range now.before {
		if m := settled[id.Topic]; m != nil {
			starts[id] = progress{ID: id, Start: max(m.before[id].Start, s.starts[id].Start)}
		} else if routes[id.Topic] != nil {
			starts[id] = progress{ID: id, Start: s.starts[id].Start}
		}
	}
	for _, g := range groups {
		for n, p := range g.positions {
			t := img.TopicByID(p.Topic)
			if t == nil {
				continue
			}
			source, from := img.Source(t).ID, s.positions
			if m := settled[source]; m != nil {
				from = m.positions
			}
			if r := routes[source]; r != nil && (r.letters || slices.Contains(r.groups, g.id)) {
				if old := from[positionKey{g.id, g.share, p.PartitionID}]; old.offset <= p.offset {
					old.PartitionID = p.PartitionID // without an old position nothing is finished
					g.positions[n] = old
				}
			}
		}
	}
	s.pending, s.starts, s.positions = pending, starts, indexPositions(groups)
}

// begin releases the log starts that the previous backup has settled, so that they lag as restored positions do. It returns
// the current ones.
func (w *writer) begin(ctx context.Context, img *meta.Image) progressByID {
	if len(routesOf(img, w.s.o.Config, nil)) == 0 {
		return nil
	}
	return w.s.exchangeProgress(ctx, img, slices.Collect(maps.Values(w.settler.starts)))
}

// settle applies R9 to the positions of a backup.
func (w *writer) settle(ctx context.Context, f *file, img *meta.Image, before progressByID, earlier catalog) error {
	routes := routesOf(img, w.s.o.Config, f.groups)
	if len(routes) == 0 {
		w.settler = settler{}
		return nil
	}
	if w.settler.positions == nil {
		previous, err := w.s.openLatest(ctx, earlier[max(len(earlier)-keepCount, 0):])
		if err != nil {
			return err
		}
		if previous != nil {
			w.settler.positions = indexPositions(previous.groups)
		}
	}
	now := &moment{before: before, after: w.s.exchangeProgress(ctx, img, nil), positions: indexPositions(f.groups)}
	w.settler.settle(img, routes, now, f.groups)
	return nil
}
