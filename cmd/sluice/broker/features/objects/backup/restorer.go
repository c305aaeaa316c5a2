package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// maxCommandBytes is about the size of one command that loads metadata.
	maxCommandBytes = 256 << 10
	seedBytes       = 128
	// progressInterval limits how often a step's progress is committed.
	progressInterval = time.Second
	// transientFor is how long a step may fail before the failure is reported, unless it needs an operator.
	transientFor = 3 * time.Second
)

// restorer takes the steps of a restore on the active controller. Its fields only save work: a new controller repeats
// whatever the metadata does not record.
type restorer struct {
	s       *Service
	claimAt time.Duration // when the claim is checked next
	plan    *plan
	source  *source
	// lapsed is true if another cluster may have owned the prefix since plan was made.
	lapsed bool
	// positionsWritten is true once every group has its positions.
	positionsWritten bool
	reportedAt       time.Duration
	failing          bool
	failingSince     time.Duration
}

// step advances the restore, and records its progress or the reason for a failure.
func (r *restorer) step(ctx context.Context, img *meta.Image) error {
	state := *img.Restore()
	var progress string
	var err error
	r.lapsed = r.lapsed || !r.s.o.Bucket.Owned()
	switch {
	case state.Cancelling:
		err = r.cancel(ctx, img, state)
	case state.Stage == restore.Fencing:
		progress, err = r.fence(ctx, state)
	case state.Stage == restore.Loading:
		err = r.load(ctx, state)
	default:
		progress, err = r.seed(ctx, img, state)
	}
	now, next := r.s.o.Clock.Steady(), *cmp.Or(r.s.o.Controller.Image().Restore(), new(meta.Restore))
	if err != nil && !r.failing {
		r.failingSince = now
	}
	r.failing = err != nil
	problem, blocked := "", isBlocked(err)
	if blocked || r.failing && now-r.failingSince >= transientFor {
		problem = fmt.Sprintf("%.2000s", strings.ToValidUTF8(textOf(err), "?"))
	}
	progressed := progress != "" && progress != next.Progress && now-r.reportedAt >= progressInterval
	if next.Stage != state.Stage || next.Cancelling != state.Cancelling || ctx.Err() != nil || !progressed && problem == next.Problem {
		return err
	}
	if problem != "" && problem != next.Problem {
		r.s.o.Logger.Warn("a step of the restore failed; no restored topic is served yet; retrying", "stage", next.Stage, "error", err)
	}
	r.reportedAt = now
	next.Progress, next.Problem, next.Blocked = cmp.Or(progress, next.Progress), problem, blocked
	return cmp.Or(err, r.commit(ctx, &next, meta.ChangeRestore{}))
}

// commit makes next the following version of the state. It fails if a client or another controller has changed that.
func (r *restorer) commit(ctx context.Context, next *meta.Restore, c meta.ChangeRestore) error {
	next.Version++
	c.Next = *next
	return r.s.submit(ctx, c)
}

func (r *restorer) enter(ctx context.Context, state meta.Restore, stage restore.Stage, c meta.ChangeRestore) error {
	state.Stage, state.Progress, state.Problem, state.Blocked = stage, "", "", false
	err := r.commit(ctx, &state, c)
	if err == nil {
		r.s.o.Logger.Info("the restore has entered its next stage", "stage", stage, "backup", state.Backup.Sequence)
	}
	return err
}

// fence claims the prefix, and plans once the old cluster can no longer write (R2).
func (r *restorer) fence(ctx context.Context, state meta.Restore) (progress string, err error) {
	s := r.s
	if !s.o.Bucket.Owned() {
		return r.claim(ctx, state)
	}
	if state.ClaimUntilMs != 0 { // whoever claims the prefix from now on keeps it (R6)
		state.ClaimUntilMs = 0
		if err := r.commit(ctx, &state, meta.ChangeRestore{}); err != nil {
			return "", err
		}
	}
	r.lapsed = false
	if r.plan, err = r.makePlan(ctx, state, state.Pinned); err != nil {
		return "", err
	}
	if state.Author != nil {
		if err := r.plan.authorize(s.o.Authorizer, authz.ActorOf(state.Author)); err != nil {
			return "", err
		}
	}
	state.Status, state.Inherited, state.OwnUsers = r.plan.status, r.plan.inherited, r.plan.ownUsers
	return "", r.enter(ctx, state, restore.Loading, meta.ChangeRestore{NextProducerID: r.plan.old.UnusedProducerID(s.nowMs())})
}

