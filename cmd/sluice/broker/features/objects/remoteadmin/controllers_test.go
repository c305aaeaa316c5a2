package remoteadmin

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
)

func TestControllerProblem(t *testing.T) {
	own := attachment{URL: "s3://bucket/p", State: ownership.Confirming}
	for theirs, want := range map[*attachment]string{
		{}:                     "controller 4 has no sluice.remote.url",
		{URL: "s3://bucket/q"}: `controller 4 has sluice.remote.url="s3://bucket/q"`,
		{URL: "s3://bucket/p/", State: ownership.Owned}:                     "",
		{own.URL, ownership.Unreachable, "the server rejects the key", nil}: "controller 4: the server rejects the key",
	} {
		if got := controllerProblem(4, own, *theirs); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%+v: got %q, want %q", theirs, got, want)
		}
	}
	down := attachment{own.URL, ownership.Unreachable, "no response", nil}
	if got := controllerProblem(4, down, down); got != "" {
		t.Errorf("an outage is reported twice: %s", got)
	}
}
