package envelope_test

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// The keys and bodies are those that released clients and brokers send.
func TestGoldenMessages(t *testing.T) {
	const failure = `{"error_code":42,"error_message":"m"`
	const emptyReport = `"backup":{"sequence":0,"time_ms":0},"positions":{"sequence":0,"time_ms":0},"cluster_id":"",` +
		`"counts":{"topics":0,"partitions":0,"views":0,"groups":0,"users":0,"acls":0,"quotas":0,"schemas":0,"download_bytes":0},` +
		`"partitions":null,"leaderless":0`
	for _, c := range []struct {
		key      int16
		request  kmsg.Request
		response kmsg.Response
		body     string
	}{
		{15001, &mirrors.Request{Action: "a"}, &mirrors.Response{ErrorCode: 42, ErrorMessage: new("m")}, failure + "}"},
		{15003, &restore.Request{Action: "a"}, &restore.Response{ErrorCode: 42, ErrorMessage: new("m")}, failure + "," + emptyReport + "}"},
		{15004, &remotestorage.Request{Action: "a"}, &remotestorage.Response{ErrorCode: 42, ErrorMessage: new("m")}, failure + "}"},
	} {
		if c.request.Key() != c.key || c.response.Key() != c.key || c.request.MaxVersion() != 0 || c.request.IsFlexible() {
			t.Errorf("%d: the header of %T has changed", c.key, c.request)
		}

		request, body := c.response.RequestKind(), c.request.AppendTo(nil)
		if err := request.ReadFrom(body); err != nil || string(body) != `{"action":"a"}` || !reflect.DeepEqual(request, c.request) {
			t.Errorf("%d: the request %s decodes to %+v, %v", c.key, body, request, err)
		}

		response, body := c.request.ResponseKind(), c.response.AppendTo(nil)
		if err := response.ReadFrom(body); err != nil || string(body) != c.body || !reflect.DeepEqual(response, c.response) {
			t.Errorf("%d: the response %s decodes to %+v, %v", c.key, body, response, err)
		}
	}
}
