package backup

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/barrier"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
)

// The bucket learns that a job is finished from a position in a backup, or from a log start in a manifest. Both pass a
// barrier (R9).

// settleRounds suffice, because acked retention may delete a job before its upload, but keeps a dead letter until then.
const settleRounds = 2

// maxStarts bounds the log starts in one request to a peer.
const maxStarts = 1500

// progress describes a tiered partition. No record below Safe awaits its upload.
type progress struct {
	ID    kafkaproto.PartitionID `json:"id"`
	Start kafkaproto.Offset      `json:"start,omitempty"`
	Safe  kafkaproto.Offset      `json:"safe,omitempty"`
	End   kafkaproto.Offset      `json:"end,omitempty"`
	// Manifest is the committed one, if any, and Uploaded its end. While Renewing, the leader has none but the bucket may.
	Manifest bucket.Name       `json:"manifest,omitzero"`
	Uploaded kafkaproto.Offset `json:"uploaded,omitempty"`
	Renewing bool              `json:"renewing,omitempty"`
	// First is where the first object of Manifest begins. It needs feature level 9.
	First kafkaproto.Offset `json:"first,omitempty"`
}

type progressByID map[kafkaproto.PartitionID]progress

func (s *Service) localProgress() (all []progress) {
	for _, p := range s.o.Engine.All() {
		if l := p.Log(); p.Serving() && l.Config().Tiering.Enabled {
			to, start := l.Remote(), l.StartOffset()
			one := progress{ID: p.ID(), Start: start, Safe: max(start, to.End), End: l.HighWatermark()}
			if to.State != bucket.Off {
				one.Manifest, one.Uploaded, one.Renewing = to.Manifest, to.End, to.Manifest == bucket.Name{}
			}
			if s.o.Controller.Image().FeatureLevel() >= feature.Level9 {
				one.First = to.Start
			}
			all = append(all, one)
		}
	}
	return all
}

// exchangeProgress sends log starts that manifests may have to every broker, and returns the progress of their leaders.
// A broker that fails delays its partitions until the next backup.
func (s *Service) exchangeProgress(ctx context.Context, img *meta.Image, starts []progress) progressByID {
	all := make(progressByID)
	if len(tieredPartitions(img)) == 0 {
		return all
	}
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
	if t := img.TopicByID(id.Topic); t == nil || !t.HasAckedRetention() && (s == nil || !s.released.awaitsBackup(t.ID)) {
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
	// ended has the metadata version at which a topic left acked retention, until a backup shows that. The newest backup
	// restores it as a queue meanwhile.
	ended map[kafkaproto.TopicID]int64
}

func (r *releasedStarts) imageChanged(old, img *meta.Image) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended == nil {
		r.ended = make(map[kafkaproto.TopicID]int64)
	}
	for _, c := range meta.TopicChanges(old, img) {
		if c.Old != nil && c.New != nil && c.Old.HasAckedRetention() && !c.New.HasAckedRetention() {
			r.ended[c.New.ID] = img.Version()
		}
		if c.Old != nil && c.New != nil && isTiered(c.Old) && !isTiered(c.New) { // the backups forget its settled starts too
			maps.DeleteFunc(r.starts, func(id kafkaproto.PartitionID, _ kafkaproto.Offset) bool { return id.Topic == c.New.ID })
		}
	}
	maps.DeleteFunc(r.ended, func(_ kafkaproto.TopicID, version int64) bool { return version <= img.LastBackup().Version })
}

func (r *releasedStarts) awaitsBackup(id kafkaproto.TopicID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, awaits := r.ended[id]
	return awaits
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

func isTiered(t *meta.Topic) bool { return t.Config[config.RemoteEnableKey] == "true" }

// tieredPartitions returns the partitions of the tiered topics.
func tieredPartitions(img *meta.Image) map[kafkaproto.PartitionID]*meta.Topic {
	all := make(map[kafkaproto.PartitionID]*meta.Topic)
	for t := range img.Topics() {
		for n := 0; isTiered(t) && !t.IsView() && n < len(t.Partitions); n++ {
			all[kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}] = t
		}
	}
	return all
}

type positionKey struct {
	group string
	share bool
	kafkaproto.PartitionID
}

