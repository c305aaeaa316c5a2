package twophase

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Forever is the kgo.TransactionTimeout of a producer whose transactions wait for their end from the first record
// on, not only once they are prepared.
const Forever = math.MaxInt32 * time.Millisecond

// Client asks the coordinators of transactional ids. It is no producer, and several goroutines may use it.
type Client struct {
	kafka *kgo.Client
	admin *kadm.Client
}

// New makes a client out of franz-go's options: brokers, TLS and the like.
func New(opts ...kgo.Opt) (*Client, error) {
	most, least := kversion.Stable(), new(kversion.Versions)
	most.SetMaxKeyVersion(int16(kmsg.InitProducerID), phases.InitVersion)
	least.SetMaxKeyVersion(int16(kmsg.InitProducerID), phases.InitVersion) // an older one would abort what it finds
	kafka, err := kgo.NewClient(append(opts[:len(opts):len(opts)], kgo.MaxVersions(most), kgo.MinVersions(least))...)
	if err != nil {
		return nil, err
	}
	return &Client{kafka: kafka, admin: kadm.NewClient(kafka)}, nil
}

// Close ends the client.
func (c *Client) Close() { c.kafka.Close() }

// Prepare is the first phase: it flushes a producer that has a transaction open, and makes the transaction wait
// for its end. Whether all records were taken is for the caller to know, as before a commit. The producer may end the
// transaction by itself with EndTransaction, and write nothing more to it.
func (c *Client) Prepare(ctx context.Context, producer *kgo.Client) (Token, error) {
	id, _ := producer.OptValue(kgo.TransactionalID).(string)
	if err := producer.Flush(ctx); err != nil {
		return Token{}, fmt.Errorf("flush the transaction of %q: %w", id, err)
	}
	pid, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return Token{}, fmt.Errorf("the producer of %q: %w", id, err)
	}
	token := Token{pid, epoch}
	return token, c.PrepareToken(ctx, id, token)
}

// prepareRequest is of a version that is not for brokers alone.
type prepareRequest struct {
	*kmsg.AddPartitionsToTxnRequest
}

func (prepareRequest) MaxVersion() int16 { return 3 }

// PrepareToken is Prepare for a producer of another kind, which has flushed and told its id and epoch.
func (c *Client) PrepareToken(ctx context.Context, id string, token Token) error {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = id, token.ProducerID, token.Epoch
	req.UnknownTags.Set(phases.TagPrepare, nil)
	_, err := c.ask(ctx, id, prepareRequest{req}, func(resp kmsg.Response) (int16, error) {
		code, ok := phases.Tag(&resp.(*kmsg.AddPartitionsToTxnResponse).UnknownTags, phases.TagPrepare)
		if !ok || len(code) != 2 {
			return 0, errors.New("this cluster does not support prepared transactions")
		}
		return int16(binary.BigEndian.Uint16(code)), nil
	})
	return wrap("prepare", id, err)
}

// ErrNotPrepared is returned, together with kerr.InvalidTxnState, for a commit by token of a transaction that is open
// and not prepared. The transaction is unchanged.
var ErrNotPrepared = errors.New("the transaction is not prepared")

// ClusterID returns the id of the cluster. A token is unique only within one cluster and transactional id, so a
// stored decision must be keyed by all three.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	var resp *kmsg.MetadataResponse
	err := insist(ctx, func() (err error) {
		resp, err = req.RequestWith(ctx, c.kafka)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("get the cluster id: %w", err)
	}
	if resp.ClusterID == nil || *resp.ClusterID == "" {
		return "", errors.New("the cluster reports no id")
	}
	return *resp.ClusterID, nil
}

// Complete is the second phase by whoever has the token: it commits or aborts the transaction. When the
// transaction was ended the other way the error is kerr.InvalidTxnState.
func (c *Client) Complete(ctx context.Context, id string, token Token, commit bool) error {
	err := c.end(ctx, id, token, commit, true)
	if commit && errors.Is(err, kerr.InvalidTxnState) {
		if found, _ := c.Describe(ctx, id); len(found) == 1 && found[0].Unprepared(token) {
			return fmt.Errorf("%w: %w", ErrNotPrepared, err)
		}
	}
	return err
}

// Abort aborts a transaction that is open as Describe has shown it, prepared or not. Its producer is fenced.
func (c *Client) Abort(ctx context.Context, t Transaction) error {
	if t.State != StatePrepared {
		// Not by token: an old client's transactions have the same one.
		err := c.end(ctx, t.ID, t.Token, false, false)
		if !errors.Is(err, kerr.ProducerFenced) && !errors.Is(err, kerr.InvalidProducerIDMapping) {
			return err
		}
	} // or it was handed over
	return c.Complete(ctx, t.ID, t.Token, false)
}

