package combination

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// resumeQuietPartition stops a group that starts at the end, and that has read only one of two partitions. After a broker's
// kill it must receive the record that the other has got meanwhile, and none again.
func (w *world) resumeQuietPartition() {
	const name = "quiet"
	w.do("topic create " + name + " -p 2 -r 3")
	join := func() *kgo.Client {
		return w.Connect(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit())
	}
	poll := func(member *kgo.Client, patience time.Duration) (values []string) {
		ctx, cancel := context.WithTimeout(w.T.Context(), patience)
		defer cancel()
		for len(values) == 0 && ctx.Err() == nil {
			member.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		}
		return values
	}

	first := join()
	w.Poll("a first record", func() bool { // The member may not have found the end yet.
		w.Sluice("produce "+name+" -p 0", "first")
		return len(poll(first, time.Second)) > 0
	})
	w.Eventually(func() error {
		poll(first, time.Second)
		if err := first.CommitUncommittedOffsets(w.T.Context()); err != nil {
			return err
		}
		_, err := w.Match(0, fmt.Sprintf(`(?s)lag 0\n.*%s +1 +0 +0\b`, name), "group describe "+name)
		return err
	})
	first.Close()

	w.killAnd(func() { w.Sluice("produce "+name+" -p 1", "meanwhile") })
	second := join()
	if got := poll(second, site.Patience); !slices.Equal(got, []string{"meanwhile"}) {
		w.T.Errorf("group %s has received %q after its restart", name, got)
	}
	second.Close()

	w.Await("", "group delete --yes "+name)
	w.deleteTopic(name)
}
