package cli

import (
	"context"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

const (
	// whyBlockedTimeout covers at most four round trips, without a login.
	whyBlockedTimeout = 2 * time.Second
	// maxBlockedResponse is far more than a reason with the longest name needs.
	maxBlockedResponse = 64 << 10
	// responseHeaderBytes are the size and the correlation id.
	responseHeaderBytes = 8
)

// whyBlocked asks the first reachable seed whether it closes this client's connections because of a block, and returns
// the reason or "". It does not use franz-go, whose own first request would end the connection.
func (d *dialer) whyBlocked() string {
	ctx, cancel := context.WithTimeout(context.Background(), whyBlockedTimeout)
	defer cancel()
	for _, addr := range d.seeds {
		conn, err := d.open(ctx, addr)
		if err != nil {
			continue
		}
		deadline, _ := ctx.Deadline()
		_ = conn.SetDeadline(deadline) // If the connection is closed, the write fails too.
		reason := askWhyBlocked(conn)
		_ = conn.Close()
		return reason
	}
	return ""
}

func askWhyBlocked(conn io.ReadWriter) string {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 3
	req.ClientSoftwareName = "sluice"
	req.ClientSoftwareVersion = softwareVersion(version())
	calls.WhyBlocked.Ask(&req.UnknownTags)
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return ""
	}

	frame, _ := io.ReadAll(io.LimitReader(conn, maxBlockedResponse)) // A broker that has a reason closes the connection after it.
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	if len(frame) < responseHeaderBytes || resp.ReadFrom(frame[responseHeaderBytes:]) != nil {
		return ""
	}
	reason, _ := calls.WhyBlocked.Get(&resp.UnknownTags) // It is empty without the tag.
	return string(reason)
}