func (c *Client) end(ctx context.Context, id string, pair Token, commit, byToken bool) error {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = id, pair.ProducerID, pair.Epoch, commit
	if byToken {
		req.UnknownTags.Set(phases.TagByToken, nil)
	}
	_, err := c.ask(ctx, id, req, func(resp kmsg.Response) (int16, error) {
		return resp.(*kmsg.EndTxnResponse).ErrorCode, nil
	})
	return wrap("end", id, err)
}

// Open is a transaction that a producer left open and that is the caller's to end.
type Open struct {
	ID    string
	Token Token
	// Prepared reports that Prepare was called for the transaction. A service that always calls Prepare must abort
	// any other transaction, whatever its database says: after a restore, the transaction may be incomplete.
	Prepared bool

	client  *Client
	owner   Token
	byToken bool
}

// End commits or aborts the transaction.
func (o *Open) End(ctx context.Context, commit bool) error {
	return o.client.end(ctx, o.ID, o.owner, commit, o.byToken)
}

// Recover begins the next life of a transactional id. Producers from before are fenced. A transaction that was left
// open, prepared or not, stays open and is the caller's to end; nil: there is none. The next producer of this id
// begins after that.
//
// While two-phase commit is off, Recover returns a transaction that waits for its second phase, and fails otherwise.
func (c *Client) Recover(ctx context.Context, id string) (*Open, error) {
	req := phases.NewInitProducerIDRequest()
	req.Known.TransactionalID, req.Known.TransactionTimeoutMillis = &id, math.MaxInt32
	req.Enable2PC, req.KeepPreparedTxn = true, true
	resp, err := c.ask(ctx, id, req, func(resp kmsg.Response) (int16, error) {
		return resp.(*phases.InitProducerIDResponse).Known.ErrorCode, nil
	})
	if err != nil {
		// With the setting off, a broker offers this request version only once it has loaded the transaction, and
		// the client may have cached its versions earlier. The token still works; End then fences the producer.
		if found, _ := c.Describe(ctx, id); len(found) == 1 {
			if t := found[0]; t.State == StatePrepared || t.TimeoutMs == math.MaxInt32 && t.Unprepared(t.Token) {
				return &Open{ID: id, Token: t.Token, Prepared: t.State == StatePrepared, client: c, owner: t.Token, byToken: true}, nil
			}
		}
		return nil, wrap("recover", id, err)
	}
	r := resp.(*phases.InitProducerIDResponse)
	if r.OngoingTxnProducerID < 0 {
		return nil, nil
	}
	found, err := c.Describe(ctx, id)
	if err != nil {
		return nil, wrap("recover", id, err)
	}
	return &Open{
		Prepared: len(found) == 1 && found[0].State == StatePrepared,
		ID:       id, Token: Token{r.OngoingTxnProducerID, r.OngoingTxnProducerEpoch},
		client: c, owner: Token{r.Known.ProducerID, r.Known.ProducerEpoch},
	}, nil
}

func wrap(what, id string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s the transaction of %q: %w", what, id, err)
}

// How long it takes until a question is repeated: it doubles from the first to the last.
const (
	retryFirst = 10 * time.Millisecond
	retryLast  = time.Second
)

// ask sends a request to the coordinator of a transactional id. code finds the error in an answer.
func (c *Client) ask(
	ctx context.Context, id string, req kmsg.Request, code func(kmsg.Response) (int16, error),
) (resp kmsg.Response, err error) {
	err = insist(ctx, func() error {
		found := c.admin.FindTxnCoordinators(ctx, id)[id]
		if found.Err != nil {
			return found.Err
		}
		var err error
		if resp, err = c.kafka.Broker(int(found.NodeID)).Request(ctx, req); err != nil {
			return err
		}
		n, err := code(resp)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(n)
	})
	return resp, err
}

// insist does something again and again while a coordinator is moving or ends the transaction before (W2).
func insist(ctx context.Context, do func() error) error {
	for wait := retryFirst; ; wait = min(2*wait, retryLast) {
		err := do()
		if !passes(err) {
			return err
		}
		if task.Sleep(ctx, clock.System, wait) != nil {
			return fmt.Errorf("%w; the last response: %w", ctx.Err(), err)
		}
	}
}

// passes tells whether an error is one that may be gone in a moment.
func passes(err error) bool {
	var dial *net.OpError
	return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) || kgo.IsRetryableBrokerErr(err) || errors.As(err, &dial)
}
