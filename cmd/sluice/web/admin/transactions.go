package admin

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/httpbudget"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/twophase"
)

const (
	// relayWithin bounds the wait for a coordinator.
	// It need not follow the distance, because it holds over 60 round trips of 150 ms.
	relayWithin = 10 * time.Second
	// bodyMost bounds what is read of a request's body.
	bodyMost = 64 << 10
)

// transactionRoutes are the two phases of a commit for who does not speak Kafka's protocol. Any broker answers for
// the cluster.
func (s *Server) transactionRoutes(mux *http.ServeMux) {
	for pattern, h := range map[string]relayed{
		"GET /api/v1/transactions":                transactionLister{memory.NewSlots(maxTransactionListings)}.list,
		"GET /api/v1/transactions/{id}":           describeTransaction,
		"POST /api/v1/transactions/{id}/prepare":  prepareTransaction,
		"POST /api/v1/transactions/{id}/complete": completeTransaction,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { s.relay(w, r, h) })
	}
}

// relayed answers a request with something to be shown as JSON, or an error with a Kafka code.
type relayed func(r *http.Request, c *caller) (any, error)

func (s *Server) relay(w http.ResponseWriter, r *http.Request, h relayed) {
	if !s.allowsMethod(w, r) {
		return
	}
	c := s.admit(w, r, scope{"sluice.http.transactions", s.o.Access.Transactions, kerr.ClusterAuthorizationFailed})
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), relayWithin)
	defer cancel()
	r = r.WithContext(ctx)
	httpbudget.LimitBody(w, r, bodyMost)
	var answer any
	var err error
	overQuota := c.withinQuota(ctx, func() {
		if err = c.broker.Txns.ConfirmStateTopic(ctx); err == nil {
			answer, err = h(r, c)
		}
	})
	if overQuota != nil {
		err = overQuota
	}
	if err != nil {
		var k *kerr.Error
		if !errors.As(err, &k) {
			k = kerr.UnknownServerError
		}
		sayProblem(w, statusOf(k), k, *kafkaproto.Message(err))
		return
	}
	sayJSON(w, http.StatusOK, "application/json", answer)
}

// problem is an error as RFC 9457 has it, with Kafka's name for it.
type problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	Code   string `json:"code"`
}

func sayProblem(w http.ResponseWriter, status int, k *kerr.Error, detail string) {
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	sayJSON(w, status, "application/problem+json", problem{http.StatusText(status), status, detail, k.Message})
}

func statusOf(k *kerr.Error) int {
	switch {
	case k == kerr.TransactionalIDNotFound, k == kerr.InvalidProducerIDMapping:
		return http.StatusNotFound
	case k == kerr.InvalidRequest:
		return http.StatusBadRequest
	case k == kerr.TransactionalIDAuthorizationFailed:
		return http.StatusForbidden
	case k == kerr.ThrottlingQuotaExceeded:
		return http.StatusTooManyRequests
	case k.Retriable:
		return http.StatusServiceUnavailable
	case k == kerr.UnknownServerError:
		return http.StatusInternalServerError
	}
	return http.StatusConflict
}

func sayJSON(w http.ResponseWriter, status int, kind string, v any) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		say(w, http.StatusInternalServerError, err.Error()+"\n")
		return
	}
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	_, _ = wording.JSONStream(w).Write(text.Bytes()) // a peer that is gone needs no answer
}

