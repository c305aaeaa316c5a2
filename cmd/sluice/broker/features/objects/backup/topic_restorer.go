package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// copySlice is how long one restore starts copies before it reports its progress, and the next one has its turn.
const copySlice = 2 * time.Second

// topicRestorer takes the steps of all restores of topics on the active controller. It has a loop of its own, so that a
// long copy delays no backup.
type topicRestorer struct {
	s    *Service
	wake func(within time.Duration) // schedules step
	turn atomic.Pointer[turn]
	// wanted is true while the last image has a running restore. A subscriber gets an image before the controller shows it.
	wanted atomic.Bool
	jobs   map[kafkaproto.TopicID]*topicJob // only step uses it
}

// turn is the running step of a restore.
type turn struct {
	id        kafkaproto.TopicID
	interrupt context.CancelFunc
}

func (r *topicRestorer) imageChanged(old, img *meta.Image) {
	if slices.Equal(old.RunningTopicRestores(), img.RunningTopicRestores()) {
		return
	}
	r.wanted.Store(len(img.RunningTopicRestores()) > 0)
	if t := r.turn.Load(); t != nil && img.RestoreUsing(t.id) == nil {
		t.interrupt()
	}
	r.wake(0)
}

func (r *topicRestorer) step(ctx context.Context) time.Duration {
	o := &r.s.o
	running, active := o.Controller.Image().RunningTopicRestores(), o.Controller.Leadership().Ready
	maps.DeleteFunc(r.jobs, func(id kafkaproto.TopicID, j *topicJob) bool {
		ended := !active || !slices.ContainsFunc(running, func(state *meta.TopicRestore) bool { return state.ID == id })
		if ended {
			o.Jobs.Report(j.job(), nil)
		}
		return ended
	})
	switch {
	case len(running) == 0 && !r.wanted.Load():
		return task.Idle
	case !active:
		return time.Second
	}

	for _, state := range running {
		if r.jobs[state.ID] == nil {
			r.jobs[state.ID] = &topicJob{s: r.s}
		}

		ctx, interrupt := context.WithCancel(ctx)
		r.turn.Store(&turn{id: state.ID, interrupt: interrupt})
		if now := o.Controller.Image().TopicRestore(state.Name); now != nil && now.ID == state.ID && now.Stage != restore.Done {
			r.jobs[state.ID].step(ctx, now)
		}
		interrupt()
	}
	return pollInterval
}

// topicJob takes the steps of one restore. Its fields only save work: a new controller repeats whatever the metadata
// does not record.
type topicJob struct {
	s                *Service
	state            meta.TopicRestore
	copy             *topicCopy
	positionsWritten bool
	failing          bool
	failingSince     time.Duration
	retryAt          time.Duration
}

func (j *topicJob) job() jobs.Job { return jobs.Job{Name: "topic_restore", Item: j.state.ID.String()} }

// step advances the restore, and records its progress or the reason for a failure.
func (j *topicJob) step(ctx context.Context, state *meta.TopicRestore) {
	o := &j.s.o
	if state.Version != j.state.Version { // A client has repeated its request, perhaps with another consent.
		j.copy = nil
		j.retryAt = o.Clock.Steady()
	}
	j.state = *state
	if o.Clock.Steady() < j.retryAt {
		return
	}

	advance := j.seed
	if state.Stage == restore.Loading {
		advance = j.load
	}
	progress, err := advance(ctx)
	if ctx.Err() != nil || j.state.Stage == restore.Done {
		return
	}

	next := j.state
	next.Progress, next.Problem, next.Blocked = cmp.Or(progress, next.Progress), j.problem(err), isBlocked(err)
	if next.Problem != "" && next.Problem != j.state.Problem {
		o.Logger.Warn("a step of the restore of a topic failed; its objects stay; retrying", "topic", next.Name, "stage", next.Stage, "error", err)
	}
	if next.Progress != j.state.Progress || next.Problem != j.state.Problem {
		_ = j.commit(ctx, meta.ChangeTopicRestore{Next: next}) // The next step reports it again.
	}
}

// problem schedules the next attempt, and returns what the operator should know of a failure.
func (j *topicJob) problem(err error) string {
	now := j.s.o.Clock.Steady()
	j.retryAt = now + min(j.s.o.Jobs.Report(j.job(), err), maxBackoff)
	if !j.failing {
		j.failingSince = now
	}
	j.failing = err != nil

	if err == nil || (!isBlocked(err) && now-j.failingSince < transientFor) {
		return ""
	}
	return fmt.Sprintf("%.2000s", strings.ToValidUTF8(textOf(err), "?"))
}

// commit fails if a client or another controller has changed the restore.
func (j *topicJob) commit(ctx context.Context, c meta.ChangeTopicRestore) error {
	c.Next.Version++
	if err := j.s.submit(ctx, c); err != nil {
		return err
	}
	if c.Next.Stage != j.state.Stage {
		j.s.o.Logger.Info("the restore of a topic has entered its next stage", "topic", c.Next.Name, "stage", c.Next.Stage)
	}
	j.state = c.Next
	return nil
}

