package ask

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// ErrNone means that there is no such record: everything was looked at.
var ErrNone = errors.New("no such record")

// Requester sends a request to any broker: a *kgo.Client made with kgo.MaxVersions(ask.Versions()).
type Requester interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// Client asks for records. It may be used by several goroutines at once.
type Client struct{ r Requester }

// New makes a client that sends by r.
func New(r Requester) *Client { return &Client{r} }

// Latest gives the newest record with the key that a read_committed consumer sees; a tombstone is one. ErrNone: there is
// none. ErrIncomplete: a part could not be searched, and the result is the newest that was found, or nil.
func (c *Client) Latest(ctx context.Context, topic string, key []byte) (*Record, error) {
	return c.one(ctx, Query{Topic: topic, Value: key, Latest: true})
}

// Exists tells whether the newest record with the key has a value.
func (c *Client) Exists(ctx context.Context, topic string, key []byte) (bool, error) {
	r, err := c.one(ctx, Query{Topic: topic, Value: key, Latest: true, NoValues: true})
	if errors.Is(err, ErrNone) {
		return false, nil
	}
	return err == nil && !r.Tombstone(), err
}

// Record gives the record with an id.
func (c *Client) Record(ctx context.Context, id ID) (*Record, error) {
	return c.one(ctx, Query{TopicID: id.Topic.String(), At: &At{id.Partition, id.Offset}})
}

// At gives the record at an offset.
func (c *Client) At(ctx context.Context, topic string, partition int32, offset kafkaproto.Offset) (*Record, error) {
	return c.one(ctx, Query{Topic: topic, At: &At{partition, offset}})
}

// History gives the records that match, newest first, as many as q.Limit allows; 0: all. It ends with the
// first error, which comes before any record that may be outdated.
func (c *Client) History(ctx context.Context, q Query) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		for a, err := range c.Pages(ctx, q) {
			if err != nil {
				yield(nil, err)
				return
			}
			for i := range a.Records {
				if !yield(&a.Records[i], nil) {
					return
				}
			}
		}
	}
}

// one gives the one record that q asks for.
func (c *Client) one(ctx context.Context, q Query) (*Record, error) {
	a, err := Collect(q, Pages(ctx, q, c.Ask))
	if err != nil {
		return nil, err
	}
	return a.One()
}

// One gives the newest record of an answer. ErrNone is certain. An answer that has not searched every stable record gives
// ErrIncomplete, with the newest record that it has or nil. An undecided record is not a newer version yet.
func (a *Answer) One() (*Record, error) {
	switch {
	case len(a.Records) > 0 && a.Unfinished:
		return &a.Records[0], cmp.Or(a.Skipped(), ErrIncomplete)
	case len(a.Records) > 0:
		return &a.Records[0], a.Skipped()
	case !a.Complete:
		return nil, cmp.Or(a.Skipped(), a.Undecided(), ErrIncomplete)
	case len(a.Partitions) == 1 && a.Partitions[0].Note != "":
		return nil, fmt.Errorf("%w: %s", ErrNone, a.Partitions[0].Note)
	}
	return nil, ErrNone
}

// ErrIncomplete means that something could not be looked at.
var ErrIncomplete = errors.New("the search is incomplete")

// Undecided is an ErrIncomplete that names a record which nobody can tell yet whether it counts, or nil.
func (a *Answer) Undecided() error {
	for _, p := range a.Partitions {
		if u := p.Undecided; u != nil {
			return fmt.Errorf("%w: %s/%d@%d matches but is not yet stable: a transaction that began at %d is open",
				ErrIncomplete, a.Topic, p.Partition, u.From, p.LastStable)
		}
	}
	return nil
}

// Skipped is an ErrIncomplete that names what could not be looked at, or nil.
func (a *Answer) Skipped() error {
	var parts []string
	for _, p := range a.Partitions {
		for _, s := range p.Skipped {
			parts = append(parts, fmt.Sprintf("%s-%d from %d: %s", a.Topic, p.Partition, s.From, s.Reason))
		}
	}
	const shown = 3
	if len(parts) > shown {
		parts = append(parts[:shown], fmt.Sprintf("and %d more", len(parts)-shown))
	}
	if len(parts) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrIncomplete, strings.Join(parts, "; "))
}

