package authn

import (
	"context"
	"io"
	"net/http"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// TimedTransport limits a request to an OAuth provider, up to the end of the response. Unlike http.Client.Timeout, it
// does not count the lookup of the provider's name.
type TimedTransport struct{ Next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t TimedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := network.WithTimeout(req.Context(), clock.System, providerTimeout)
	resp, err := t.Next.RoundTrip(req.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}

	resp.Body = timedBody{ReadCloser: resp.Body, cancel: cancel}
	return resp, nil
}

type timedBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b timedBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
