package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Who may read records over HTTP, as sluice.http.records says.
const (
	RecordsLocal = "local"
	RecordsAll   = "all"
	RecordsNone  = "none"
)

const (
	// recordsWithin bounds the search for one answer.
	// It need not follow the distance, because it holds 200 round trips of 150 ms.
	recordsWithin = 30 * time.Second
	// recordsUsual is how many versions one JSON answer has, unless limit says otherwise.
	recordsUsual = 100
)

// keyParam is for keys that cannot stand in a path, as clients and servers take "." and ".." out of one.
const keyParam = "/api/v1/topics/{topic}/keys"

// recordRoutes adds the paths at which records are read.
func (s *Server) recordRoutes(mux *http.ServeMux) {
	for path, question := range map[string]func(*http.Request, *recordParams) (ask.Query, error){
		"/api/v1/topics/{topic}/keys/{key}": keyQuestion,
		"/api/v1/topics/{topic}/keys/{$}":   keyQuestion, // the empty key
		keyParam:                            keyQuestion,
		"/api/v1/messages/{id}":             idQuestion,
		"/api/v1/topics/{topic}/partitions/{partition}/records/{offset}": offsetQuestion,
	} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			c := s.admit(w, r, scope{"sluice.http.records", s.o.Records, kerr.TopicAuthorizationFailed})
			if c == nil {
				return
			}
			p, err := readParams(r.URL.Query())
			if err != nil {
				sayNotFound(w, err, nil)
				return
			}
			q, err := question(r, p)
			if (p.key != nil) != (path == keyParam) {
				err = errors.New("the key parameter is required on /keys and not allowed elsewhere")
			}
			if err != nil {
				sayNotFound(w, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err), nil)
				return
			}
			s.answerRecords(w, r, c, q, p)
		})
	}
}

// recordParams are what may stand behind the '?'.
type recordParams struct {
	by, next       string
	key            *string // see keyParam
	window         ask.Window
	all            bool
	limit          int
	partitions     []int32
	uncommitted    bool
	noValues       bool
	lines          bool
	keyAs, valueAs ask.Encoding
}

func readParams(v url.Values) (*recordParams, error) {
	p := &recordParams{by: ask.FieldKey}
	var err error
	number := func(name, text string) int {
		n, e := strconv.ParseInt(text, 10, 32)
		if e != nil || n < 0 {
			err = errors.Join(err, fmt.Errorf("%s: %q is not a number", name, text))
		}
		return int(n)
	}
	choice := func(name, text string, known ...string) string {
		if !slices.Contains(known, text) {
			err = errors.Join(err, fmt.Errorf("%s: %q is not one of %s", name, text, strings.Join(known, ", ")))
		}
		return text
	}
	encoding := func(name, text string) ask.Encoding {
		e, bad := ask.ParseEncoding(text)
		if bad != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, bad))
		}
		return e
	}
	for name, values := range v {
		text := values[len(values)-1]
		switch name {
		case "key":
			p.key = &text
		case "mode":
			p.all = choice(name, text, "latest", "all") == "all"
		case "from", "to":
			p.all = true
		case "limit":
			p.limit, p.all = number(name, text), true
		case "next":
			p.next, p.all = text, true
		case "by":
			p.by = text
		case "partition":
			for _, text := range values {
				p.partitions = append(p.partitions, int32(number(name, text)))
			}
		case "isolation":
			p.uncommitted = choice(name, text, "read_committed", "read_uncommitted") == "read_uncommitted"
		case "values":
			p.noValues = choice(name, text, "true", "false") == "false"
		case "format":
			p.lines = choice(name, text, "json", "ndjson") == "ndjson"
		case "key_encoding":
			p.keyAs = encoding(name, text)
		case "value_encoding":
			p.valueAs = encoding(name, text)
		default:
			err = errors.Join(err, fmt.Errorf("unknown parameter %q: expected key, mode, from, to, limit, next, by, "+
				"partition, isolation, values, format, key_encoding, value_encoding", name))
		}
	}
	window, bad := ask.ParseWindow(v.Get("from"), v.Get("to"), time.Now())
	if err = errors.Join(err, bad); err != nil {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	}
	p.window = window
	return p, nil
}

func keyQuestion(r *http.Request, p *recordParams) (ask.Query, error) {
	text := r.PathValue("key")
	if p.key != nil {
		text = *p.key
	}
	if !utf8.ValidString(p.by) { // queries travel between brokers as JSON, which would change the name
		return ask.Query{}, fmt.Errorf("by: %q is not valid UTF-8", p.by)
	}
	key, err := p.keyAs.Decode(text)
	return ask.Query{
		Topic: r.PathValue("topic"), Field: p.by, Value: key, Window: p.window, Latest: !p.all, Limit: p.limit, Next: p.next,
		Partitions: p.partitions, Uncommitted: p.uncommitted, NoValues: p.noValues,
	}, err
}

