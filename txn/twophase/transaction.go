package twophase

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// StatePrepared is the state of a transaction that waits for its second phase; Kafka calls it Ongoing.
const StatePrepared = "Prepared"

// Transaction is a transactional id as it stands.
type Transaction struct {
	ID    string `json:"id"`
	State string `json:"state"` // Kafka's name, or StatePrepared
	// Token is of the open transaction, or the pair of the next one.
	Token Token `json:"token"`
	// TimeoutMs is after how long the transaction is aborted unless it is prepared; 2147483647: never.
	TimeoutMs  int32    `json:"timeout_ms"`
	StartedMs  int64    `json:"started_ms,omitempty"`  // since 1970, of an open transaction
	PreparedMs int64    `json:"prepared_ms,omitempty"` // since 1970
	Partitions []string `json:"partitions"`            // as topic-0
	// Outcomes are of earlier transactions in two phases, the latest first.
	Outcomes []Outcome `json:"outcomes,omitempty"`
	// IDBase64 is set if ID is not UTF-8, which JSON cannot represent.
	IDBase64 string `json:"id_base64,omitempty"`
}

// Unprepared reports whether token names the open transaction, and no prepare request was made for it.
func (t Transaction) Unprepared(token Token) bool {
	return t.State == "Ongoing" && t.Token == token && !slices.ContainsFunc(t.Outcomes, func(o Outcome) bool { return o.Token == token })
}

// Outcome is how a transaction ended.
type Outcome struct {
	Token   Token  `json:"token"`
	Outcome string `json:"outcome"` // "committed" or "aborted"
}

// OutcomeOf names how a transaction ended.
func OutcomeOf(token Token, commit bool) Outcome {
	if commit {
		return Outcome{token, "committed"}
	}
	return Outcome{token, "aborted"}
}

// List gives the transactional ids in some states, Kafka's names or StatePrepared; all when none is named.
// It retries until every partition of the transaction log has been listed. If ctx ends first, the error names the others.
func (c *Client) List(ctx context.Context, states ...string) ([]Transaction, error) {
	var filter []string
	for _, s := range states {
		if s == StatePrepared {
			s = "Ongoing"
		}
		filter = append(filter, s)
	}

	var ids []string
	var last error
	err := insist(ctx, func() (err error) {
		ids, err = coverage.TransactionalIDs(ctx, c.kafka, filter...)
		if err != nil && ctx.Err() != nil && last != nil {
			return last // It explains more than the interrupted attempt.
		}
		last = err
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list transactions: %w", err)
	}

	all, err := c.describe(ctx, ids, true)
	return slices.DeleteFunc(all, func(t Transaction) bool { return len(states) > 0 && !slices.Contains(states, t.State) }), err
}

// Describe gives transactional ids as they stand. The error of one that is not known is
// kerr.TransactionalIDNotFound.
func (c *Client) Describe(ctx context.Context, ids ...string) ([]Transaction, error) {
	return c.describe(ctx, ids, false)
}

const (
	// idsPerRequest keeps a request within a small broker's decode limit.
	idsPerRequest = 1000
	// describedBytes is the memory that an id takes here and in the Kafka client. A broker charges it to its HTTP request.
	describedBytes = 1 << 10
)

// describe asks for ids, and leaves out those that are gone if they may be.
func (c *Client) describe(ctx context.Context, ids []string, mayBeGone bool) ([]Transaction, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	if err := memory.HoldFrom(ctx).Grow(len(ids) * describedBytes); err != nil {
		return nil, err
	}
	all := make([]Transaction, 0, len(ids))
	for batch := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(ids))), idsPerRequest) {
		found, err := c.describeBatch(ctx, batch, mayBeGone)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func (c *Client) describeBatch(ctx context.Context, ids []string, mayBeGone bool) ([]Transaction, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = ids
	var resp *kmsg.DescribeTransactionsResponse
	err := insist(ctx, func() (err error) {
		if resp, err = req.RequestWith(ctx, c.kafka); err != nil {
			return err
		}
		for i := range resp.TransactionStates {
			if err = kerr.ErrorForCode(resp.TransactionStates[i].ErrorCode); passes(err) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("describe transactions: %w", err)
	}
	all := make([]Transaction, 0, len(ids))
	for i := range resp.TransactionStates {
		s := &resp.TransactionStates[i]
		err := kerr.ErrorForCode(s.ErrorCode)
		if errors.Is(err, kerr.TransactionalIDNotFound) && mayBeGone {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("transactional id %q: %w", s.TransactionalID, err)
		}
		t, err := transactionOf(s)
		if err != nil {
			return nil, err
		}
		all = append(all, t)
	}
	slices.SortFunc(all, func(a, b Transaction) int { return cmp.Compare(a.ID, b.ID) })
	return all, nil
}

func transactionOf(s *kmsg.DescribeTransactionsResponseTransactionState) (Transaction, error) {
	t := Transaction{
		ID: s.TransactionalID, State: s.State, Token: Token{s.ProducerID, s.ProducerEpoch}, TimeoutMs: s.TimeoutMillis,
		Partitions: []string{},
	}
	if !utf8.ValidString(t.ID) {
		t.IDBase64 = base64.StdEncoding.EncodeToString([]byte(t.ID))
	}
	if len(s.Topics) > 0 { // else it is about the one before
		t.StartedMs = s.StartTimestamp
	}
	for _, topic := range s.Topics {
		for _, p := range topic.Partitions {
			t.Partitions = append(t.Partitions, fmt.Sprintf("%s-%d", topic.Topic, p))
		}
	}
	b, ok := phases.Tag(&s.UnknownTags, phases.TagState)
	if !ok {
		return t, nil
	}
	more, err := phases.ReadState(b)
	if err != nil {
		return t, err
	}
	if t.PreparedMs = more.PreparedMs; t.PreparedMs > 0 {
		t.State = StatePrepared
	}
	for _, o := range slices.Backward(more.Outcomes) {
		t.Outcomes = append(t.Outcomes, OutcomeOf(Token{o.ProducerID, o.Epoch}, o.Commit))
	}
	return t, nil
}
