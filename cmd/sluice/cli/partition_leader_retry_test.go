package cli

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestElectRetriesTheErrorOfAPartition(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		var requests atomic.Int32
		c := &client{adm: kadm.NewClient(f.intercepting(kmsg.ElectLeaders, func() bool {
			if requests.Add(1) == 2 {
				f.run("", "topic", "create", "late")
			}
			return true
		}).Client)}

		if err := c.elect(t.Context(), tp{"late", 0}); err != nil || requests.Load() != 2 {
			t.Errorf("with a passing error: got %v after %d requests", err, requests.Load())
		}

		err := c.elect(t.Context(), tp{"missing", 0})
		if sent := requests.Load() - 2; !errors.Is(err, kerr.UnknownTopicOrPartition) || sent != electAttempts {
			t.Errorf("with a lasting error: got %v after %d requests", err, sent)
		}
	})
}

func TestElectReportsTheRejectionAtItsDeadline(t *testing.T) {
	isolated(t, func(t *testing.T) {
		var requests atomic.Int32
		onlyFirst := func() bool { return requests.Add(1) == 1 }
		c := &client{adm: kadm.NewClient(start(t).intercepting(kmsg.ElectLeaders, onlyFirst).Client)}
		ctx, cancel := context.WithTimeout(t.Context(), 2*lastLook)
		defer cancel()

		if err := c.elect(ctx, tp{"missing", 0}); !errors.Is(err, kerr.UnknownTopicOrPartition) || requests.Load() != 2 {
			t.Errorf("got %v after %d requests", err, requests.Load())
		}
	})
}