// claim writes this cluster's claim, again if the old owner has overwritten it, until the client's deadline (R6).
func (r *restorer) claim(ctx context.Context, state meta.Restore) (progress string, err error) {
	s, settings := r.s, r.s.o.Config.Broker().Remote
	allowed := s.nowMs() < state.ClaimUntilMs && state.ClaimUntilMs <= s.claimDeadline()+clock.MaxSkew.Milliseconds()
	switch now := s.o.Clock.Steady(); {
	case !allowed && s.disowned():
		return "", blockedf("this cluster does not own the prefix; repeat sluice cluster restore to take it from its owner")
	case allowed && now >= r.claimAt:
		ctx, cancel := task.WithTimeout(ctx, s.o.Clock, storeTimeout)
		defer cancel()
		if err := s.o.Claim(ctx); err != nil {
			return "", fmt.Errorf("claim the prefix: %w", err)
		}
		r.claimAt = now + min(settings.OwnerInterval/2, maxBackoff)
	}
	return fmt.Sprintf("claimed the prefix; waiting about %s until the old cluster can no longer write", s.o.FenceTime()), s.ownershipError()
}

// disowned reports whether the last reading of the prefix found another owner, or none.
func (s *Service) disowned() bool {
	state := s.o.Ownership().State
	return state == ownership.Foreign || state == ownership.Missing
}

// ownershipError returns the failure of the store that keeps the cluster from owning the prefix, if any.
func (s *Service) ownershipError() error {
	if status := s.o.Ownership(); status.State == ownership.Unreachable || status.State == ownership.Full {
		return errors.New(status.Problem)
	}
	return nil
}

// checkUnchanged fails if the seeds no longer continue the bucket, because another cluster has uploaded meanwhile (R7).
func (r *restorer) checkUnchanged(ctx context.Context, img *meta.Image) error {
	if r.plan != nil && !r.lapsed {
		return nil
	}
	found, err := r.s.listUnder(ctx, topicsPrefix)
	if err != nil {
		return err
	}
	var empty []*meta.Topic
	for restored := range img.RestoredTopics() {
		if slices.ContainsFunc(restored.Seeds, func(s meta.Seed) bool { return s.Manifest == "" }) {
			empty = append(empty, img.Topic(restored.Name))
		}
	}
	if err := r.s.readManifests(ctx, found, empty, nil); err != nil {
		return err
	}
	for restored := range img.RestoredTopics() {
		for n, seed := range restored.Seeds {
			if s := found[img.Topic(restored.Name).ID][int32(n)]; s != nil && s.supersedes(seed) {
				return supersededError(restored.Name, n)
			}
		}
	}
	return nil
}

func (r *restorer) makePlan(ctx context.Context, state meta.Restore, pinned bool) (*plan, error) {
	backups, err := r.s.listBackups(ctx)
	if err != nil {
		return nil, err
	}
	chosen := name{state.Backup.Sequence, state.Series}
	if own := backups.of(state.Series); !pinned && len(own) > 0 {
		chosen = own[len(own)-1].name
	}
	return r.s.newPlan(ctx, backups, chosen, choices{exclude: state.Exclude, acceptLoss: state.AcceptLoss, chosen: state.Pinned})
}

// loadSource returns the backups that the state names.
func (r *restorer) loadSource(ctx context.Context, state meta.Restore) (_ *source, err error) {
	chosen := name{state.Backup.Sequence, state.Series}
	switch {
	case r.plan != nil && r.plan.name == chosen:
		return r.plan.source, nil
	case r.source == nil:
		r.source, err = r.s.openSource(ctx, chosen, func(*file) catalog { return catalog{{name: name{state.Positions.Sequence, state.Series}}} })
	}
	return r.source, err
}

// load commits the seeds of all topics, and then the records of the backup.
func (r *restorer) load(ctx context.Context, state meta.Restore) error {
	state.Problem, state.Blocked = "", false
	if state.Loaded == 0 {
		if err := r.loadSeeds(ctx, &state); err != nil {
			return err
		}
	}
	src, err := r.loadSource(ctx, state)
	if err != nil {
		return err
	}
	for _, records := range chunks(src.records[min(state.Loaded, len(src.records)):], func(text string) int { return len(text) }) {
		state.Loaded += len(records)
		if err := r.commit(ctx, &state, meta.ChangeRestore{Records: records}); err != nil {
			return err
		}
	}
	return r.enter(ctx, state, restore.Seeding, meta.ChangeRestore{})
}

func (r *restorer) loadSeeds(ctx context.Context, state *meta.Restore) (err error) {
	if r.plan == nil || r.plan.sequence != state.Backup.Sequence {
		if r.plan, err = r.makePlan(ctx, *state, true); err != nil {
			return err
		}
		r.lapsed = true
	}
	if err := r.s.stage(ctx, r.plan); err != nil {
		return err
	}
	for _, topics := range chunks(r.plan.topics, func(t meta.RestoredTopic) int { return len(t.Name) + seedBytes*len(t.Seeds) }) {
		if err := r.commit(ctx, state, meta.ChangeRestore{Topics: topics}); err != nil {
			return err
		}
	}
	return nil
}

