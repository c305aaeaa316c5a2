package heal

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
)

func TestGoldenPeerMethods(t *testing.T) {
	if methodUnusable.ID != 0x203 || methodOverfull.ID != 0x204 {
		t.Error("the id of a method has changed")
	}
	topic := [16]byte([]byte("0123456789abcdef"))
	const replica = "0123456789abcdef" + "\x00\x00\x00\x01" + "\x00\x00\x00\x00\x00\x00\x00\x02"
	hosttest.Golden(t, methodUnusable.Request, unusableReplica{Topic: topic, Partition: 1, Replica: 2, Damaged: true}, replica+"\x01")
	hosttest.Golden(t, methodUnusable.Response, struct{}{}, "")
	hosttest.Golden(t, methodOverfull.Request, overfullReplica{Topic: topic, Partition: 1, Replica: 2, Epoch: 3, End: 4},
		replica+"\x00\x00\x00\x03"+"\x00\x00\x00\x00\x00\x00\x00\x04")
	hosttest.Golden(t, methodOverfull.Response, struct{}{}, "")
}
