package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func TestMirrorsRejectsInvalidRequests(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	for message, req := range map[string]*mirrors.Request{
		"no source broker": {},
		"the limit is":     {Source: &mirrors.Source{TLS: &mirrors.TLS{CA: strings.Repeat("x", 400<<10)}}},
		"1 to 16384 bytes": {Topics: new(strings.Repeat("x", 17<<10))},
	} {
		req.Action, req.Name = mirrors.Create, "m"
		resp := ask[*mirrors.Response](c, req, 0)
		wantCode(t, message, resp.ErrorCode, kerr.InvalidRequest)
		if !strings.Contains(unnull(resp.ErrorMessage), message) {
			t.Errorf("got %q, want %q", unnull(resp.ErrorMessage), message)
		}
	}
	resp := ask[*mirrors.Response](c, &mirrors.Request{Action: mirrors.Promote, Name: "m"}, 0)
	wantCode(t, "unknown mirror", resp.ErrorCode, kerr.ResourceNotFound)
}
