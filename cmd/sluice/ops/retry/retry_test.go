package retry

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestDo(t *testing.T) {
	for name, c := range map[string]struct {
		results []error // the last one repeats
		want    error
		took    time.Duration
	}{
		"recovers":  {[]error{kerr.NotCoordinator, fmt.Errorf("list: %w", kerr.CoordinatorLoadInProgress), nil}, nil, 3 * firstBackoff},
		"permanent": {[]error{kerr.GroupAuthorizationFailed, nil}, kerr.GroupAuthorizationFailed, 0},
		"times out": {[]error{kerr.CoordinatorNotAvailable}, kerr.CoordinatorNotAvailable, time.Minute},
		"cut short": {[]error{kerr.NotCoordinator, context.DeadlineExceeded}, kerr.NotCoordinator, firstBackoff},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began, attempts := time.Now(), 0
			err := Do(ctx, func() error {
				attempts++
				return c.results[min(attempts, len(c.results))-1]
			})
			if !errors.Is(err, c.want) || time.Since(began) != c.took {
				t.Errorf("%s: got %v after %v, want %v after %v", name, err, time.Since(began), c.want, c.took)
			}
		})
	}
}
