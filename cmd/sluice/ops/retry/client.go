package retry

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Client is a Kafka client that can be replaced for a retry.
type Client struct {
	*kgo.Client
	// ConnectOptions reach the same cluster, without joining a group or using a transactional id.
	ConnectOptions []kgo.Opt
}

// Do is like the function Do, but every second attempt gets a new client. For requests that it splits by
// coordinator, franz-go keeps a cached coordinator even when that broker refuses connections. The other attempts
// use the original client, which knows more brokers than the seeds.
func (c Client) Do(ctx context.Context, attempt func(*kgo.Client) error) error {
	attempts := 0
	return Do(ctx, func() error {
		if attempts++; attempts%2 == 1 {
			return attempt(c.Client)
		}
		fresh, err := kgo.NewClient(append([]kgo.Opt{kgo.RequestRetries(1)}, c.ConnectOptions...)...)
		if err != nil {
			return err
		}
		defer fresh.Close()
		return attempt(fresh)
	})
}
