package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// restoredTopic is one topic of `topic restore`. Its exported fields are the command's output.
type restoredTopic struct {
	Name string `json:"topic"`
	restore.Report
	// Letters are the dead-letter topics that the command has added for a queue.
	Letters []*restoredTopic `json:"dead_letters,omitempty"`

	req restore.Request
	// confirmed are the partitions that the prompt has shown.
	confirmed []restore.Partition
	err       error
}

func newRestoredTopic(req restore.Request) *restoredTopic {
	return &restoredTopic{Name: cmp.Or(req.As, req.Topic), req: req}
}

// restoreRun takes each step for all topics before the next step. A topic that fails does not stop the others.
type restoreRun struct {
	e *env
	c *client
	o topicRestoreFlags
	// named are the topics of the command line.
	named []*restoredTopic
	// pausedUntilMs is 0 unless a broker has reported the pause.
	pausedUntilMs int64
}

func (r *restoreRun) run() error {
	defer func() { r.e.sayPause(r.pausedUntilMs) }()

	if r.o.dryRun {
		return r.dryRun()
	}

	for _, t := range r.named {
		_, t.err = r.request(t, restore.HoldTopic)
		if r.stopsAll(t.err) {
			return t.err
		}
	}
	for _, t := range r.pending() {
		r.plan(t)
	}

	if err := r.confirm(); err != nil {
		return errors.Join(err, r.failures())
	}
	for _, t := range r.pending() {
		r.start(t)
	}
	for _, t := range r.pending() {
		r.follow(t)
	}
	return r.finish()
}

// dryRun leaves the pause to the plans, which know whether there is anything to keep.
func (r *restoreRun) dryRun() error {
	for _, t := range r.named {
		r.plan(t)
		if r.stopsAll(t.err) {
			return t.err
		}
	}

	err := r.finish()
	if r.pausedUntilMs == 0 && err == nil {
		r.e.say("this dry run has not paused the purges")
	}
	return err
}

func (r *restoreRun) stopsAll(err error) bool {
	return err != nil && (codeOf(err) == exitUnreachable || r.e.ctx.Err() != nil)
}

// pending returns the topics that have not failed. Dead letters precede their queue, whose restore then knows of them.
func (r *restoreRun) pending() (all []*restoredTopic) {
	var letters []string
	for _, t := range r.named {
		if t.err == nil {
			all = slices.Concat(all, t.Letters, []*restoredTopic{t})
			letters = append(letters, t.DeadLetters...)
		}
	}

	slices.SortStableFunc(all, func(a, b *restoredTopic) int {
		return slices.Index(letters, b.req.Topic) - slices.Index(letters, a.req.Topic)
	})
	return slices.DeleteFunc(all, func(t *restoredTopic) bool { return t.err != nil })
}

func (r *restoreRun) request(t *restoredTopic, action restore.Action) (restore.Report, error) {
	report, err := r.e.topicRestoreRequest(r.c, t.req, action)
	r.pausedUntilMs = max(r.pausedUntilMs, report.PausedUntilMs)
	return report, err
}

// plan adds the dead-letter topics of a queue. The queue comes back also if they cannot.
func (r *restoreRun) plan(t *restoredTopic) {
	t.req.WithDeadLetters = true
	if t.Report, t.err = r.request(t, restore.PlanTopic); t.err != nil {
		return
	}
	if r.o.dryRun && t.Stage == restore.Done && len(t.Choices) > 0 { // The operator may be looking for an earlier state.
		t.Report = restore.Report{Choices: t.Choices}
	}
	r.warnOfMembers(t)

	for _, name := range t.DeadLetters {
		if slices.ContainsFunc(r.pending(), func(other *restoredTopic) bool { return other.req.Topic == name }) {
			continue
		}

		letters := r.planLetters(t, name)
		if letters.err != nil && !r.o.yes && !r.o.dryRun { // The result lists it, but the prompt comes first.
			r.e.warn("the dead-letter topic %s cannot be restored: %v", name, letters.err)
		}
		r.warnOfMembers(letters)
		t.Letters = append(t.Letters, letters)
	}
}

