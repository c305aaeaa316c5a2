package remoteadmin

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
)

func TestGoldenMethod(t *testing.T) {
	if method.ID != 0x631 || method.StreamLimit != 0 {
		t.Errorf("the id or the kind of method %#x has changed", method.ID)
	}
	hosttest.Golden(t, method.Request, struct{}{}, "")
	hosttest.Golden(t, method.Response, attachment{URL: "u", State: "foreign", Problem: "p"}, `{"url":"u","state":"foreign","problem":"p"}`)
}
