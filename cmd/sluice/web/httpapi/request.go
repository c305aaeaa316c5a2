package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// maxNameBytes is the longest string that the Kafka protocol can carry.
const maxNameBytes = math.MaxInt16

// Request is a parsed request, and after Run its response.
type Request struct {
	Status int
	Result any // to be encoded as JSON
	// Deletes describes the stored records that changed settings delete.
	Deletes []string
	// Warnings explain why an accepted request may not do what it says.
	Warnings []string
	// Undo says how to get back the deleted records of tiered topics, or is "". A failed request can have it too.
	Undo string
	// Incomplete is why a result may lack the part of a failed broker, or nil.
	Incomplete error
	// Registry acts as the caller. It must be set if the route produces.
	Registry *schemas.Registry

	handle               handler
	topic, group, broker string
	user                 string
	query                url.Values
	body                 []byte
	dryRun               bool
	mayHaveDeleted       bool // even if the request has failed
}

// adviseUndo must be called before records of tiered topics are deleted.
func (r *Request) adviseUndo(ctx context.Context, c *ops.Client, mistake objects.Mistake, tiered ...string) {
	if len(tiered) == 0 || r.dryRun {
		return
	}
	began := time.Now()
	r.Undo = objects.DescribeUndoWindow(ctx, c, tiered[0]).Advice(began, tiered, mistake)
}

func invalid(format string, args ...any) error {
	return ops.Errorf(ops.Invalid, format, args...)
}

// Parse reads a request. It rejects all input that the route would ignore, so that a misspelled or misplaced dry_run
// cannot cause a change.
func (route Route) Parse(from *http.Request) (r *Request, err error) {
	r = &Request{
		Status: http.StatusOK, handle: route.handle,
		topic: from.PathValue("topic"), group: from.PathValue("group"), broker: from.PathValue("broker"), user: from.PathValue("user"),
	}
	if r.query, err = url.ParseQuery(from.URL.RawQuery); err != nil {
		return nil, invalid("invalid query: %v", err)
	}
	for name := range r.query {
		if !slices.Contains(route.Parameters, name) {
			return nil, invalid("unknown parameter %.80q; this route accepts %v", name, route.Parameters)
		}
	}
	if r.body, err = io.ReadAll(textfile.NewReader(from.Body)); err != nil {
		return nil, invalid("failed to read the body: %v", err)
	}
	if len(r.body) > 0 && from.Method != http.MethodPost && from.Method != http.MethodPatch {
		return nil, invalid("%s takes no body", from.Method)
	}
	r.dryRun, err = r.flag("dry_run")
	return r, err
}

// Run performs the operation.
func (r *Request) Run(ctx context.Context, c *ops.Client) error {
	err := r.handle(ctx, c, r)
	rejected := err != nil && ops.KindOf(err) != ops.Unavailable // After a timeout the outcome is unknown.
	if rejected && !r.mayHaveDeleted {
		r.Undo = ""
	}
	return err
}

func (r *Request) flag(name string) (bool, error) {
	value := strings.Join(r.query[name], ",")
	if r.query.Has(name) && value != "true" && value != "false" {
		return false, invalid("invalid %s %.80q: must be true or false", name, value)
	}
	return value == "true", nil
}

func decode[T any](r *Request, into *T) error {
	for tokens := json.NewDecoder(bytes.NewReader(r.body)); ; {
		token, err := tokens.Token()
		if err != nil {
			break
		}
		if text, _ := token.(string); len(text) > maxNameBytes {
			return invalid("a string in the body is longer than %d bytes", maxNameBytes)
		}
	}
	return decodeStrictly(r.body, into)
}

func decodeStrictly[T any](body []byte, into *T) error {
	if !json.Valid(body) || !utf8.Valid(body) {
		return invalid("the body must be one JSON object in UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return invalid("invalid body: %v", err)
	}
	return nil
}
