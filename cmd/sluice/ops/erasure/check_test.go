package erasure

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

type responder struct{ files *ask.FileResult }

func (r responder) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &ask.Response{Answer: &ask.Answer{Files: r.files}}, nil
}

func TestOnlyTheRightBrokerClearsItsFiles(t *testing.T) {
	for want, files := range map[string]*ask.FileResult{"": {Broker: 3}, "leads to broker 2": {Broker: 2}, errNoSearch.Error(): nil} {
		found := new(Check).search(t.Context(), responder{files}, 3, ask.FileQuery{Ends: map[int32]kafkaproto.Offset{0: 1}}).Findings
		if (len(found) == 0) != (want == "") || want != "" && !strings.Contains(found[0].Note, want) {
			t.Errorf("got %+v, want %q", found, want)
		}
	}
}

// lastKeyFinder finds the last key of each request.
type lastKeyFinder struct{ requests int }

func (f *lastKeyFinder) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	f.requests++
	keys := req.(*ask.Request).Query.Files.Keys
	return &ask.Response{Answer: &ask.Answer{Files: &ask.FileResult{Findings: []ask.Finding{{Key: len(keys) - 1}}}}}, nil
}

func TestFormsBeyondTheLimitOfARequest(t *testing.T) {
	var finder lastKeyFinder
	found := new(Check).search(t.Context(), &finder, noBroker, ask.FileQuery{Keys: make([][]byte, ask.MaxFileKeys+5)}).Findings
	if finder.requests != 2 || found[0].Key != ask.MaxFileKeys-1 || found[1].Key != ask.MaxFileKeys+4 {
		t.Errorf("%d requests found %+v", finder.requests, found)
	}
}
