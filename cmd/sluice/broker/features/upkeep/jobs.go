package upkeep

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
)

const (
	failingMetric     = "sluice_background_jobs_failing"
	uncleanableMetric = "kafka_log_logcleanermanager_uncleanable_partitions_count"
)

// Jobs reports the failures in the broker's jobs.Tracker.
var Jobs = host.Feature{
	Name: "the report of failing jobs",
	Metrics: []host.Family{
		{Name: failingMetric, Labels: []string{"name"}, Help: "Background jobs of that name that keep failing."},
		{Name: uncleanableMetric, Help: "Partitions whose last compaction has failed. It is retried."},
	},
	Start: func(env *host.Env) host.Part { return failingJobs{tracker: env.Jobs, node: env.Controller.NodeID()} },
}

type failingJobs struct {
	host.Quiet
	tracker *jobs.Tracker
	node    kafkaproto.NodeID
}

// Problems implements host.Part.
func (j failingJobs) Problems() (all []health.Problem) {
	for _, f := range j.tracker.Failures() {
		if !f.Lasting {
			continue
		}

		name := strings.ReplaceAll(f.Name, "_", " ")
		p := health.Problem{
			Kind:   "background_job_failing",
			Text:   fmt.Sprintf("%s keeps failing on node %d%s", name, j.node, cause(f.Err)),
			Remedy: fmt.Sprintf("correct the error in the log of node %d; the node retries, and needs no restart", j.node),
		}
		if f.GivenUp {
			p.Text = fmt.Sprintf("%s has failed on node %d%s", name, j.node, cause(f.Err))
			p.Remedy = fmt.Sprintf("correct the error in the log of node %d, then restart the node", j.node)
		}
		if f.Partition.Topic != "" {
			p.Topics = []string{partitionName(f.Partition)}
		}
		all = append(all, p)
	}
	return all
}

// cause returns the class of an error, in brackets. Its whole text can name topics that the reader may not describe.
func cause(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return " (" + errno.Error() + ")"
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return " (" + code.Message + ")"
	}
	return ""
}

func partitionName(tp kafkaproto.TopicPartition) string {
	return fmt.Sprintf("%s/%d", tp.Topic, tp.Partition)
}

// Collect implements host.Part.
func (j failingJobs) Collect(sink host.Sink) {
	var uncleanable float64
	lasting := map[string]float64{jobs.Compaction: 0}
	for _, f := range j.tracker.Failures() {
		if f.Name == jobs.Compaction {
			uncleanable++
		}
		if f.Lasting {
			lasting[f.Name]++
		}
	}

	sink(uncleanableMetric, uncleanable)
	for name, count := range lasting {
		sink(failingMetric, count, name)
	}
}
