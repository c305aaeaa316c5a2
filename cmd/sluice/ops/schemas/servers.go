package schemas

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// servers are the URLs of one registry. Package sr would begin each request at the first, and stay there after any
// response, even from a broker that is cut off from its peers.
type servers struct {
	clients []*sr.Client
	first   atomic.Int64 // the index at which a request begins
}

func (s *servers) open(urls []string, opts ...sr.ClientOpt) error {
	if len(urls) == 0 {
		return ops.Errorf(ops.Invalid, "the schema registry has no URL")
	}

	for _, address := range urls {
		client, err := sr.NewClient(append([]sr.ClientOpt{sr.URLs(address)}, opts...)...)
		if err != nil {
			return err
		}
		s.clients = append(s.clients, client)
	}
	return nil
}

// try sends a request to each server in turn, while they are unreachable or report a timeout. After such a report it
// repeats only a read, because a change may have been applied.
func (s *servers) try(ctx context.Context, method string, send func(*sr.Client) error) error {
	var timedOut, unreachable error
	count := int64(len(s.clients))
	at := s.first.Load()

	for range count {
		err := send(s.clients[at])
		response, responded := errors.AsType[*sr.ResponseError](err)
		switch {
		case responded && response.ErrorCode == sr.ErrOperationTimeout.Code:
			timedOut = err
		case errors.As(err, new(*url.Error)):
			unreachable = err
		default:
			return err
		}

		next := (at + 1) % count
		s.first.CompareAndSwap(at, next)
		at = next

		if ctx.Err() != nil || (responded && method != http.MethodGet) {
			break
		}
	}
	return cmp.Or(timedOut, unreachable)
}
