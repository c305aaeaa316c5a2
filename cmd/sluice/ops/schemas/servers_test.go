package schemas

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// namedHosts responds as each host's name says, and records the requests.
type namedHosts struct{ asked []string }

func (h *namedHosts) RoundTrip(req *http.Request) (*http.Response, error) {
	h.asked = append(h.asked, req.URL.Host)
	respond := func(status int, body string) (*http.Response, error) {
		return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
	}

	switch req.URL.Host {
	case "down":
		return nil, errors.New("connection refused")
	case "isolated":
		return respond(http.StatusInternalServerError, `{"error_code":50002,"message":"no controller"}`)
	default:
		return respond(http.StatusNotFound, `{"error_code":40401,"message":"no such subject"}`)
	}
}

func TestRequestsLeaveAFailingServer(t *testing.T) {
	for _, c := range []struct {
		method, hosts string
		first         ops.Kind // the result of the first of two requests
		asked         string
	}{
		{method: "GET", hosts: "healthy isolated", first: ops.NotFound, asked: "healthy healthy"},
		{method: "GET", hosts: "isolated down healthy", first: ops.NotFound, asked: "isolated down healthy healthy"},
		{method: "GET", hosts: "isolated down", first: ops.Unavailable, asked: "isolated down isolated down"},
		{method: "POST", hosts: "down healthy", first: ops.NotFound, asked: "down healthy healthy"},
		{method: "POST", hosts: "isolated healthy", first: ops.Unavailable, asked: "isolated healthy"},
	} {
		hosts := new(namedHosts)
		endpoint := Endpoint{Transport: hosts}
		for host := range strings.FieldsSeq(c.hosts) {
			endpoint.URLs = append(endpoint.URLs, "http://"+host)
		}
		r, err := Open(endpoint)
		if err != nil {
			t.Fatal(err)
		}

		_, err = call[[]int](t.Context(), r, c.method, "/subjects/s/versions", nil)
		if ops.KindOf(err) != c.first {
			t.Errorf("%s at %s: got %v, want kind %v", c.method, c.hosts, err, c.first)
		}

		_, _ = call[[]int](t.Context(), r, c.method, "/subjects/s/versions", nil)
		if asked := strings.Join(hosts.asked, " "); asked != c.asked {
			t.Errorf("%s at %s: asked %q, want %q", c.method, c.hosts, asked, c.asked)
		}
	}
}
