package node

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
)

func TestGoldenPeerMethods(t *testing.T) {
	if methodWithout.ID != 0x201 {
		t.Error("the id of a method has changed")
	}
	hosttest.Golden(t, methodWithout.Request, 12, "12")
	hosttest.Golden(t, methodWithout.Response, standing{Behind: some{N: 1, First: []string{"t-0"}}, Stops: some{N: 2}},
		`{"behind":{"n":1,"first":["t-0"]},"stops":{"n":2},"always":{}}`)
}
