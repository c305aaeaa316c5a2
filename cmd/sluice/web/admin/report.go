package admin

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
)

// CompressedMetrics returns the body of /metrics in the text format, compressed with gzip.
func (s *Server) CompressedMetrics(ctx context.Context) ([]byte, error) {
	r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: "/metrics"}, Header: http.Header{"Accept-Encoding": {"gzip"}}}
	var body bufferedResponse
	s.scrape(&body, r.WithContext(ctx))
	return body.Bytes(), ctx.Err()
}

// bufferedResponse keeps the body of a response.
type bufferedResponse struct{ bytes.Buffer }

func (*bufferedResponse) Header() http.Header { return http.Header{} }
func (*bufferedResponse) WriteHeader(int)     {}
