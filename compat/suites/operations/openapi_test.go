package operations

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// apiClient sends requests to one broker and validates them, and the responses, against the document that it serves.
type apiClient struct {
	t      *testing.T
	base   string
	doc    *openapi3.T
	router *http.ServeMux
	unused map[string]bool // operations that have not succeeded yet
}

func (c *apiClient) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func newAPIClient(t *testing.T, base string) *apiClient {
	c := &apiClient{t: t, base: base, router: http.NewServeMux(), unused: map[string]bool{}}
	_, text := c.send(c.request("GET openapi.yaml"))
	var err error
	c.doc, err = openapi3.NewLoader().LoadFromData([]byte(text))
	c.check(err)
	c.check(c.doc.Validate(t.Context()))
	for _, schema := range c.doc.Components.Schemas {
		schema.Value.WithoutAdditionalProperties() // Every field must be documented.
	}
	for path, item := range c.doc.Paths.Map() {
		for method := range item.Operations() {
			c.router.Handle(method+" "+path, http.NotFoundHandler())
			c.unused[method+" "+path] = true
		}
	}
	return c
}

// request parses "METHOD PATH BODY". A relative path starts at /api/v1.
func (c *apiClient) request(line string) *http.Request {
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(path, "/") {
		path = "/api/v1/" + path
	}
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.base+path, strings.NewReader(body))
	c.check(err)
	req.Header.Set("Content-Type", "application/json")
	return req
}

// send returns the response and its body, with JSON compacted.
func (c *apiClient) send(req *http.Request) (*http.Response, string) {
	resp, err := process.HTTPClient(nil).Transport.RoundTrip(req)
	c.check(err)
	body, err := io.ReadAll(resp.Body)
	c.check(errors.Join(err, resp.Body.Close()))
	var compact bytes.Buffer
	if json.Compact(&compact, body) == nil {
		body = compact.Bytes()
	}
	return resp, string(body)
}

// expect requires a status and a body that matches a pattern, and returns the pattern's last group. It repeats a GET,
// because brokers learn of a change at different times.
func (c *apiClient) expect(line string, status int, pattern string) (group string) {
	c.t.Helper()
	try := func() error {
		resp, body := c.send(c.request(line))
		c.validate(c.request(line), resp, body)
		match := regexp.MustCompile(pattern).FindStringSubmatch(body)
		if match == nil || resp.StatusCode != status {
			return fmt.Errorf("%.200s: got %d %s, want %d %s", line, resp.StatusCode, body, status, pattern)
		}
		group = match[len(match)-1]
		return nil
	}
	if strings.HasPrefix(line, "GET") {
		site.Eventually(c.t, try)
	} else {
		c.check(try())
	}
	return group
}

func (c *apiClient) validate(req *http.Request, resp *http.Response, body string) {
	c.t.Helper()
	c.router.ServeHTTP(httptest.NewRecorder(), req)
	method, path, documented := strings.Cut(req.Pattern, " ")
	if !documented {
		c.t.Fatalf("%s %s is not documented", req.Method, req.URL)
	}
	item := c.doc.Paths.Value(path)
	input := &openapi3filter.RequestValidationInput{
		Request: req, PathParams: map[string]string{},
		Route:   &routers.Route{Spec: c.doc, Path: path, PathItem: item, Method: method, Operation: item.GetOperation(method)},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	for _, p := range item.Parameters {
		input.PathParams[p.Value.Name] = req.PathValue(p.Value.Name)
	}
	if resp.StatusCode < http.StatusBadRequest {
		delete(c.unused, req.Pattern)
		c.check(openapi3filter.ValidateRequest(c.t.Context(), input))
		for name := range req.URL.Query() {
			if input.Route.Operation.Parameters.GetByInAndName("query", name) == nil {
				c.t.Errorf("%s: the parameter %s is not documented", req.Pattern, name)
			}
		}
	}
	c.check(openapi3filter.ValidateResponse(c.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: resp.StatusCode, Header: resp.Header, Body: io.NopCloser(strings.NewReader(body)),
	}))
}

// checkComplete requires that every documented operation has succeeded, and that every route in the source is documented.
func (c *apiClient) checkComplete() {
	if len(c.unused) > 0 {
		c.t.Errorf("documented but not tested: %v", slices.Sorted(maps.Keys(c.unused)))
	}
	route := regexp.MustCompile(`"(?:([A-Z]+) (/[^"$]+)|(/api/[^"$]*[^"$/]))"`)
	for _, folder := range []string{"web/admin", "web/httpapi"} {
		names, err := filepath.Glob(filepath.Join(cluster.Root(), "cmd/sluice", folder, "*.go"))
		if err != nil || len(names) == 0 {
			c.t.Fatalf("no source in %s: %v", folder, err)
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			source, err := os.ReadFile(name)
			c.check(err)
			for _, m := range route.FindAllStringSubmatch(string(source), -1) {
				if item := c.doc.Paths.Value(m[2] + m[3]); item == nil || item.GetOperation(cmp.Or(m[1], "GET")) == nil {
					c.t.Errorf("%s: %s is missing from openapi.yaml", name, m[0])
				}
			}
		}
	}
}
