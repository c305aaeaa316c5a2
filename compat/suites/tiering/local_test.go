package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// awaitUploadedTo waits until the last uploaded offset of a topic's partition 0 is the one before end.
func (r *rig) awaitUploadedTo(topic string, end int64) {
	r.T.Helper()
	admin := kadm.NewClient(r.Connect())
	defer admin.Close()
	r.Eventually(func() error {
		all, err := admin.ListOffsetsAfterMilli(r.T.Context(), -5, topic)
		if got := all[topic][0]; err == nil && (got.Err != nil || got.Offset != end-1) {
			err = fmt.Errorf("the last uploaded offset is %+v, want %d", got, end-1)
		}
		return err
	})
}

// awaitFirstSegment waits until a broker's first segment of a topic's partition 0 begins at an offset.
func (r *rig) awaitFirstSegment(broker int, topic string, base int) {
	r.T.Helper()
	r.Eventually(func() error {
		if files := r.Files(broker, topic+"-0/*.log"); len(files) == 0 || filepath.Base(files[0]) != fmt.Sprintf("%020d.log", base) {
			return fmt.Errorf("broker %d has the segments %v, want the first at %d", broker, files, base)
		}
		return nil
	})
}

// The partition goes from one replica to three and on to another single one. No local retention is set, so the uploaded
// end lies inside the leader's only segment.
//
// Dynamic settings: remote.log.copy.disable.
func TestMoveCopiesOnlyWhatIsNotUploaded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// A snapshot has all local segments while the lease has lapsed, so the lease must outlast a slow machine.
		r := start(t, 3, "sluice.remote.owner.interval.ms=3000", "sluice.remote.delete.delay.ms=10000")
		r.Sluice("topic create moved -p 1 -r 1 -c remote.storage.enable=true")
		r.Sluice("partition move moved/0 --to 1 --wait")
		r.Produce("moved", 0, 100)
		r.awaitUploadedTo("moved", 100)
		r.Sluice("topic alter moved -c remote.log.copy.disable=true")
		r.Produce("moved", 100, 120)
		r.Sluice("partition move moved/0 --to 1,2,3 --wait")
		for _, broker := range []int{2, 3} {
			if files := r.Files(broker, "moved-0/00000000000000000000.log"); files != nil {
				t.Errorf("broker %d has copied the uploaded records", broker)
			}
		}
		r.Sluice("partition move moved/0 --to 3 --wait")
		r.Brokers[2].Kill()
		r.Start(3)
		r.Healthy()
		r.Holds("moved", 0, 120)
		r.Sluice("topic alter moved -c remote.log.copy.disable=false")
		r.Produce("moved", 120, 130)
		r.awaitUploadedTo("moved", 130)
		r.Holds("moved", 0, 130)
	})
}

// Dynamic settings: follower.fetch.last.tiered.offset.enable, local.retention.ms.
func TestMoveCanCopyAllLocalSegments(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, "sluice.balancer.enable=false")
		r.Sluice("config set broker follower.fetch.last.tiered.offset.enable=false")
		r.Sluice("topic create whole -p 1 -r 1 -c remote.storage.enable=true")
		r.Produce("whole", 0, 100)
		r.awaitUploadedTo("whole", 100)
		r.Sluice("topic set-replicas whole 3 --wait")
		for broker := 1; broker <= 3; broker++ {
			r.awaitFirstSegment(broker, "whole", 0)
		}
		r.Sluice("topic alter whole -c local.retention.ms=1")
		r.awaitEvicted("whole")
		r.Holds("whole", 0, 100)
	})
}

// A single node is killed with prepared transactions. It then loses its journal, and later a partition's directory.
func TestRecoveryKeepsUploadedRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, twoPhase...)
		r.Sluice("topic create kept prepared -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
		first, second := r.holdBack("prepared")
		r.killAll()
		r.Start()
		r.release("prepared", r.Brokers[0], first, second)
		r.killAll()
		r.Start()
		r.awaitCommitted("prepared", 20)

		r.Produce("kept", 0, 100)
		r.awaitFirstSegment(1, "kept", 100)
		run := func(flags ...string) site.Result {
			return r.Exec("", append([]string{"recover", "--yes", r.Path(1)}, flags...)...)
		}
		withBucket := "--override=sluice.remote.url=file://" + r.dir

		r.Stop()
		r.Must(os.RemoveAll(r.Path(1, "journal")))
		r.Must(run(withBucket).Err())
		r.Start()
		r.Holds("kept", 0, 100)
		r.awaitCommitted("prepared", 20)
		r.Produce("kept", 100, 150)
		r.awaitUploadedTo("kept", 150)

		r.Stop()
		r.Must(os.RemoveAll(r.Path(1, "kept-0")))
		if run().Err() == nil {
			t.Fatal("the partition was recovered without its bucket")
		}
		r.Must(run(withBucket).Err())
		r.Start()
		r.Produce("kept", 150, 160)
		r.awaitUploadedTo("kept", 160)
		r.Holds("kept", 0, 160)
	})
}
