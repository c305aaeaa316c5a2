package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// Partition names a partition.
type Partition = groupadmin.Partition

// Client is a connection to a cluster. It caches metadata, so it should serve one command or HTTP request.
type Client struct {
	*kgo.Client
	Admin *kadm.Client
	// Options reach the same cluster as the same principal, without joining a group or using a transactional id.
	Options []kgo.Opt
	Style   Style
	// ReleaseProducer, if set, takes the id and the last epoch of a producer that has finished, for a later one to reuse.
	ReleaseProducer func(id int64, epoch int16)
}

// Open returns a client, which the caller must close.
func Open(opts ...kgo.Opt) (*Client, error) {
	return (&Client{Options: append([]kgo.Opt{kgo.MaxVersions(ask.Versions())}, opts...)}).With()
}

// With returns another client with additional options, which the caller must close.
func (c *Client) With(extra ...kgo.Opt) (*Client, error) {
	cl, err := kgo.NewClient(slices.Concat(c.Options, extra)...)
	if err != nil {
		return nil, err
	}
	return c.using(cl), nil
}

func (c *Client) using(cl *kgo.Client) *Client {
	if cl == c.Client {
		return c
	}
	return &Client{Client: cl, Admin: kadm.NewClient(cl), Options: c.Options, Style: c.Style}
}

// Retrying adapts the client to package retry.
func (c *Client) Retrying() retry.Client {
	return retry.Client{Client: c.Client, ConnectOptions: c.Options}
}

// Groups returns the protocol operations on groups.
func (c *Client) Groups() groupadmin.Admin { return groupadmin.New(c.Retrying()) }

// Do repeats an attempt until it succeeds, fails permanently or ctx ends. The attempt must use the client it receives.
func (c *Client) Do(ctx context.Context, attempt func(*Client) error) error {
	return c.Retrying().Do(ctx, func(cl *kgo.Client) error { return attempt(c.using(cl)) })
}

// Get is Client.Do for an attempt that has a result.
func Get[T any](ctx context.Context, c *Client, attempt func(*Client) (T, error)) (result T, err error) {
	err = c.Do(ctx, func(c *Client) (err error) {
		result, err = attempt(c)
		return err
	})
	return result, err
}

// Optional returns a context for details that a result can omit, so that they cannot use up the caller's time.
func Optional(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := roundtrip.Extend(ctx, 2*time.Second)
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// Brokers returns the brokers that are up. It stands in for kadm's ListBrokers, which also copies the metadata of every topic.
func (c *Client) Brokers(ctx context.Context) (kadm.BrokerDetails, error) {
	cluster, err := c.Admin.BrokerMetadata(ctx)
	return cluster.Brokers, err
}

// Topics returns the metadata of the named topics, or of all topics, sorted by name. A missing topic is an error.
func (c *Client) Topics(ctx context.Context, names ...string) ([]kadm.TopicDetail, error) {
	if slices.Contains(names, "") {
		return nil, Errorf(Invalid, "a topic name must not be empty")
	}
	return Get(ctx, c, func(c *Client) ([]kadm.TopicDetail, error) {
		details, err := c.Admin.ListTopicsWithInternal(ctx, names...)
		if err != nil {
			return nil, c.nameDeniedTopic(ctx, err, names)
		}
		sorted := details.Sorted()
		if len(names) == 0 { // The client's cache includes the missing topics that earlier requests named.
			sorted = slices.DeleteFunc(sorted, func(t kadm.TopicDetail) bool { return errors.Is(t.Err, kerr.UnknownTopicOrPartition) })
		}
		for _, t := range sorted {
			if errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
				return nil, c.MissingTopic(ctx, t.Topic)
			}
			if t.Err != nil {
				return nil, Explain("topic "+t.Topic, t.Err, "")
			}
		}
		return sorted, nil
	})
}

// nameDeniedTopic adds the topic to TOPIC_AUTHORIZATION_FAILED, which kadm reports without it. It returns any other
// error unchanged.
func (c *Client) nameDeniedTopic(ctx context.Context, err error, names []string) error {
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err
	}
	for _, name := range names {
		if _, err := c.Admin.ListTopicsWithInternal(ctx, name); errors.Is(err, kerr.TopicAuthorizationFailed) {
			return Explain("topic "+name, err, "the Describe permission is missing")
		}
	}
	return err
}

// MissingTopic returns the error for a topic that does not exist.
func (c *Client) MissingTopic(ctx context.Context, name string) error {
	all, _ := c.Admin.ListTopics(ctx) // Without the list there is no suggestion.
	return Codef(NotFound, kerr.UnknownTopicOrPartition, "topic %q does not exist%s%s", name, c.Style.Location,
		cmp.Or(c.RestoreAdvice(ctx), wording.Suggest(name, all.Names()), c.Style.Advice(NoTopic, name)))
}