func idQuestion(r *http.Request, p *recordParams) (ask.Query, error) {
	id, err := ask.ParseID(r.PathValue("id"))
	return ask.Query{
		TopicID: id.Topic.String(), At: &ask.At{Partition: id.Partition, Offset: id.Offset}, Latest: true,
		Uncommitted: p.uncommitted, NoValues: p.noValues,
	}, err
}

func offsetQuestion(r *http.Request, p *recordParams) (ask.Query, error) {
	n, err := strconv.ParseUint(r.PathValue("partition"), 10, 31)
	off, err2 := strconv.ParseUint(r.PathValue("offset"), 10, 63)
	return ask.Query{
		Topic: r.PathValue("topic"), At: &ask.At{Partition: int32(n), Offset: kafkaproto.Offset(off)}, Latest: true,
		Uncommitted: p.uncommitted, NoValues: p.noValues,
	}, errors.Join(err, err2)
}

// answerRecords searches for as long as one answer may take.
func (s *Server) answerRecords(w http.ResponseWriter, r *http.Request, c *caller, q ask.Query, p *recordParams) {
	ctx, cancel := context.WithTimeout(r.Context(), recordsWithin)
	defer cancel()
	step := func(ctx context.Context, q ask.Query) (*ask.Answer, error) {
		if s.source.Load() == nil {
			return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "this broker is not serving")
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		a, err := c.find(ctx, q)
		return a, c.broker.ExplainLookup(c.actor, err)
	}
	if p.lines || strings.Contains(r.Header.Get("Accept"), "ndjson") {
		answerLines(w, p, ask.Pages(r.Context(), q, onePageAtATime(step))) // as long as the client reads
		return
	}
	if !q.Latest {
		q.Limit = min(cmp.Or(q.Limit, recordsUsual), maxRecords)
	}
	pages := ask.Pages(ctx, q, step)
	if !q.Latest {
		pages = oneResponse(pages)
	}
	a, err := ask.Collect(q, pages)
	if err != nil && (a == nil || ctx.Err() == nil) {
		sayNotFound(w, err, nil)
		return
	}
	memory.HoldFrom(ctx).Set(a.Bytes())
	a.EncodeAs(p.keyAs, p.valueAs)
	_, err = a.One()
	switch {
	case a.Skipped() != nil:
		sayNotFound(w, a.Skipped(), a)
	case q.Latest && a.Unfinished:
		sayNotFound(w, context.DeadlineExceeded, a)
	case q.Latest && err != nil:
		sayNotFound(w, err, a)
	default:
		sayAnswer(w, a)
	}
}

// answerLines gives a record a line. Whether they are all stands in the trailers.
func answerLines(w http.ResponseWriter, p *recordParams, pages func(func(*ask.Answer, error) bool)) {
	begun := false
	out := bufio.NewWriterSize(wording.JSONStream(w), 16<<10)
	complete, next := true, ""
	for a, err := range pages {
		if err != nil {
			if !begun {
				sayNotFound(w, err, nil)
				return
			}
			complete = false
			break
		}
		if !begun {
			begun = true
			w.Header().Set("Content-Type", "application/x-ndjson")
			w.Header().Set("Trailer", "Sluice-Complete, Sluice-Next")
		}
		a.EncodeAs(p.keyAs, p.valueAs)
		for i := range a.Records {
			if a.Records[i].WriteJSON(out) != nil || out.WriteByte('\n') != nil {
				return // the client is gone
			}
		}
		if out.Flush() != nil {
			return
		}
		complete, next = complete && a.Skipped() == nil, a.Next
		_ = http.NewResponseController(w).Flush() // what cannot be flushed comes later
	}
	w.Header().Set("Sluice-Complete", strconv.FormatBool(complete))
	w.Header().Set("Sluice-Next", next)
}

// foundProblem is a problem with the answer that tells what was looked at.
type foundProblem struct {
	problem
	Answer *ask.Answer `json:"answer,omitempty"`
}

func sayNotFound(w http.ResponseWriter, err error, a *ask.Answer) {
	p, k := foundProblem{problem: problem{Status: http.StatusInternalServerError, Detail: err.Error()}, Answer: a}, kerr.UnknownServerError
	var f *kafkaproto.Fault
	if errors.As(err, &f) {
		p.Detail, k = f.Text, f.Kafka
	}
	switch {
	case errors.Is(err, ask.ErrNone):
		p.Status, k = http.StatusNotFound, kerr.ResourceNotFound
	case errors.Is(err, ask.ErrIncomplete):
		p.Status, k = http.StatusServiceUnavailable, kerr.LeaderNotAvailable
	case errors.Is(err, context.DeadlineExceeded):
		p.Status, k = http.StatusGatewayTimeout, kerr.RequestTimedOut
		p.Detail = "the search is not finished: continue with next, or set index.keys on the topic"
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		p.Status = http.StatusNotFound
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		p.Status = http.StatusForbidden
	case f != nil:
		p.Status = statusOf(k)
	}
	p.Title, p.Code = http.StatusText(p.Status), k.Message
	sayFoundProblem(w, p)
}
