package security

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestLimitsByPrefix(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "sluice.balancer.enable=false")
		s.Sluice("topic create a.old -p 2 -c retention.ms=-1")
		s.Expect(0, `a.old has retention.ms=-1 \(endless\)(?s).*would change`, "limit set a. max_partitions=12 retention.ms=..30d --dry-run")
		s.Expect(3, "has no limit", "limit delete a. --yes")
		s.Expect(2, "not a number", "limit set a. compression.type=gzip..zstd")
		s.Expect(0, "from none to max_partitions=12 retention.ms=..30d", "limit set a. max_partitions=12 retention.ms=..30d")

		s.Expect(1, `a\.old +retention.ms +-1 +\.\.30d`, "limit check")
		s.Produce("a.old", 0, 3)
		s.Sluice("topic alter a.old -c retention.ms=60d")
		s.Expect(5, "allows at most", "topic alter a.old -c retention.ms=61d")
		s.Sluice("topic alter a.old -c retention.ms=30d")
		s.Sluice("limit check")

		s.Sluice("limit set a. min_replicas=3")
		s.Expect(5, "min_replicas=3", "topic set-replicas a.old 1 --dry-run")

		raceForPartitions(t, s)
		auto := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("a.auto")}}}
		s.Sluice("topic add-partitions a.old --total 3")
		resp, err := auto.RequestWith(t.Context(), s.Connect())
		if s.Must(err); resp.Topics[0].ErrorCode != kerr.PolicyViolation.Code {
			t.Errorf("automatic creation gives %d", resp.Topics[0].ErrorCode)
		}

		time.Sleep(10 * time.Second)
		row := site.JSON[[]limits.Row](s, "limit list")[0]
		if row.Topics != 4 || row.Partitions != 12 || row.Disk == 0 || !row.Complete || row.BytesIn == nil {
			t.Errorf("got %+v", row)
		}

		metrics := s.GetAll("/metrics")
		for series, want := range map[string]int{
			`topics{prefix="a."} 4`: 1, `partitions{prefix="a."} 12`: 1, `max_partitions{prefix="a."} 12`: 1,
			`disk_bytes{`: 3, `bucket_bytes{prefix="a."} 0`: 3, `bytes_in_total{prefix="a."} 0`: 2, `bytes_out_total{`: 3,
		} {
			if got := strings.Count(metrics, "\nsluice_prefix_"+series); got != want {
				t.Errorf("%d brokers report %s, want %d", got, series, want)
			}
		}

		s.Brokers[0].Kill()
		s.Await(`12/12 +at least`, "limit list")
		s.Expect(5, "with 0 left", "topic create a.late")
	})
}

// raceForPartitions has nine clients ask for three partitions each, where ten are left.
func raceForPartitions(t *testing.T, s *site.Site) {
	errs := make([]error, 9)
	var clients sync.WaitGroup
	for i := range errs {
		admin := kadm.NewClient(s.Connect())
		clients.Go(func() { _, errs[i] = admin.CreateTopic(t.Context(), 3, 3, nil, fmt.Sprint("a.", i)) })
	}
	clients.Wait()

	if rejected := strings.Count(fmt.Sprint(errs), kerr.PolicyViolation.Message); rejected != 6 {
		t.Errorf("%d requests were rejected, want 6: %v", rejected, errs)
	}
}

func TestApplyJudgesAFileAsAWhole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
		file := func(most int, rest string) string {
			return "apply -f " + tlsFile(t, fmt.Sprintf("limits:\n- {prefix: a., max_partitions: %d, min_replicas: 3}\n%s", most, rest))
		}
		const two = "topics:\n- {name: a.1, partitions: 3}\n- {name: a.2, partitions: 3}\nviews:\n- {name: a.v, source: a.1, filter: key = 'k'}"

		s.Expect(5, `nothing was changed.* line 5: topic a.2.* with 2 left`, file(5, two))
		s.Expect(0, `^$`, "limit list -o name")
		s.Sluice(file(6, two))
		s.Expect(0, "no changes", file(6, two))

		grown := strings.ReplaceAll(two, "3}", "4}")
		s.Expect(5, "with 0 left", file(7, grown)+" --dry-run")
		s.Sluice(file(8, grown))
		s.Expect(0, `have 8 partitions, and its limit is max_partitions=7`, file(7, grown)+" --dry-run")
		s.Expect(0, `undeclared +topic +a.1(?s).*undeclared +view +a.v`, file(8, "")+" --dry-run --undeclared a.")

		exported := s.Sluice("export")
		s.Sluice("limit delete a. --yes")
		if without := s.Sluice("export"); strings.Contains(without, "limits") {
			t.Errorf("release 0.13 cannot read this:\n%s", without)
		}
		s.Expect(0, `create +limit +a\. +max_partitions +- +8`, "apply -f "+tlsFile(t, exported))

		s.Sluice("limit set q max_partitions=1")
		s.Sluice("apply -f " + tlsFile(t, `limits: [{prefix: "", max_partitions: 9}]`))
		s.Expect(5, "with 0 left", "queue create q -p 1")
		if names := s.Sluice("topic list -o name"); strings.Contains(names, "dlq") {
			t.Errorf("a rejected queue has left a part: %s", names)
		}
	})
}

func TestLimitsLetAQueueBeDeleted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
		s.Sluice("queue create q -p 1")
		s.Sluice("limit set q max.message.bytes=..512KiB")
		s.Expect(4, "could not be opened again", "queue delete q --dry-run")
		s.Expect(4, "could not be opened again", "queue delete q --yes")
		s.Expect(0, `max.message.bytes +1048588`, "config get topic q --all")

		s.Sluice("limit set q max.message.bytes=1KiB..2MiB")
		s.Sluice("queue delete q --yes")
	})
}

func TestLimitsStopOnlyANewMirror(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, s := site.Start(t, 1, "offsets.topic.num.partitions=1"), site.Start(t, 1, "offsets.topic.num.partitions=1")
		source.Sluice("topic create a.1 -p 3")
		s.Sluice("limit set a. max_partitions=2")
		s.Expect(4, "with 2 left", "mirror create m --from "+source.Servers())
		s.Expect(0, `^$`, "topic list -o name")

		s.Sluice("mirror create m --topics other --from " + source.Servers())
		s.Expect(4, "with 2 left", "mirror alter m --topics .*")

		s.Sluice("limit set a. max_partitions=3")
		s.Sluice("mirror alter m --topics .*")
		s.Await(`3/3`, "limit list")
		source.Sluice("topic create a.2 -p 1")
		source.Produce("a.2", 0, 3)
		s.Await(`4/3`, "limit list")
		s.Await(`^0\n1\n2\n`, "consume a.2 -n 3")

		source.Stop()
		s.Expect(4, "limits cannot be checked", "mirror alter m --topics a.*")
		s.Sluice("mirror alter m --throttle 1MB/s --topics .*")
	})
}
