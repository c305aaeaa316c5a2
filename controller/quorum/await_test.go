package quorum

import (
	"context"
	"errors"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

func TestAwaitVersion(t *testing.T) {
	c := newWorld(t).open()
	defer c.Close()
	version := c.Image().Version()
	if err := task.AwaitErr(t.Context(), c.Refresh); err != nil || c.Image().Version() != version {
		t.Fatalf("Refresh: error %v, version %d, want %d", err, c.Image().Version(), version)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.AwaitVersion(ended, version); err != nil {
		t.Errorf("the current version: %v", err)
	}
	if err := c.AwaitVersion(ended, version+1); !errors.Is(err, context.Canceled) {
		t.Errorf("a future version: %v", err)
	}
	found := make(chan bool)
	go func() { found <- c.AwaitVersion(t.Context(), version+1) == nil && c.Image().Topic("a") != nil }()
	create(t, c, "a")
	if !<-found {
		t.Error("AwaitVersion returned before the image had the topic")
	}
	for range c.waiters.Range {
		t.Error("a waiter is left")
	}
}
