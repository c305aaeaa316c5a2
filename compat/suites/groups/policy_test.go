package groups

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// policyCases are the groups whose start the coordinator must leave to auto.offset.reset.
var policyCases = map[string]func(r *reader){
	"latest on old records": func(r *reader) {
		r.Sluice("produce t -p 1", "old")
		r.join()
		r.commitFirstPartition()
		r.leave()
		r.join()
		r.receives()
	},
	"earliest without a commit": func(r *reader) {
		r.Sluice("produce t -p 0", "old")
		r.join(kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		r.Sluice("produce t -p 1", "new")
		r.receives("old", "new")
		r.leave()
		r.join(kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		r.receives("old", "new")
	},
	"never commits": func(r *reader) {
		r.Sluice("topic create other")
		r.Sluice("group seek g --topic other --to end") // An offset of a topic that it does not read is no evidence.
		r.join()
		r.Sluice("produce t -p 0", "live")
		r.receives("live")
		time.Sleep(time.Minute)
		r.client.ForceRebalance()
		r.receives()

		r.leave()
		r.Sluice("produce t -p 1", "missed")
		r.join()
		r.receives()
	},
	"subscribes to an existing topic": func(r *reader) {
		r.Sluice("topic create before")
		r.Sluice("produce before", "before the group")
		r.join()
		r.commitFirstPartition()
		r.Sluice("topic create long-ago")
		r.Sluice("produce long-ago", "long ago")
		time.Sleep(11 * time.Minute)

		r.client.AddConsumeTopics("before", "long-ago")
		r.receives()
		r.Sluice("produce long-ago", "new")
		r.receives("new")
	},
	"offsets deleted": func(r *reader) {
		forgets(r, "group delete-offsets g --topic t --yes")
	},
	"group deleted": func(r *reader) {
		forgets(r, "group delete g --yes")
	},
	"monitor": func(r *reader) {
		monitor := kadm.NewClient(r.Connect())
		fetch := func() {
			all, err := monitor.FetchOffsetsForTopics(r.T.Context(), "g", "t")
			r.Must(err)
			all.Each(func(o kadm.OffsetResponse) {
				if o.At != -1 {
					r.T.Errorf("the monitor gets offset %d for partition %d", o.At, o.Partition)
				}
			})
		}
		r.Sluice("group seek other --topic t --to end") // creates the coordinator's topic
		fetch()
		r.Sluice("produce t -p 1", "old")
		fetch()
		r.join()
		r.receives()
	},
	"none": func(r *reader) {
		r.join(kgo.ConsumeResetOffset(kgo.NewOffset().AtCommitted()))
		if got, err := r.poll(); err == nil {
			r.T.Errorf("a group without offsets has received %q and no error", got)
		}
	},
	"topic created again while stopped": func(r *reader) {
		r.join()
		r.commitFirstPartition()
		r.leave()
		r.Sluice("topic delete t --yes")
		r.Sluice("topic create t -p 2")
		r.Sluice("produce t -p 1", "old")
		r.join()
		r.receives()
	},
	"new view of old records": func(r *reader) {
		r.Sluice("topic create source")
		r.Sluice("produce source -k eu", "old")
		r.joinPattern()
		r.commitFirstPartition()
		r.Sluice("topic create t.eu -c view.source=source -c view.filter=key='eu'")
		r.receives()
		r.Sluice("produce source -k eu", "new")
		r.receives("new")
	},
	"mirrored topic": func(r *reader) {
		source := site.Start(r.T, 1)
		source.Sluice("topic create t.copy")
		source.Sluice("produce t.copy", "old")
		r.joinPattern()
		r.commitFirstPartition()
		r.Sluice("mirror create standby --from " + source.Servers())
		r.Await("old", "consume t.copy -e")
		time.Sleep(settle)

		r.leave() // It may have found the topic before the record, so only its next start is certain.
		r.joinPattern()
		r.receives()
	},
}

// forgets requires that a group which had an empty partition starts like a new one after a command.
func forgets(r *reader, command string) {
	r.join()
	r.commitFirstPartition()
	r.leave()
	r.Sluice("produce t -p 1", "old")
	r.Sluice(command)
	r.join()
	r.receives()
}

func TestPolicyDecides(t *testing.T) {
	for name, play := range policyCases {
		t.Run(name, func(t *testing.T) { eachProtocol(t, 1, play) })
	}
}

func TestOldRecordsAreSkippedOnBinary(t *testing.T) {
	t.Parallel()
	r := &reader{Site: site.Start(t, 3, settings...)}
	r.Sluice("topic create t -p 2")
	r.Sluice("produce t -p 1", "old")
	r.join()
	r.Await(`t +1 .*kgo`, "group describe g")
	r.Poll("a new record", func() bool {
		r.Sluice("produce t -p 1", "new")
		got, _ := r.poll()
		if slices.Contains(got, "old") {
			t.Fatalf("the group has received %q", got)
		}
		return len(got) > 0
	})
}
