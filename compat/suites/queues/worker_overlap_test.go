//go:build synctests

package queues

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

const (
	shareState = "__share_group_state"
	// With its round trip a job takes at least 4 ms, and a broker defers accepts for at most 100 ms.
	overlapJobs, overlapSlots, overlapJobTime, maxAhead = 400, 2, 2 * time.Millisecond, 55
)

// backlog is a worker on a queue whose leader is not its share coordinator.
type backlog struct {
	operator
	queue               string
	leader, coordinator *cluster.Broker
	worker              *process.Cmd
	runs                [overlapJobs]atomic.Int64
	total               atomic.Int64
	underWay            chan struct{}
}

func startBacklog(t *testing.T, queueFlags string) *backlog {
	b := &backlog{operator: newOperator(t, 3, "share.coordinator.state.topic.num.partitions=1"), underWay: make(chan struct{})}
	for n := 0; b.leader == b.coordinator; n++ {
		b.queue = fmt.Sprint("jobs", n)
		b.Sluice("queue create " + b.queue + " -p 1" + queueFlags)
		b.Healthy()
		b.leader, b.coordinator = b.Leader(b.queue), b.Leader(shareState)
	}
	b.Produce(b.queue, 0, overlapJobs)
	address := cluster.FreeAddress(t)
	listener, err := process.Listen(address)
	b.Must(err)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		offset, _ := strconv.Atoi(r.Header.Get("Sluice-Job-Offset"))
		if b.runs[offset].Add(1); b.total.Add(1) == 55 {
			close(b.underWay)
		}
		<-time.After(overlapJobTime)
	})}
	go server.Serve(listener) // It ends with Close.
	t.Cleanup(func() { _ = server.Close() })
	b.worker = b.Command(fmt.Sprintf("queue work %s --until-empty --concurrency %d --post http://%s", b.queue, overlapSlots, address))
	b.worker.Stderr = new(bytes.Buffer)
	b.Must(b.worker.Start())
	return b
}

// finish checks that every job ran, and that none ran again after it had counted as accepted. It returns the number of warnings.
func (b *backlog) finish() (doubtful int) {
	b.Helper()
	err := b.worker.Wait()
	said := fmt.Sprint(b.worker.Stderr)
	summary := regexp.MustCompile(`accepted (\d+) jobs`).FindStringSubmatch(said)
	if err != nil || summary == nil {
		b.Fatalf("%v:\n%s", err, said)
	}
	for offset := range b.runs {
		runs, warnings := int(b.runs[offset].Load()), strings.Count(said, fmt.Sprintf("job %s/0@%d ", b.queue, offset))
		if doubtful += warnings; runs == 0 || runs > warnings+1 {
			b.Fatalf("job %d ran %d times:\n%s", offset, runs, said)
		}
	}
	if accepted, _ := strconv.Atoi(summary[1]); accepted > overlapJobs || accepted+doubtful < overlapJobs {
		b.Errorf("%d jobs are accepted, and %d are in doubt", accepted, doubtful)
	}
	b.Logf("%d runs, %d warnings", b.total.Load(), doubtful)
	return doubtful
}

func TestAcceptsOfABacklogShareCommits(t *testing.T) {
	t.Parallel()
	for flags, shared := range map[string]bool{"": true, " --key-order": false} {
		t.Run("flags="+flags, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				b := startBacklog(t, flags)
				doubtful := b.finish()
				ends, err := kadm.NewClient(b.Connect()).ListEndOffsets(t.Context(), shareState)
				b.Must(err)
				const fetches = overlapJobs / overlapSlots
				if commits := ends[shareState][0].Offset; doubtful > 0 || shared && commits > fetches*3/4 || !shared && commits < fetches {
					t.Errorf("%d commits for %d fetches, and %d warnings", commits, fetches, doubtful)
				}
			})
		})
	}
}

func TestWorkerOutrunsAFailingCommitOnlyBriefly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := startBacklog(t, "")
		<-b.underWay
		heal := bubble.Cut(b.leader, b.coordinator)
		before := b.total.Load()
		<-time.After(time.Second)
		if ahead := b.total.Load() - before; ahead <= 2*overlapSlots || ahead > maxAhead {
			t.Errorf("%d jobs started without a commit", ahead)
		}
		<-time.After(15 * time.Second) // longer than share.coordinator.write.timeout.ms
		if heal(); b.finish() == 0 {
			t.Error("the worker did not warn of the failed commit")
		}
	})
}

func TestLeaderDiesBetweenAFetchAndTheCommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := startBacklog(t, "")
		<-b.underWay
		b.leader.Kill()
		if doubtful := b.finish(); doubtful == 0 || doubtful > maxAhead {
			t.Errorf("%d jobs are in doubt", doubtful)
		}
	})
}
