package schemas

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// The limits of a response, which the client reads into memory.
const (
	maxResponse = 128 << 20
	// MaxSchemaResponse is enough for one schema. JSON escapes enlarge its text.
	MaxSchemaResponse = 8 << 20
)

// maxConnections bounds the parallel requests of a distant client, each of which needs its own connection.
const maxConnections = 8

// Endpoint describes how to reach a registry.
type Endpoint struct {
	// URLs are tried in order, from the one that responded last. All belong to the same registry.
	URLs []string
	TLS  *tls.Config
	// Login, if set, adds credentials to a request.
	Login func(*http.Request) error
	// Timeout bounds each request. Zero means no bound.
	Timeout time.Duration
	// MaxResponse, if set, lowers the limit of a response's size.
	MaxResponse int64
	// Transport, if set, replaces the network.
	Transport http.RoundTripper
	// Network is used without a Transport; nil means the kernel's.
	Network network.Network
}

// Registry is a connection to a schema registry.
type Registry struct {
	servers servers
	http    *http.Client
}

// Open validates an endpoint without contacting it. The caller must close the registry.
func Open(e Endpoint) (*Registry, error) {
	var urls []string
	for _, text := range e.URLs {
		urls = append(urls, strings.TrimSuffix(text, "/"))
		if u, err := url.Parse(text); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil {
			return nil, ops.Errorf(ops.Invalid, "the schema registry URL must have the form http[s]://host[:port][/path], without credentials")
		}
	}
	if e.Transport == nil {
		e.Transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: network.ForHTTP(e.Network), TLSClientConfig: e.TLS, IdleConnTimeout: time.Minute,
			MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections,
		}
	}
	r := &Registry{http: &http.Client{
		Transport: boundedTransport{e.Transport, cmp.Or(e.MaxResponse, maxResponse)}, Timeout: e.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return errors.New("redirects are not followed") },
	}}
	return r, r.servers.open(urls, sr.UserAgent("sluice"), sr.HTTPClient(r.http), sr.PreReq(e.Login))
}

// InProcess returns the registry behind a transport that ignores a URL's host. It need not be closed.
func InProcess(transport http.RoundTripper) (*Registry, error) {
	return Open(Endpoint{URLs: []string{"http://registry.invalid"}, Transport: transport})
}

// BasicLogin returns an Endpoint.Login for credentials of the form user:password.
func BasicLogin(userInfo string) (func(*http.Request) error, error) {
	user, password, ok := strings.Cut(userInfo, ":")
	if !ok {
		return nil, ops.Errorf(ops.Invalid, "the schema registry credentials must have the form user:password")
	}
	return func(req *http.Request) error {
		req.SetBasicAuth(user, password)
		return nil
	}, nil
}

// Close closes the connections.
func (r *Registry) Close() { r.http.CloseIdleConnections() }

type boundedTransport struct {
	next  http.RoundTripper
	limit int64
}

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, t.limit)
	}
	return resp, err
}

// CloseIdleConnections is called by http.Client.
func (t boundedTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

// call sends a request with an optional body, and decodes the response. The path may end with a query.
func call[T any](ctx context.Context, r *Registry, method, path string, body any) (result T, err error) {
	path, query, _ := strings.Cut(path, "?")
	params, err := url.ParseQuery(query)
	if err != nil {
		return result, err
	}
	err = r.servers.try(ctx, method, func(c *sr.Client) error {
		return c.Do(sr.WithParams(ctx, sr.RawParams(params)), method, path, body, &result)
	})
	return result, classify(err)
}

func get[T any](ctx context.Context, r *Registry, path string) (T, error) {
	return call[T](ctx, r, http.MethodGet, path, nil)
}

// segment escapes a name for a path. Dots are escaped where a client or server would resolve them.
func segment(name string) string {
	if name == "." || name == ".." {
		return strings.Repeat("%2E", len(name))
	}
	return url.PathEscape(name)
}

var kinds = map[int]ops.Kind{
	http.StatusBadRequest: ops.Invalid, http.StatusUnprocessableEntity: ops.Invalid,
	http.StatusRequestEntityTooLarge: ops.Invalid, http.StatusNotFound: ops.NotFound,
	http.StatusConflict: ops.Conflict, http.StatusUnauthorized: ops.Denied, http.StatusForbidden: ops.Denied,
	http.StatusTooManyRequests: ops.Unavailable, http.StatusServiceUnavailable: ops.Unavailable,
}

func classify(err error) error {
	response, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return err
	}
	kind := kinds[response.StatusCode]
	text := fmt.Sprintf("%.4000s (%d)", strings.TrimSuffix(response.Message, "."), response.ErrorCode)
	switch response.ErrorCode {
	case sr.ErrReferenceExists.Code, sr.ErrOperationNotPermitted.Code:
		kind = ops.Conflict
	case sr.ErrOperationTimeout.Code, sr.ErrRequestForwardingFailed.Code, sr.ErrUnknownLeader.Code:
		kind = ops.Unavailable
	case 0:
		if kind == ops.NotFound { // from a proxy or another server, so it says nothing about a subject
			kind = ops.Failed
		}
		text = fmt.Sprintf("%s returned status %d; check that it is a schema registry", response.URL, response.StatusCode)
	}
	return ops.Errorf(kind, "%w", statusError{response.StatusCode, text})
}

type statusError struct {
	status int
	text   string
}

func (e statusError) Error() string { return e.text }

// unsupported reports whether a registry lacks an optional route.
func unsupported(err error) bool {
	e, _ := errors.AsType[statusError](err)
	return e.status == http.StatusNotFound || e.status == http.StatusMethodNotAllowed || e.status == http.StatusNotImplemented
}

// optional turns "not found" into the zero value.
func optional[T any](v T, err error) (T, error) {
	if ops.KindOf(err) == ops.NotFound {
		return v, nil
	}
	return v, err
}

// about names the subject of an error.
func about(subject string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("subject %q: %w", subject, err)
}
