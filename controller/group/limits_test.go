package group

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// formGroup joins and syncs one member, and returns the first error or "ok".
func (w *world) formGroup(id string, metadataBytes, assignmentBytes int) (result string) {
	join, sync := validJoin(id), kmsg.NewPtrSyncGroupRequest()
	join.Protocols[0].Metadata = make([]byte, metadataBytes)
	w.svc.Join(Client{ID: "c"}, join, func() {}, func(r *kmsg.JoinGroupResponse) {
		result, sync.Group, sync.MemberID, sync.Generation = code(r.ErrorCode), id, r.MemberID, r.Generation
	})
	w.clock.Advance(3 * time.Second)
	if result != "ok" {
		return "join: " + result
	}
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{
		{MemberID: sync.MemberID, MemberAssignment: make([]byte, assignmentBytes)},
	}
	w.svc.Sync(nil, sync, func(r *kmsg.SyncGroupResponse) { result = "sync: " + code(r.ErrorCode) })
	return result
}

func TestGroupRecordFollowsMaxMessageBytes(t *testing.T) {
	w := newWorld()
	defer w.svc.Close()
	for _, c := range []struct {
		name                          string
		setting, metadata, assignment int
		want                          string
	}{
		{"default", 1_048_588, 1_040_000, 0, "sync: ok"},
		{"large member", 1_048_588, 2 << 20, 0, "join: MESSAGE_TOO_LARGE"},
		{"large sum", 1_048_588, 600_000, 600_000, "sync: MESSAGE_TOO_LARGE"},
		{"raised", 5 << 20, 2 << 20, 2 << 20, "sync: ok"},
		{"lowered", 1000, 900_000, 0, "sync: ok"},
	} {
		w.svc.o.MaxMessageBytes = func() int { return c.setting }
		if got := w.formGroup(c.name, c.metadata, c.assignment); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// An offset commit that was verified before its transaction ended is rejected, however late it arrives.
func TestLateTransactionalCommitAfterCleanup(t *testing.T) {
	r := &recorder{t: t, m: NewMachine(DefaultConfig()), now: coord.Now{Wall: 1000, Steady: 1000}}
	r.m.Loaded(r.now)
	producer := coord.Producer{ID: 7}
	r.do(&endTxnInput{marker: coord.Marker{Producer: producer}, at: 5})
	r.advance(r.m.cfg.RetentionCheckMs)
	r.do(&endTxnInput{marker: coord.Marker{Producer: coord.Producer{ID: 8}}, at: 6})
	commit := &commitInput{
		group: "g", generation: -1, retention: -1, producer: &producer, asked: 4,
		partitions: []shard.CommitPartition{{Topic: "t"}},
	}
	if r.do(commit); len(r.m.offsets.Pending()) != 0 {
		t.Fatal("the late commit is pending")
	}
	commit.asked = 7
	if r.do(commit); len(r.m.offsets.Pending()) != 1 {
		t.Fatal("a commit of the next transaction was rejected")
	}
}
