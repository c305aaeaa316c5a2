package upgrade

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// queueCommands each need feature level 3. The error names the feature.
var queueCommands = []struct{ args, feature string }{
	{"config set group workers share.auto.offset.reset=earliest", "share.auto.offset.reset"},
	{"topic alter jobs -c order.strict=true", "order.strict"},
	{"topic alter jobs -c retention.policy=acked -c retention.acked.groups=workers", "retention.acked.groups"},
	{"group seek workers --share --to start --topic jobs", "share group"},
	{"consume jobs --share -g workers -n 1", "share group"},
}

func (f *fleet) wantQueuesRejected() {
	f.T.Helper()
	f.Must(f.createTopic("jobs", 1))
	f.Must(f.Connect().ProduceSync(f.T.Context(), &kgo.Record{Topic: "jobs", Value: []byte("job")}).FirstErr())
	for _, c := range queueCommands {
		r := f.Try(c.args)
		out, err := r.Stdout+r.Stderr, r.Err()
		if err == nil || !strings.Contains(out, c.feature+" requires feature level 3") || !strings.Contains(out, "sluice cluster upgrade") {
			f.T.Fatalf("sluice %s before the upgrade: %s", c.args, out)
		}
	}
}

// wantQueuesWorking consumes the record of wantQueuesRejected, without a restart since the finalization.
func (f *fleet) wantQueuesWorking() {
	f.T.Helper()
	for _, c := range queueCommands {
		f.Eventually(func() error { // brokers learn the new level one after another
			return f.Try(c.args).Err()
		})
	}
	adm := kadm.NewClient(f.Connect())
	f.Eventually(func() error {
		starts, err := adm.ListStartOffsets(f.T.Context(), "jobs")
		if err == nil && starts["jobs"][0].Offset != 1 {
			return errors.New("the acknowledged record was not deleted")
		}
		return err
	})
}

// takeJobs accepts n jobs of a topic with one partition. It first waits for the preferred leader, whose return after a
// restart would end the locks and fail the acknowledgements.
func (f *fleet) takeJobs(topic, group string, n int) []string {
	f.T.Helper()
	admin := kadm.NewClient(f.Connect())
	defer admin.Close()

	f.Poll("the preferred leader of "+topic, func() bool {
		all, err := admin.ListTopics(f.T.Context(), topic)
		p := all[topic].Partitions[0]
		return err == nil && len(p.Replicas) > 0 && p.Leader == p.Replicas[0]
	})

	return strings.Fields(f.Sluice(fmt.Sprintf("consume %s --share -g %s -n %d", topic, group, n)))
}
