package load

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestListingOffsetsRetriesUntilTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for outage, want := range map[time.Duration]error{5 * time.Second: nil, 15 * time.Second: kerr.LeaderNotAvailable} {
			o, elected := Options{Topic: "t", Timeout: 10 * time.Second}, time.Now().Add(outage)
			_, err := o.offsets(t.Context(), func(context.Context, ...string) (kadm.ListedOffsets, error) {
				if time.Now().Before(elected) {
					return kadm.ListedOffsets{"t": {0: {Err: kerr.LeaderNotAvailable}}}, nil
				}
				return kadm.ListedOffsets{"t": {0: {}}}, nil
			})
			if !errors.Is(err, want) {
				t.Errorf("outage of %v: got %v, want %v", outage, err, want)
			}
		}
	})
}