func chunks[T any](items []T, size func(T) int) (all [][]T) {
	for len(items) > 0 {
		n := 0
		for sum := 0; n < len(items) && sum < maxCommandBytes; n++ {
			sum += size(items[n])
		}
		all, items = append(all, items[:n]), items[n:]
	}
	return all
}

// seed writes the positions while the brokers seed their replicas, and finishes the restore (R3, R4).
func (r *restorer) seed(ctx context.Context, img *meta.Image, state meta.Restore) (progress string, err error) {
	if r.s.disowned() {
		return "", blockedf("this cluster has lost the prefix; cancel the restore, or stop the other owner and run sluice remote claim here")
	}
	if !r.positionsWritten {
		if err := r.writePositions(ctx, state); err != nil {
			return "writing the positions of groups", err
		}
		r.positionsWritten = true
	}
	seeded, progress, err := r.s.pollSeeders(ctx, img, peerRequest{Operation: reportSeeding, Image: img.Version()})
	if progress != "" {
		return progress, err
	}
	if err := checkMajorities(img, seeded); err != nil {
		return "waiting for brokers", err
	}
	if !r.s.o.Bucket.Owned() {
		return "confirming the ownership of the prefix", r.s.ownershipError()
	}
	if err := r.checkUnchanged(ctx, img); err != nil {
		return "comparing the replicas with the bucket", err
	}
	if err := r.s.publish(ctx, img); err != nil {
		return "publishing manifests", err
	}
	if err := r.s.protectUnstaged(ctx, img); err != nil {
		return "protecting late objects", err
	}
	return "", r.enter(ctx, state, restore.Done, meta.ChangeRestore{})
}

// pollSeeders returns the brokers that have seeded their replicas. The progress is empty if that is all live ones.
func (s *Service) pollSeeders(ctx context.Context, img *meta.Image, req peerRequest) (seeded map[kafkaproto.NodeID]bool, progress string, err error) {
	seeded, left := make(map[kafkaproto.NodeID]bool), 0
	for _, n := range img.Nodes() {
		if replicas, _ := img.ReplicasOn(n.ID); replicas == 0 || !s.o.Peers.Alive(n.ID) {
			continue
		}
		resp, failure := s.call(ctx, n.ID, req)
		seeded[n.ID], left = failure == nil && resp.Unseeded == 0, left+resp.Unseeded
		if err == nil || isBlocked(failure) {
			err = failure
		}
	}
	if err != nil || left > 0 {
		progress = wording.Count(int64(left), "replica") + " left to seed"
	}
	return seeded, progress, err
}

// needsSeed reports whether a replica is one of those with which its partition was created.
func needsSeed(p meta.Partition, r meta.Replica) bool { return r.ID <= p.First && !r.Lost }

func checkMajorities(img *meta.Image, seeded map[kafkaproto.NodeID]bool) error {
	for restored := range img.RestoredTopics() {
		t := img.Topic(restored.Name)
		if t == nil {
			return blockedf("topic %s was not created; cancel the restore, and start another", restored.Name)
		}
		if err := checkMajority(t, seeded); err != nil {
			return err
		}
	}
	return nil
}

func checkMajority(t *meta.Topic, seeded map[kafkaproto.NodeID]bool) error {
	for n, p := range t.Partitions {
		have := uint64(0)
		for _, r := range p.Replicas {
			if needsSeed(p, r) && seeded[r.Node] {
				have++
			}
		}
		if 2*have <= p.First {
			return fmt.Errorf("partition %d of topic %s needs a majority of the brokers %v; start those that are down", n, t.Name, p.Nodes())
		}
	}
	return nil
}

func (r *restorer) writePositions(ctx context.Context, state meta.Restore) error {
	s := r.s
	src, err := r.loadSource(ctx, state)
	if err != nil {
		return err
	}
	img := s.o.Controller.Image()
	var topics []meta.RestoredTopic
	for t := range img.RestoredTopics() {
		topics = append(topics, *t)
	}
	found, err := s.seededEpochs(ctx, src, topics, func(id kafkaproto.TopicID) kafkaproto.TopicID { return id })
	if err != nil {
		return err
	}
	groups, _ := restoredPositions(src, found, topics, slices.DeleteFunc(slices.Collect(img.Topics()), func(t *meta.Topic) bool { return !t.IsView() }))
	_, err = s.sendPositions(ctx, writePositions, groups)
	return err
}
