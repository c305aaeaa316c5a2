//go:build kafka

package positions

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// trial is one case with one client. Its topics' names begin with its group's.
type trial struct {
	*site.Site
	world  *world
	client client
	// The topic first has two partitions. A case may create second.
	group, first, second string

	producer *kgo.Client
	admin    *kadm.Client
}

func newTrial(w *world, s *site.Site, c client, group string) *trial {
	t := &trial{world: w, client: c, group: group, first: group + "-first", second: group + "-second"}
	return t.on(s)
}

// on returns the trial on another cluster.
func (t trial) on(s *site.Site) *trial {
	t.Site = s
	t.producer = s.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	t.admin = kadm.NewClient(t.producer)
	return &t
}

// pattern matches both topics.
func (t *trial) pattern() string { return "^" + t.group + "-.*" }

func (t *trial) create(topic string) {
	t.T.Helper()
	_, err := t.admin.CreateTopic(t.T.Context(), 2, -1, nil, topic)
	t.Must(err)
}

func (t *trial) write(topic string, partition int32, values ...string) {
	t.T.Helper()
	for _, value := range values {
		record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}
		t.Must(t.producer.ProduceSync(t.T.Context(), record).FirstErr())
	}
}

func (t *trial) start(topics, policy, mode string) *reader {
	return t.world.programs.start(t.T, t.client, t.Servers(), t.group, topics, policy, mode)
}

// join starts a member that commits, with the default policy of most clients.
func (t *trial) join(topics string) *reader { return t.start(topics, "latest", "commit") }

// begin joins, and commits in partition 0 of the first topic. It writes nothing to partition 1.
func (t *trial) begin(topics string) *reader {
	t.T.Helper()
	r := t.join(topics)
	t.wantNothing(t.catchUp(r, t.first, 0))
	t.Poll("a commit", func() bool { return t.committed() > 0 })
	return r
}

// committed returns the group's offset in partition 0 of the first topic, or 0.
func (t *trial) committed() int64 {
	offsets, _ := t.admin.FetchOffsets(t.T.Context(), t.group) // The callers repeat.
	return offsets[t.first][0].At
}

// refusal is the result of a reader whose policy "none" has stopped it.
const refusal = "refusal"

var refusalText = regexp.MustCompile(`(?i)NoOffsetForPartition|no (previously|prior) committed offset|out.?of.?range`)

// catchUp writes probes until one arrives from each partition, so the reader has passed all earlier records. It returns the
// other values that the reader has received since its start, sorted. Without partitions it does not wait.
func (t *trial) catchUp(r *reader, topic string, partitions ...int32) []string {
	t.T.Helper()
	refused := func() bool { return slices.ContainsFunc(r.events("error"), refusalText.MatchString) }
	for _, partition := range partitions {
		probe := fmt.Sprint("probe-", t.world.probes.Add(1))
		t.Poll(fmt.Sprintf("a record of %s/%d", topic, partition), func() bool {
			t.write(topic, partition, probe)
			time.Sleep(500 * time.Millisecond)
			return refused() || slices.Contains(r.events("record"), probe)
		})
	}

	values := slices.DeleteFunc(r.events("record"), func(value string) bool { return strings.HasPrefix(value, "probe-") })
	if refused() {
		values = append(values, refusal)
	}
	slices.Sort(values)
	return values
}

// restart returns what a new member receives from the first topic.
func (t *trial) restart() []string {
	t.T.Helper()
	return t.catchUp(t.join(t.first), t.first, 0, 1)
}

func (t *trial) want(got []string, want ...string) {
	t.T.Helper()
	if !slices.Equal(got, want) {
		t.T.Fatalf("the group has received %q, want %q", got, want)
	}
}

func (t *trial) wantNothing(got []string) {
	t.T.Helper()
	t.want(got)
}

// awaitRecords waits until partition 0 of a topic has this many records.
func (t *trial) awaitRecords(topic string, n int64) {
	t.T.Helper()
	t.Eventually(func() error {
		ends, err := t.admin.ListEndOffsets(t.T.Context(), topic)
		if end := ends[topic][0].Offset; end < n {
			return cmp.Or(err, fmt.Errorf("%s ends at %d, want %d", topic, end, n))
		}
		return nil
	})
}

// awaitEmpty waits until the coordinator has noticed that the members have left.
func (t *trial) awaitEmpty() {
	t.T.Helper()
	t.Await(`(?i)\bEmpty\b`, "group describe "+t.group)
}
