package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/replica/engine"
)

// stallAfter is how long a partition may go without a successful fetch before that is a problem. At any distance, a
// fetch is sized to take at most maxResponseTime.
const stallAfter = 15 * time.Second

var (
	mirrorLabels    = []string{"mirror"}
	partitionLabels = []string{"mirror", "topic", "partition"}

	// The leader of a partition reports it.
	metrics = []host.Family{
		{Name: "sluice_mirror_lag_records", Help: "Offsets between the local high watermark and the source's, as last seen.", Labels: partitionLabels},
		{Name: "sluice_mirror_partition_failing", Labels: partitionLabels,
			Help: "1 while the partition is stopped or cannot reach its source; its lag is then out of date."},
		{Name: "sluice_mirror_problems", Help: "Topics, groups and ACL sets that this broker fails to copy.", Labels: mirrorLabels},
		{Name: "sluice_mirror_fetched_bytes_total", Counter: true, Labels: mirrorLabels,
			Help: "Bytes of record batches that this broker has fetched from the source."},
	}
)

// failures returns the notes about the topics, groups and ACLs that fail to copy.
func (r *runner) failures() notes {
	return slices.DeleteFunc(slices.Concat(r.topicNotes.get(), r.groupNotes.get()), func(n mirrors.Note) bool { return !isFailure(n) })
}

// Collect implements host.Part.
func (s *Service) Collect(sink host.Sink) {
	img := s.image.Load()
	for m := range img.Mirrors() {
		r, err := s.runner(m.Name)
		if err != nil {
			continue
		}
		r.copier.mu.Lock()
		fetched := r.copier.bytes
		r.copier.mu.Unlock()
		sink("sluice_mirror_fetched_bytes_total", float64(fetched), m.Name)
		sink("sluice_mirror_problems", float64(len(r.failures())), m.Name)
		for _, p := range s.ledPartitions(img, m.Name) {
			row := r.copier.status(img, m, p)
			labels := []string{m.Name, row.Topic, strconv.Itoa(int(row.Partition))}
			sink.Flag("sluice_mirror_partition_failing", row.State == mirrors.Stopped || row.State == mirrors.Retrying, labels...)
			if row.Lag >= 0 {
				sink("sluice_mirror_lag_records", float64(row.Lag), labels...)
			}
		}
	}
}

// Problems implements host.Part. A mirror that is not active is not expected to copy, and has none.
func (s *Service) Problems() (all []health.Problem) {
	img := s.image.Load()
	for m := range img.Mirrors() {
		if m.State != mirrors.Active {
			continue
		}
		r, err := s.runner(m.Name)
		if err != nil {
			all = append(all, health.Problem{Kind: "mirror_stopped", Text: "mirror " + m.Name + " cannot start",
				Remedy: "replace its connection settings with sluice mirror alter " + m.Name})
			continue
		}
		partitions := r.partitionProblems(img, m)
		all = slices.Concat(all, partitions, r.heldProblems(), r.blockProblems())
		failures := slices.DeleteFunc(slices.Clone(r.failures()), func(n mirrors.Note) bool { // A stopped topic is listed once.
			return slices.ContainsFunc(partitions, func(p health.Problem) bool {
				return p.Kind == "mirror_stopped" && n.Group == "" && health.TopicOf(p.Topics[0]) == n.Topic
			})
		})
		if len(failures) > 0 {
			n := failures[0]
			_, cause := classify(n)
			p := health.Problem{Kind: "mirror_incomplete", Text: fmt.Sprintf("mirror %s fails to copy (%s)", m.Name, cause),
				Remedy: "correct each cause that sluice mirror status " + m.Name + " shows; the mirror retries", Group: n.Group}
			if n.Topic != "" {
				p.Topics = []string{n.Topic}
			}
			all = append(all, p)
		}
	}
	return all
}

// blockProblems reports a user who can read the copy, although the source has blocked that user.
func (r *runner) blockProblems() (all []health.Problem) {
	for _, n := range r.topicNotes.get() {
		if k, text := classify(n); k == missedBlock {
			all = append(all, health.Problem{
				Kind: "block_not_copied", Text: fmt.Sprintf("mirror %s: %s", r.name, text),
				Remedy: fmt.Sprintf("if the user owns the mirror or is a super user, run sluice acl take-over --mirror %[1]s as another super user; "+
					"otherwise correct the cause that sluice mirror status %[1]s shows", r.name),
			})
		}
	}
	return all
}

// partitionProblems returns at most one problem of each kind for a topic, with the reason of its first partition.
func (r *runner) partitionProblems(img *meta.Image, m *meta.Mirror) (all []health.Problem) {
	index := make(map[[2]string]int)
	for _, p := range r.ledPartitions(img, m.Name) {
		row, problem := r.copier.status(img, m, p), health.Problem{}
		switch cause, remedy, _ := strings.Cut(row.Reason, "; "); {
		case row.State == mirrors.Stopped:
			problem.Kind, problem.Text = "mirror_stopped", fmt.Sprintf("mirror %s has stopped copying (%s)", m.Name, cause)
			problem.Remedy = cmp.Or(remedy, "correct the cause, or change the mirror with sluice mirror alter "+m.Name)
		case r.copier.stalled(p, m):
			problem.Kind = "mirror_stalled"
			problem.Text = fmt.Sprintf("mirror %s has copied nothing for over %v (%s)", m.Name, stallAfter, cmp.Or(row.Reason, "no fetch succeeds"))
			problem.Remedy = fmt.Sprintf("restore the source or the connection to it, or run sluice mirror pause %[1]s; "+
				"if the source is lost, run sluice mirror promote %[1]s --force", m.Name)
		default:
			continue
		}
		key := [2]string{problem.Kind, row.Topic}
		if _, found := index[key]; !found {
			index[key], all = len(all), append(all, problem)
		}
		all[index[key]].Topics = append(all[index[key]].Topics, fmt.Sprintf("%s/%d", row.Topic, row.Partition))
	}
	return all
}

// stalled does not count the time for which the throttle delays the next fetch, or for which the mirror was paused.
func (c *copier) stalled(p *engine.Partition, m *meta.Mirror) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.tasks[p]
	return t != nil && t.mirror.State == m.State && c.r.o.Clock.Steady()-max(t.copiedAt, c.paidAt) >= stallAfter
}