func describeTransaction(r *http.Request, c *caller) (any, error) {
	if err := c.requireOnID(r, acl.Describe); err != nil {
		return nil, err
	}
	d, err := c.broker.Txns.Relay.Describe(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return c.visible(*d), nil
}

// prepareTransaction takes {"token": "1000:3"}, so that a producer that was replaced prepares nothing of its
// successor's. Who does not know it prepares what is open.
func prepareTransaction(r *http.Request, c *caller) (any, error) {
	if err := c.requireOnID(r, acl.Write, acl.TwoPhaseCommit); err != nil {
		return nil, err
	}
	var body struct {
		Token *twophase.Token `json:"token"`
	}
	if err := readBody(r, &body); err != nil {
		return nil, err
	}
	id := r.PathValue("id")
	d, err := c.broker.Txns.Relay.Describe(r.Context(), id)
	if err != nil {
		return nil, err
	}
	owner := d.Owner
	if body.Token != nil {
		owner = pairOf(*body.Token)
	}
	err = c.broker.Txns.Relay.Prepare(r.Context(), id, owner)
	c.broker.Audit.Changed(c.actor, acl.TransactionalID(id).String(), "prepare", err)
	switch {
	case errors.Is(err, kerr.InvalidTxnState):
		return nil, kafkaproto.Faultf(kerr.InvalidTxnState, "%q has no transaction open: nothing was written, or it was aborted", id)
	case errors.Is(err, kerr.TransactionAbortable):
		return nil, kafkaproto.Faultf(kerr.TransactionAbortable, "the previous transaction had the same token because this client "+
			"does not bump its epoch: abort, and reinitialize the producer before each two-phase transaction")
	case err != nil:
		return nil, err
	}
	return describeTransaction(r, c)
}

// completeTransaction takes {"token": "1000:3", "outcome": "commit"}, or "abort".
func completeTransaction(r *http.Request, c *caller) (any, error) {
	if err := c.requireOnID(r, acl.Write); err != nil {
		return nil, err
	}
	var body struct {
		Token   *twophase.Token `json:"token"`
		Outcome string          `json:"outcome"`
	}
	if err := readBody(r, &body); err != nil {
		return nil, err
	}
	commit := body.Outcome == "commit"
	if body.Token == nil || !commit && body.Outcome != "abort" {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, `it takes a body such as {"token": "1000:3", "outcome": "commit"}, or "abort"`)
	}
	id := r.PathValue("id")
	err := c.broker.Txns.Relay.Complete(r.Context(), id, pairOf(*body.Token), commit)
	c.broker.Audit.Changed(c.actor, acl.TransactionalID(id).String(), body.Outcome, err)
	switch {
	case errors.Is(err, kerr.InvalidTxnState):
		if d, failed := c.broker.Txns.Relay.Describe(r.Context(), id); failed == nil && commit && transactionOf(d).Unprepared(*body.Token) {
			return nil, err
		}
		return nil, kafkaproto.Faultf(kerr.InvalidTxnState, "transaction %s of %q has already ended with the opposite outcome",
			body.Token, id)
	case err != nil:
		return nil, err
	}
	return twophase.OutcomeOf(*body.Token, commit), nil
}

// requireOnID authorizes operations on the transactional id in the path.
func (c *caller) requireOnID(r *http.Request, ops ...acl.Operation) error {
	return c.require(kerr.TransactionalIDAuthorizationFailed, acl.TransactionalID(r.PathValue("id")), ops...)
}

// visible omits the topics that the caller may not describe, as DescribeTransactions does.
func (c *caller) visible(d coordinator.Description) twophase.Transaction {
	t := transactionOf(&d)
	for i, tp := range slices.Backward(d.Partitions) {
		if !c.mayDescribe(acl.Topic(tp.Topic)) {
			t.Partitions = slices.Delete(t.Partitions, i, i+1)
		}
	}
	return t
}

// readBody decodes JSON; no body leaves v as it is.
func readBody(r *http.Request, v any) error {
	d := json.NewDecoder(textfile.NewReader(r.Body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil && !errors.Is(err, io.EOF) {
		return kafkaproto.Faultf(kerr.InvalidRequest, "invalid request body: %v", err)
	}
	return nil
}

func pairOf(t twophase.Token) coord.Producer {
	return coord.Producer{ID: kafkaproto.ProducerID(t.ProducerID), Epoch: kafkaproto.ProducerEpoch(t.Epoch)}
}

func tokenOf(p coord.Producer) twophase.Token {
	return twophase.Token{ProducerID: int64(p.ID), Epoch: int16(p.Epoch)}
}

// transactionOf is what clients of Kafka's protocol are shown.
func transactionOf(d *coordinator.Description) twophase.Transaction {
	t := twophase.Transaction{
		ID: d.ID, State: d.Status.String(), Token: tokenOf(d.Producer), TimeoutMs: d.TimeoutMs,
		PreparedMs: d.PreparedMs, Partitions: make([]string, len(d.Partitions)),
	}
	if !utf8.ValidString(d.ID) {
		t.IDBase64 = base64.StdEncoding.EncodeToString([]byte(d.ID))
	}
	if d.PreparedMs > 0 {
		t.State = twophase.StatePrepared
	}
	for i, tp := range d.Partitions {
		t.StartedMs = d.StartedMs
		t.Partitions[i] = fmt.Sprint(tp)
	}
	for i := range d.Outcomes {
		o := d.Outcomes[len(d.Outcomes)-1-i]
		t.Outcomes = append(t.Outcomes, twophase.OutcomeOf(tokenOf(o.Token), o.Commit))
	}
	return t
}