// finishing returns the positions that count records of tiered topics as finished.
func finishing(img *meta.Image, groups []groupState) map[positionKey]position {
	all := make(map[positionKey]position)
	for _, g := range groups {
		for _, p := range g.positions {
			if t := img.TopicByID(p.Topic); t != nil && isTiered(img.Source(t)) && (g.share || releasesRecords(t, g.id, p.metadata)) {
				all[positionKey{g.id, g.share, p.PartitionID}] = p
			}
		}
	}
	return all
}

// settler holds positions and log starts back until the successors of their records are uploaded.
type settler struct {
	positions barrier.Barrier[positionKey, position]
	starts    barrier.Barrier[kafkaproto.PartitionID, kafkaproto.Offset]
	previous  []groupState // of the last backup
}

// settle lowers the positions of groups to those that a restore may use. They were read between before and after.
func (s *settler) settle(img *meta.Image, at time.Duration, before, after progressByID, groups []groupState) {
	now, starts := make(barrier.Partitions), make(map[kafkaproto.PartitionID]kafkaproto.Offset)
	for id, t := range tieredPartitions(img) {
		p := barrier.Progress{Copied: before[id].Safe, End: barrier.Unknown}
		if later, seen := after[id]; seen {
			p.End = later.End
		}
		if start := before[id].Start; t.HasAckedRetention() && start > 0 {
			starts[id] = start
		}
		if t.Config["remote.log.copy.disable"] != "true" {
			now[kafkaproto.TopicPartition{Topic: t.Name, Partition: id.Partition}] = p
		}
	}
	current, read := finishing(img, groups), func() (barrier.Partitions, error) { return now, nil }
	s.positions.Rewind(current, func(p position) kafkaproto.Offset { return p.offset })
	_, _ = s.starts.Offer(starts, at, settleRounds, read), s.positions.Offer(current, at, settleRounds, read) // read cannot fail
	// A queue that has just become tiered starts from its last position. One without a proof must not begin to delete records.
	released := finishing(img, s.previous)
	maps.DeleteFunc(released, func(key positionKey, p position) bool { return !key.share && !p.proved })
	maps.Copy(released, s.positions.Released())
	s.previous = groups
	for _, g := range groups {
		for n, p := range g.positions {
			key := positionKey{g.id, g.share, p.PartitionID}
			if _, held := current[key]; held && released[key].offset <= p.offset {
				g.positions[n] = released[key] // without a released position nothing is finished
				g.positions[n].PartitionID = p.PartitionID
			}
		}
	}
}

// Problems reports that the backups of this node have held positions or log starts back for too long.
func (s *Service) Problems() []health.Problem {
	if !s.o.Controller.Leadership().Ready {
		return nil
	}
	const subject, remedy = "the backup", "end their open transactions, and see sluice remote status; a restore would repeat those jobs"
	now, limit := s.o.Clock.Steady(), (2*settleRounds+1)*s.o.Config.Broker().Remote.UploadInterval+time.Minute
	return health.Merge(append(s.settler.positions.Problems(now, limit, subject, remedy), s.settler.starts.Problems(now, limit, subject, remedy)...))
}

// resume continues from the last backup of an earlier controller. It reads that only if the cluster has tiered topics.
func (w *writer) resume(ctx context.Context, img *meta.Image, earlier catalog) error {
	if w.resumed || len(tieredPartitions(img)) == 0 {
		return nil
	}
	previous, err := w.s.openLatest(ctx, earlier[max(len(earlier)-keepCount, 0):])
	if w.resumed = err == nil; previous != nil && err == nil {
		w.s.settler.positions.Reset(finishing(img, previous.groups))
		w.s.settler.previous, w.positionsMs = previous.groups, cmp.Or(previous.positionsMs, previous.timeMs)
		if img.Restore() == nil || img.LastBackup().Sequence > 0 { // a restore may have left some out
			w.uploads = previous.uploads
		}
	}
	return err
}

// begin releases the log starts that the previous backup has stated, so that they lag as restored positions do. It returns
// the current ones.
func (w *writer) begin(ctx context.Context, img *meta.Image) progressByID {
	var starts []progress
	for id, start := range w.settled {
		starts = append(starts, progress{ID: id, Start: start})
	}
	return w.s.exchangeProgress(ctx, img, starts)
}