const (
	// requestMillis is how long a broker works on one request, so that no connection waits for long.
	requestMillis = 2000
	// attempts is how often another broker is tried when one is stopping: the client chooses any.
	attempts = 5
)

// Ask sends one request. What it was too short for is in the answer's Next.
func (c *Client) Ask(ctx context.Context, q Query) (a *Answer, err error) {
	if !utf8.ValidString(q.Field) { // the query is sent as JSON, which would change the name
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "field %q is not valid UTF-8", q.Field)
	}
	for range attempts {
		if a, err = c.ask(ctx, q); !errors.Is(err, kerr.BrokerNotAvailable) {
			break
		}
	}
	return a, err
}

func (c *Client) ask(ctx context.Context, q Query) (*Answer, error) {
	resp, err := c.r.Request(ctx, &Request{TimeoutMillis: requestMillis, Query: q})
	if err != nil {
		return nil, explain(err)
	}
	r, ok := resp.(*Response)
	if !ok {
		return nil, fmt.Errorf("find records: unexpected response type %T", resp)
	}
	if r.ErrorCode != 0 {
		var k *kerr.Error
		if !errors.As(kerr.ErrorForCode(r.ErrorCode), &k) {
			k = kerr.UnknownServerError
		}
		if r.ErrorMessage != nil {
			return nil, kafkaproto.Faultf(k, "%s", *r.ErrorMessage)
		}
		return nil, k
	}
	if r.Answer == nil {
		return nil, errors.New("find records: the response is empty")
	}
	return r.Answer, nil
}

// explain adds what to do about the two errors of kgo that it does not export.
func explain(err error) error {
	hint := ""
	switch text := err.Error(); {
	case strings.Contains(text, "request key is unknown"):
		hint = "; create the client with kgo.MaxVersions(ask.Versions())"
	case strings.Contains(text, "broker is too old"):
		hint = "; key lookup requires Sluice brokers"
	}
	return fmt.Errorf("find records: %w%s", err, hint)
}

// Pages asks until all is found, or q.Limit is reached, and gives each answer. An answer that lacks a part comes with
// ErrIncomplete, and the caller may continue.
func (c *Client) Pages(ctx context.Context, q Query) iter.Seq2[*Answer, error] {
	return func(yield func(*Answer, error) bool) {
		for a, err := range Pages(ctx, q, c.Ask) {
			if err == nil {
				err = a.Skipped()
			}
			if !yield(a, err) {
				return
			}
		}
	}
}

// Find is Pages in one answer. With an error, such as ErrIncomplete, it gives what was found.
func (c *Client) Find(ctx context.Context, q Query) (*Answer, error) {
	a, err := Collect(q, Pages(ctx, q, c.Ask))
	if err != nil {
		return a, err
	}
	return a, a.Skipped()
}

// Pages asks step by step until all is found, or q.Limit is reached.
func Pages(ctx context.Context, q Query, step func(context.Context, Query) (*Answer, error)) iter.Seq2[*Answer, error] {
	return func(yield func(*Answer, error) bool) {
		for {
			a, err := step(ctx, q)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(a, nil) || a.Next == "" || q.Latest && !a.Unfinished {
				return
			}
			if q.Latest && len(a.Records) > 0 { // only newer ones are of interest in what is left
				q.FromMs = max(q.FromMs, a.Records[0].Timestamp)
			}
			if q.Limit > 0 {
				if q.Limit -= len(a.Records); q.Limit <= 0 {
					return
				}
			}
			q.Next = a.Next
		}
	}
}

// Collect makes one answer of pages. With an error it gives what came before, or nil.
func Collect(q Query, pages iter.Seq2[*Answer, error]) (*Answer, error) {
	var sum *Answer
	for a, err := range pages {
		if err != nil {
			return sum, err
		}
		if sum == nil {
			sum = a
			continue
		}
		sum.join(a, q.Latest)
	}
	return sum, nil
}
