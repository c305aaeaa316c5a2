package acked

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
)

func TestGoldenPeerMethods(t *testing.T) {
	if methodOffsets.ID != 0x410 {
		t.Error("the id of a method has changed")
	}
	request := &kmsg.OffsetFetchRequest{Version: 10, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1}}}
	hosttest.Golden(t, methodOffsets.Request, request, "\x02\x02g\x00\xff\xff\xff\xff\x00\x00\x01\x00")
	response := &kmsg.OffsetFetchResponse{Version: 10, Groups: []kmsg.OffsetFetchResponseGroup{{Group: "g", ErrorCode: 16}}}
	hosttest.Golden(t, methodOffsets.Response, response, "\x00\x00\x00\x00\x02\x02g\x01\x00\x10\x00\x00")
}