// planLetters plans a queue's dead-letter topic under its old name. If that is taken, its error has the command for a copy.
func (r *restoreRun) planLetters(queue *restoredTopic, name string) *restoredTopic {
	letters := newRestoredTopic(restore.Request{
		Topic: name, Backup: queue.req.Backup, TimeMs: queue.req.TimeMs, AcceptLoss: queue.req.AcceptLoss, DryRun: queue.req.DryRun,
	})
	letters.Report, letters.err = r.request(letters, restore.PlanTopic)

	unplanned := letters.err != nil || letters.Backup.Sequence == 0 || letters.Stage == restore.Done
	if _, exists := r.ends(name); unplanned && exists {
		command := fmt.Sprintf("sluice topic restore %s --backup %d --as %s-restored", name, queue.Backup.Sequence, name)
		letters.err = failf(exitConflict, "another topic has its name, so run %s", command)
	}
	return letters
}

// warnOfMembers names the groups whose consumers may have read further than the restored end.
func (r *restoreRun) warnOfMembers(t *restoredTopic) {
	if t.Name != t.req.Topic || len(t.Groups) == 0 {
		return
	}
	ctx, cancel := ops.Optional(r.e.ctx)
	defer cancel()

	var active []string
	all, _ := groups.List(ctx, r.c.service()) // The manual gives the same advice for all groups.
	for _, g := range all {
		if slices.Contains(t.Groups, g.Name) && g.State != "Empty" && g.State != "Dead" {
			active = append(active, fmt.Sprintf("%.260q", g.Name))
		}
	}
	if len(active) > 0 {
		r.e.warn("these groups of topic %s have members: %s; stop the consumers first, or restart them before the producers, "+
			"because new records reuse the offsets of lost ones, and some clients would skip them", t.Name, wording.SomeOf(active))
	}
}

// confirm shows the plans and asks. It ties each request to what it has shown.
func (r *restoreRun) confirm() error {
	if r.o.yes {
		return nil
	}

	var what []string
	for _, t := range r.pending() {
		switch {
		case t.Stage != "": // It has started, so there is nothing to confirm, unless it is cancelled meanwhile.
			t.req.TopicID = t.TopicID
		case t.Backup.Sequence == 0:
			writeChoices(r.e.stderr, t.Report, false)
			t.err = failf(exitConflict, chooseBackup, t.req.Topic)
		default:
			writeTopicRestore(r.e.stderr, t.Name, t.Report, false)
			t.req.Backup = t.Backup.Sequence
			t.confirmed = t.Partitions
			what = append(what, "topic "+t.Name)
		}
	}
	if len(what) == 0 {
		return nil
	}

	caution := ""
	if r.pausedUntilMs != 0 {
		caution = "The objects are kept until " + secondsText(r.pausedUntilMs) + ". "
	}
	_, err := r.e.confirmWith(caution, "restore", what, false, false)
	return err
}

func (r *restoreRun) start(t *restoredTopic) {
	report, err := r.request(t, restore.StartTopic)
	if err != nil {
		t.err = err
		return
	}

	report.DeadLetters = t.DeadLetters
	t.Report = report
	if t.Stage == restore.Done {
		r.e.warn("topic %s had been restored already; nothing was changed; to undo a later mistake, choose a backup from %q",
			t.Name, "sluice topic restore "+t.Name+" --dry-run")
	} else {
		r.e.say("restoring topic %s from backup %d", t.Name, t.Backup.Sequence)
	}

	for _, created := range t.CreatedACLs { // The result lacks them after an interruption, or with a controller of release 0.11.
		r.e.say("created the ACL %s", quoteLine(created))
	}
	if t.Name != t.req.Topic && t.PausedUntilMs == 0 {
		r.e.warn("the broker may be of release 0.11, which does not close a copy; if you use ACLs, check who may read topic %s", t.Name)
	}
}

