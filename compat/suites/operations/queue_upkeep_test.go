//go:build synctests

package operations

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestWaitingRecordsAreMeasured(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Sluice("topic create t -p 1")
		s.Sluice("config set group g share.auto.offset.reset=earliest share.order=key")
		s.Sluice("produce t -k key", "a", "b", "c")
		s.Must(s.Connect(kgo.ShareGroup("g"), kgo.ConsumeTopics("t")).PollFetches(t.Context()).Err())

		time.Sleep(10 * time.Second)
		metrics, err := site.Get(s.Leader("t").HTTP(), "/metrics")
		s.Must(err)
		ratio, err := strconv.ParseFloat(regexp.MustCompile(`"queue_waiting"} (.*)`).FindStringSubmatch(metrics)[1], 64)
		if err != nil || ratio != 2/20e6 {
			t.Errorf("ratio %v, error %v, want 2 of 20 million", ratio, err)
		}
	})
}

func TestRollOfAckedRetentionIsNamedAndRetried(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create t -p 1 -c retention.policy=acked -c retention.acked.groups=g")
		s.Sluice("produce t", "a", "b", "c")
		s.Sluice("group seek g -t t --to 1")
		s.Sluice("topic trim t --to 1 --yes")
		heal := bubble.FailFiles(s.Brokers[0], vfs.Rule{Op: vfs.OpCreate, Glob: "00000000000000000003.log"})
		time.Sleep(2 * time.Minute)

		cleared := s.Problem("background_job_failing")
		s.Expect(0, "segment rolling keeps failing on node 1", "cluster health")

		heal()
		s.Poll("the roll", func() bool { return len(s.Files(1, "t-0/*3.log")) == 1 })
		cleared()
	})
}
