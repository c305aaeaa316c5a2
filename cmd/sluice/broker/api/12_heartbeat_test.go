package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestHeartbeat(t *testing.T) {
	c := newGroupRig(t).dial()
	id, generation := c.member("g")
	eachVersion(t, kmsg.Heartbeat, func(t *testing.T, v int16) {
		for _, x := range []struct {
			group, member string
			generation    int32
			want          *kerr.Error
		}{
			{"g", id, generation, nil},
			{"g", id, generation + 1, kerr.IllegalGeneration},
			{"g", "stranger", generation, kerr.UnknownMemberID},
			{"nobody", id, generation, kerr.UnknownMemberID},
			{"", id, generation, kerr.InvalidGroupID},
		} {
			req := kmsg.NewPtrHeartbeatRequest()
			req.Group, req.MemberID, req.Generation = x.group, x.member, x.generation
			resp := ask[*kmsg.HeartbeatResponse](c, req, v)
			wantCode(t, x.group+" "+x.member, resp.ErrorCode, x.want)
		}
	})
}

// TestCoordinated: which members have not come since a moment is known by the connections, as long as they are open. One
// that has been silent for longer than a heartbeat is none.
func TestCoordinated(t *testing.T) {
	r := newRig(t, rigOptions{})
	other := r.dial()
	ask[*kmsg.MetadataResponse](other, kmsg.NewPtrMetadataRequest(), 9)
	ask[*kmsg.InitProducerIDResponse](other, kmsg.NewPtrInitProducerIDRequest(), 4)
	began := r.broker.Clock.Now()
	if silent, last := r.broker.Coordinated(began); silent != 0 || !last.IsZero() {
		t.Errorf("without a member: %d are silent, the last one came at %v", silent, last)
	}
	member := r.dial()
	ask[*kmsg.HeartbeatResponse](member, kmsg.NewPtrHeartbeatRequest(), 4)
	if silent, last := r.broker.Coordinated(began); silent != 0 || last.Before(began.Truncate(time.Millisecond)) {
		t.Errorf("when it has come: %d are silent, the last one came at %v", silent, last)
	}
	later := r.broker.Clock.Now().Add(time.Second)
	if silent, last := r.broker.Coordinated(later); silent != 1 || !last.IsZero() {
		t.Errorf("a second later: %d are silent, the last one came at %v", silent, last)
	}
	if silent, _ := r.broker.Coordinated(later.Add(heartbeats)); silent != 0 {
		t.Error("it is waited for though it never comes")
	}
	if err := member.conn.Close(); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
		if silent, _ := r.broker.Coordinated(later); silent == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("after the member has gone")
		}
	}
}
