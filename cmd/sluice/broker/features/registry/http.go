package registry

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/cmd/sluice/internal/httpbudget"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

const (
	contentType = "application/vnd.schemaregistry.v1+json"
	// maxBodyBytes leaves room for the escapes in a schema of 1 MiB.
	maxBodyBytes = 4 << 20
)

// call is one request.
type call struct {
	registry *Registry
	http     *http.Request
	actor    audit.Actor
	route    *route
	path     map[string]string
	query    url.Values
	context  string // of the URL's prefix
	subject  string // qualified
	body     []byte
	response response
	outdated bool // The response comes from an image that could not be refreshed.

	// Each attempt sets these.
	rules.State
	image     *meta.Image
	submitted bool
	changed   string // the subject of a change, if an alias led to it
	detail    string // of a change, for the audit log
}

// Handler returns the API for the requests of an authenticated caller.
func (r *Registry) Handler(actor audit.Actor) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		c := &call{registry: r, http: req, actor: actor, query: req.URL.Query()}
		w.Header().Set("Content-Type", contentType)
		if req.Header.Get("Accept") == "application/json" {
			w.Header().Set("Content-Type", "application/json")
		}
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		body, err := c.serve(w)
		if r.isolated() {
			w.Header().Set("Connection", "close") // A load balancer then chooses a ready broker.
		}
		if c.outdated {
			w.Header().Set("Sluice-Incomplete", `"no controller responded, so recent changes may be missing"`)
		}
		status := http.StatusOK
		if rejected := new(rules.Error); errors.As(err, &rejected) {
			status, body = rejected.Code.Status(), rejected
		} else if body == nil {
			status = http.StatusNoContent
		}
		if _, streams := body.(stream); !streams {
			w.WriteHeader(status)
		}
		if !c.write(w, body) {
			status = http.StatusServiceUnavailable
			Reject(w, status, memory.ErrFull.Error())
		}
		r.responses[status/100].Add(1)
		hold := memory.HoldFrom(req.Context()) // It outlasts the request of a client in this process.
		hold.Set(hold.Bytes() - c.response.covered)
	})
}

// Reject writes the response to a request that was not admitted.
func Reject(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	_ = json.NewEncoder(wording.JSONStream(w)).Encode(rules.Error{Code: rules.Code(status), Message: message}) // The client may be gone.
}

// serve returns the response's body or a *rules.Error.
func (c *call) serve(w http.ResponseWriter) (body any, err error) {
	if err := c.findRoute(); err != nil {
		return nil, err
	}
	c.actor.Request = c.route.pattern
	if c.http.Body != nil && (c.http.Method == http.MethodPost || c.http.Method == http.MethodPut) {
		httpbudget.LimitBody(w, c.http, maxBodyBytes)
		if c.body, err = io.ReadAll(textfile.NewReader(c.http.Body)); errors.As(err, new(*http.MaxBytesError)) {
			return nil, rules.Errorf(rules.TooLarge, "The request exceeds %d MiB. A schema is limited to 1 MiB.", maxBodyBytes>>20)
		} else if err != nil {
			return nil, rules.Errorf(rules.BadRequest, "Failed to read the request: %v", err)
		}
	}
	ctx, cancel := context.WithTimeout(c.http.Context(), requestTimeout)
	defer cancel()
	if body, err = c.registry.run(ctx, c); c.submitted {
		c.registry.o.Audit.Changed(c.actor, "Subject:"+cmp.Or(c.changed, c.subject), c.detail, err)
	}
	return body, err
}

func (c *call) decode(v any) error {
	if countValues(c.body) > maxBodyValues {
		return rules.Errorf(rules.TooLarge, "The request has more than %d JSON values outside its schema.", maxBodyValues)
	}
	if err := json.Unmarshal(c.body, v); err != nil {
		return rules.Errorf(rules.BadRequest, "The request's body is not the expected JSON object: %.300v", err)
	}
	return nil
}

// flag ignores case, because Python sends "True".
func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

// version returns the version in the path, or 0 if the route has none.
func (c *call) version() (int32, error) {
	text, ok := c.path["{version}"]
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case !ok:
		return 0, nil
	case strings.EqualFold(text, "latest") || n == -1:
		return rules.Latest, nil
	case err != nil || n < 1:
		return 0, rules.Errorf(rules.InvalidVersion, `Invalid version %.40q: use a number from 1 to 2147483647, or "latest".`, text)
	}
	return int32(n), nil
}

type (
	// verbatim is a body that is not encoded.
	verbatim string
	// stream is a JSON array. Each element is built when the client has read the previous ones.
	stream iter.Seq[func() any]
)

// list returns the page of items that the offset and limit parameters select.
func list[T, E any](c *call, items iter.Seq[T], element func(T) E) (outcome, error) {
	skip, _ := strconv.Atoi(c.query.Get("offset"))
	left, err := strconv.Atoi(c.query.Get("limit"))
	if err != nil || left <= 0 {
		left = math.MaxInt
	}
	return outcome{body: stream(func(yield func(func() any) bool) {
		for item := range items {
			if skip--; skip >= 0 {
				continue
			}
			if left--; left < 0 || !yield(func() any { return element(item) }) {
				return
			}
		}
	})}, nil
}

func itself[T any](v T) T { return v }

// write ignores errors: they mean that the client is gone. It returns false if it has written nothing for lack of memory.
// A listing that finds none later lacks its closing bracket, so that no client takes it for complete.
func (c *call) write(w io.Writer, body any) bool {
	out := bufio.NewWriter(wording.JSONStream(w))
	defer func() { _ = out.Flush() }()
	switch body := body.(type) {
	case nil:
	case verbatim:
		_, _ = io.WriteString(w, string(body))
	case stream:
		separator := "["
		for element := range body {
			value := element()
			if c.response.full {
				return separator != "["
			}
			_, _ = out.WriteString(separator)
			if _, err := out.Write(encode(value)); err != nil {
				return true
			}
			separator = ","
		}
		_, _ = out.WriteString(strings.TrimPrefix(separator, ",") + "]")
	default:
		_, _ = out.Write(encode(body))
	}
	return true
}

func encode(v any) []byte {
	text, _ := json.Marshal(v) // The response types always encode.
	return text
}

// Transport returns the API as a transport for an HTTP client in the broker's process. It ignores a URL's host, and
// holds each response in memory.
func (r *Registry) Transport(actor audit.Actor) http.RoundTripper { return transport{r.Handler(actor)} }

type transport struct{ handler http.Handler }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		defer req.Body.Close()
	}
	w := &recorder{header: make(http.Header), status: http.StatusOK}
	t.handler.ServeHTTP(w, req.Clone(req.Context()))
	return &http.Response{
		StatusCode: w.status, Status: strconv.Itoa(w.status) + " " + http.StatusText(w.status), Header: w.header,
		Body: io.NopCloser(&w.Buffer), ContentLength: int64(w.Len()), Request: req,
	}, nil
}

type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (r *recorder) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *recorder) WriteHeader(status int) { r.status = status }