func (r *restoreRun) follow(t *restoredTopic) {
	req := t.req
	req.Action = restore.DescribeTopic
	req.TopicID = t.TopicID

	created := t.CreatedACLs // Only the start reports them.
	t.Report, t.err = r.e.followRestore(r.c, req, t.Report)
	t.CreatedACLs = created

	switch {
	case t.err != nil && codeOf(t.err) != exitNotFound:
		t.err = fmt.Errorf("the restore has not finished; the cluster keeps trying, and this command can be repeated: %w", t.err)
	case t.err == nil && startsLater(t.Partitions, t.confirmed):
		writeTopicRestore(r.e.stderr, t.Name, t.Report, false)
		t.err = failf(exitFailed, "topic %s was restored without some records of the confirmed plan, whose objects were deleted meanwhile", t.Name)
	case t.err == nil && r.pausedUntilMs != 0: // The end of the restore has renewed the pause, and this gets its new time.
		_, _ = r.request(t, restore.HoldTopic)
	}
}

// finish shows the topics that have not failed.
func (r *restoreRun) finish() error {
	if err := r.e.ctx.Err(); err != nil {
		return err
	}

	shown := slices.DeleteFunc(slices.Clone(r.named), func(t *restoredTopic) bool { return t.err != nil })
	for _, t := range shown {
		for _, letters := range t.Letters {
			if letters.err != nil {
				t.Lost = append(t.Lost, fmt.Sprintf("the dead-letter topic %s: %v", letters.Name, letters.err))
			}
		}
		t.Letters = slices.DeleteFunc(t.Letters, func(letters *restoredTopic) bool { return letters.err != nil })
	}
	if len(shown) == 0 {
		return r.failures()
	}

	err := show(r.e, r.o.form, listing[*restoredTopic]{
		single: len(r.named) == 1,
		name:   func(t *restoredTopic) string { return t.Name },
		text:   func(w io.Writer, _ bool, _ []*restoredTopic) { r.write(w) },
	}, shown)

	for _, t := range r.pending() {
		switch {
		case t.Stage == restore.Done && r.mayBeSuspended(t.Name):
			r.e.say(`retention and compaction wait: check the settings, then run "sluice topic alter %s -c %s=false"`, t.Name, config.CleanupSuspendedKey)
		case t.Backup.Sequence == 0:
			r.e.say(chooseBackup, t.req.Topic)
		}
	}
	return errors.Join(r.failures(), err)
}

// mayBeSuspended is false if the operator is known to have ended the suspension of a topic's cleanup.
func (r *restoreRun) mayBeSuspended(topic string) bool {
	ctx, cancel := ops.Optional(r.e.ctx)
	defer cancel()

	values, _ := settings.Values(ctx, r.c.service(), []settings.Resource{settings.Topic(topic)}, config.CleanupSuspendedKey)
	return values[topic] != "false"
}

func (r *restoreRun) write(w io.Writer) {
	for n, t := range r.pending() {
		if n > 0 {
			writeTo(w, "\n")
		}
		if len(r.named) > 1 && t.Backup.Sequence == 0 {
			writeTo(w, "backups of topic %s\n", t.req.Topic)
		}
		writeTopicRestore(w, t.Name, t.Report, r.e.colorful(r.e.stdout))
	}
}

// failures returns the errors of the topics of the command line.
func (r *restoreRun) failures() (all error) {
	for _, t := range r.named {
		err := t.err
		if err == nil {
			continue
		}

		if codeOf(err) == exitConflict && r.isEmpty(t.Name) {
			err = fmt.Errorf("%w; topic %s is empty, so if a producer or consumer has recreated it, stop those, delete it and repeat this command", err, t.Name)
		}
		if len(r.named) > 1 {
			err = fmt.Errorf("topic %s: %w", t.req.Topic, err)
		}
		all = errors.Join(all, err)
	}
	return all
}

// isEmpty reports whether a topic exists, and has never had a record.
func (r *restoreRun) isEmpty(topic string) bool {
	sum, exists := r.ends(topic)
	return exists && sum == 0
}

// ends adds the end offsets of a topic that is known to exist.
func (r *restoreRun) ends(topic string) (sum int64, exists bool) {
	ctx, cancel := ops.Optional(r.e.ctx)
	defer cancel()

	spans, err := offsets.Resolve(ctx, r.c.service(), offsets.Query{Topics: []string{topic}})
	for _, span := range spans {
		sum += span.End
	}
	return sum, err == nil && len(spans) > 0
}