// load copies the objects, and then creates the topic. After a failure it plans again, because an object may be gone.
func (j *topicJob) load(ctx context.Context) (progress string, err error) {
	c := j.copy
	j.copy = nil
	if !j.s.o.Bucket.Owned() {
		return "confirming the ownership of the prefix", j.s.ownershipProblem()
	}
	if c == nil {
		if c, err = j.begin(ctx); err != nil {
			return "", err
		}
	}

	done, err := c.run(ctx, copySlice)
	if err != nil {
		return c.progress(), err
	}
	if !done {
		j.copy = c
		return c.progress(), nil
	}

	p := c.plan
	change := meta.ChangeTopicRestore{Next: j.state, Settings: p.topics[0].Settings}
	change.Next.Status = p.status
	change.Next.Stage = restore.Seeding
	change.Next.Lost = slices.Concat(p.losses.wholeLines(), p.notes.lost.wholeLines(), notesOfStart(j.state.Lost))
	change.Next.Changed = slices.Concat(p.status.Changed, notesOfStart(j.state.Changed))
	if change.Records, err = p.records(); err != nil {
		return "", err
	}
	if change.Next.Seeds, err = c.publish(ctx); err != nil {
		return "writing manifests", err
	}
	return "", j.commit(ctx, change)
}

func (s *Service) ownershipProblem() error {
	if s.disowned() {
		return blockedf("this cluster does not own the prefix; see sluice remote status")
	}
	return s.ownershipError()
}

// begin plans while the objects are pinned, and commits a version that gives this attempt its own names (R19).
func (j *topicJob) begin(ctx context.Context) (*topicCopy, error) {
	wish := topicWish{sequence: j.state.Backup.Sequence, topic: j.state.Origins[0], name: j.state.Name, acceptLoss: j.state.AcceptLoss}
	wish.noPositions = j.state.NoPositions
	p, err := j.s.newTopicPlan(ctx, j.s.o.Controller.Image(), wish)
	if err != nil {
		return nil, err
	}

	next := j.state
	for _, seed := range p.topics[0].Seeds {
		next.Term = max(next.Term, seed.Term)
	}
	if err := j.commit(ctx, meta.ChangeTopicRestore{Next: next}); err != nil {
		return nil, err
	}
	return j.s.newTopicCopy(ctx, p, &j.state)
}

// seed writes the positions while the brokers seed their replicas, and finishes the restore (R3, R4).
func (j *topicJob) seed(ctx context.Context) (progress string, err error) {
	img := j.s.o.Controller.Image()
	t := img.TopicByID(j.state.ID)
	if t == nil {
		return "", blockedf("topic %s was not created; cancel the restore, and start another", j.state.Name)
	}
	if !j.positionsWritten {
		if err := j.writePositions(ctx, img); err != nil {
			return "writing the positions of groups", err
		}
		j.positionsWritten = true
	}

	seeded, progress, err := j.s.pollSeeders(ctx, img, peerRequest{Operation: reportTopicSeeding, Image: img.Version(), Topic: t.Name})
	if progress != "" {
		return progress, err
	}
	if err := checkMajority(t, seeded); err != nil {
		return "waiting for brokers", err
	}
	if _, err := j.s.pause(ctx, j.state.Origins[0]); err != nil { // The topic can be deleted again before a backup has it.
		return "pausing the purges", err
	}

	next := j.state
	next.Stage = restore.Done
	next.Progress, next.Problem, next.Blocked = "", "", false
	return "", j.commit(ctx, meta.ChangeTopicRestore{Next: next})
}

// writePositions gives each group its positions of the backup, under the ids of the new topic and its views.
func (j *topicJob) writePositions(ctx context.Context, img *meta.Image) error {
	s := j.s
	src, err := s.openOwn(ctx, img, j.state.Backup.Sequence)
	if err != nil {
		return err
	}

	src.withholdPositions(img, s.collectGroups(ctx, img), j.state.Source, j.state.NoPositions)

	topics := []meta.RestoredTopic{{Name: j.state.Origins[0], Seeds: j.state.Seeds}}
	found, err := s.seededEpochs(ctx, src, topics, func(kafkaproto.TopicID) kafkaproto.TopicID { return j.state.ID })
	if err != nil {
		return err
	}

	ids := map[kafkaproto.TopicID]kafkaproto.TopicID{j.state.Source: j.state.ID}
	var views []*meta.Topic
	for _, v := range src.old.Views(j.state.Source) {
		if now := img.Topic(v.Name); now != nil && now.ViewOf == j.state.ID {
			ids[v.ID] = now.ID
			views = append(views, v)
		}
	}

	groups, _ := restoredPositions(src, found, topics, views)
	for _, g := range groups {
		for n := range g.positions {
			g.positions[n].Topic = ids[g.positions[n].Topic]
		}
	}
	skipped, err := s.sendPositions(ctx, addPositions, groups)
	if err != nil || len(skipped) == 0 {
		return err
	}

	next := j.state
	lost := noteList{{text: "the positions of groups that have another type now", subjects: skipped}}
	next.Lost = slices.Compact(slices.Concat(next.Lost, lost.wholeLines()))
	return j.commit(ctx, meta.ChangeTopicRestore{Next: next})
}
