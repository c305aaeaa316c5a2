package relay

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// Method is the call that carries a question to another broker, answered by Handle.
const Method uint16 = 0x302

// Options is what a Relay is made of.
type Options struct {
	// Coordinator is this broker's own.
	Coordinator *coordinator.Service
	// Find gives the broker that coordinates a transactional id; here: it is this one. The error carries a
	// Kafka code.
	Find func(id string) (n kafkaproto.NodeID, here bool, err error)
	// Coordinators are the other brokers that coordinate transactional ids. The error carries a Kafka code, and means that some are missing.
	Coordinators func() ([]kafkaproto.NodeID, error)
	Call         func(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
	// Clock times the wait for a coordinator that is being elected. If it is nil, requests do not wait.
	Clock clock.Clock
}

// Relay asks coordinators. All methods may be called by any goroutine; errors carry Kafka codes.
type Relay struct{ o Options }

// New makes a Relay.
func New(o Options) *Relay { return &Relay{o} }

// The verbs of a question.
const (
	list     = "list"
	describe = "describe"
	prepare  = "prepare"
	complete = "complete"
	judge    = "marker"
)

// question goes to a coordinator, as JSON. Its answer is an answer.
type question struct {
	Verb     string         `json:"verb"`
	ID       string         `json:"id,omitempty"`
	Prepared bool           `json:"prepared,omitempty"` // of a list: those alone
	Token    coord.Producer `json:"token"`
	Commit   bool           `json:"commit,omitempty"`
	RawID    []byte         `json:"raw_id,omitempty"` // replaces an ID that is not UTF-8
	Paged    bool           `json:"paged,omitempty"`  // of a list: one page of the ids after ID
	Marker   markerRequest  `json:"marker,omitzero"`
}

type answer struct {
	Code    int16                     `json:"code,omitempty"` // Kafka's, 0: none
	Text    string                    `json:"text,omitempty"` // about the code
	Found   []coordinator.Description `json:"found,omitempty"`
	RawIDs  map[int][]byte            `json:"raw_ids,omitempty"` // by index in Found, the ids that are not UTF-8
	More    bool                      `json:"more,omitempty"`    // another page follows
	Verdict coordinator.MarkerVerdict `json:"verdict,omitempty"`
	Shards  *coverage.Shards          `json:"shards,omitempty"` // of a list
}

// Describe gives one transactional id as it stands.
func (r *Relay) Describe(ctx context.Context, id string) (*coordinator.Description, error) {
	a, err := r.ask(ctx, question{Verb: describe, ID: id})
	if err != nil {
		return nil, err
	}
	if len(a.Found) != 1 {
		return nil, kerr.TransactionalIDNotFound
	}
	return &a.Found[0], nil
}

// Prepare is coordinator.Service.Prepare.
func (r *Relay) Prepare(ctx context.Context, id string, token coord.Producer) error {
	_, err := r.ask(ctx, question{Verb: prepare, ID: id, Token: token})
	return err
}

// Complete is coordinator.Service.Complete.
func (r *Relay) Complete(ctx context.Context, id string, token coord.Producer, commit bool) error {
	_, err := r.ask(ctx, question{Verb: complete, ID: id, Token: token, Commit: commit})
	return err
}

// ask puts a question about one transactional id to its coordinator.
func (r *Relay) ask(ctx context.Context, q question) (a answer, _ error) {
	err := r.duringElection(ctx, func() (err error) {
		a, err = r.askOnce(ctx, q)
		return err
	})
	return a, err
}

func (r *Relay) askOnce(ctx context.Context, q question) (answer, error) {
	n, here, err := r.o.Find(q.ID)
	switch {
	case err != nil:
		return answer{}, err
	case here:
		return r.local(ctx, q)
	}
	return r.remote(ctx, n, q)
}

// local asks this broker's own coordinator.
func (r *Relay) local(ctx context.Context, q question) (answer, error) {
	type result struct {
		answer
		err error
	}
	got := make(chan result, 1)
	done := func(found []coordinator.Description, err error) { got <- result{answer{Found: found}, err} }
	s := r.o.Coordinator
	switch q.Verb {
	case judge:
		verdict, err := r.judgeLocal(ctx, q.Marker)
		return answer{Verdict: verdict}, err
	case list:
		match := func(d *coordinator.Description) bool { return d.ID > q.ID && (!q.Prepared || d.PreparedMs > 0) }
		s.ListConfirmed(match, func(found []coordinator.Description, shards coverage.Shards, err error) {
			got <- result{answer: answer{Found: found, Shards: &shards}, err: err}
		})
	case describe:
		s.Describe(q.ID, func(d *coordinator.Description, err error) {
			if err != nil {
				done(nil, err)
				return
			}
			done([]coordinator.Description{*d}, nil)
		})
	case prepare:
		s.Prepare(q.ID, q.Token, func(err error) { done(nil, err) })
	case complete:
		s.Complete(q.ID, q.Token, q.Commit, func(err error) { done(nil, err) })
	default:
		return answer{}, kafkaproto.Faultf(kerr.InvalidRequest, "unknown transaction operation %q", q.Verb)
	}
	select {
	case a := <-got:
		return a.answer, a.err
	case <-ctx.Done():
		return answer{}, kafkaproto.Faultf(kerr.RequestTimedOut, "the coordinator of %q does not respond: %v", q.ID, ctx.Err())
	}
}

// remote asks another broker's.
func (r *Relay) remote(ctx context.Context, to kafkaproto.NodeID, q question) (answer, error) {
	var a answer
	body, err := q.encode()
	if err == nil {
		body, err = r.o.Call(ctx, to, Method, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &a)
	}
	if err != nil {
		return a, kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "broker %d does not respond to transaction requests: %v", to, err)
	}
	if a.Code != 0 {
		return a, &kafkaproto.Fault{Kafka: kerr.TypedErrorForCode(a.Code), Text: a.Text}
	}
	for i := range a.Found {
		if id, ok := a.RawIDs[i]; ok {
			a.Found[i].ID = string(id)
		}
	}
	return a, nil
}

// Handle answers Method for another broker.
func (r *Relay) Handle(ctx context.Context, body []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("transaction request: %w", err)
	}
	q.ID = cmp.Or(string(q.RawID), q.ID)
	a, err := r.local(ctx, q)
	if err == nil {
		err = a.page(q.Paged)
	}
	if err != nil {
		a = answer{Code: kafkaproto.Code(err), Text: *kafkaproto.Message(err)}
	}
	return json.Marshal(a)
}
