package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
)

// queueCommands each need feature level 3. The error names the feature.
var queueCommands = []struct{ args, feature string }{
	{"config set group workers share.auto.offset.reset=earliest", "share.auto.offset.reset"},
	{"topic alter jobs -c order.strict=true", "order.strict"},
	{"topic alter jobs -c retention.policy=acked -c retention.acked.groups=workers", "retention.acked.groups"},
	{"group seek workers --share --to start --topic jobs", "share group"},
	{"consume jobs --share -g workers -n 1", "share group"},
}

func (f *fleet) runQueueCommand(args string) (string, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, cluster.Binary(f.t),
		append(strings.Fields(args), "--timeout=60s", "-b", strings.Join(f.seeds(), ","))...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("sluice %s: %w: %s", args, err, out)
	}
	return string(out), err
}

func (f *fleet) wantQueuesRejected() {
	f.t.Helper()
	must(f.t, f.createTopic("jobs", 1))
	must(f.t, f.client().ProduceSync(f.t.Context(), &kgo.Record{Topic: "jobs", Value: []byte("job")}).FirstErr())
	for _, c := range queueCommands {
		out, err := f.runQueueCommand(c.args)
		if err == nil || !strings.Contains(out, c.feature+" requires feature level 3") || !strings.Contains(out, "sluice cluster upgrade") {
			f.t.Fatalf("sluice %s before the upgrade: %s", c.args, out)
		}
	}
}

// wantQueuesWorking consumes the record of wantQueuesRejected, without a restart since the finalization.
func (f *fleet) wantQueuesWorking() {
	f.t.Helper()
	for _, c := range queueCommands {
		eventually(f.t, func() error { // brokers learn the new level one after another
			_, err := f.runQueueCommand(c.args)
			return err
		})
	}
	adm := kadm.NewClient(f.client())
	eventually(f.t, func() error {
		starts, err := adm.ListStartOffsets(f.t.Context(), "jobs")
		if err == nil && starts["jobs"][0].Offset != 1 {
			return errors.New("the acknowledged record was not deleted")
		}
		return err
	})
}
