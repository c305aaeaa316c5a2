package node

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// listenerRetry holds the wanted listeners that failed to open. clientListeners.mu guards it.
type listenerRetry struct {
	unopened    []config.Listener
	controllers []config.Listener // the controller listeners that are to be retried too
	tracker     *jobs.Tracker
	wake        func(within time.Duration)
}

func openingOf(l config.Listener) jobs.Job { return jobs.Job{Name: "listener_opening", Item: l.Name} }

// reset ends the retries, because the settings have changed.
func (r *listenerRetry) reset() {
	for _, l := range r.unopened {
		r.tracker.Report(openingOf(l), nil)
	}
	r.unopened = nil
}

// reportController retries a controller listener after an error of the operating system. Any other error comes from
// settings that were written for peers alone.
func (r *listenerRetry) reportController(l config.Listener, err error) {
	if !errors.As(err, new(syscall.Errno)) {
		r.tracker.Report(openingOf(l), nil)
		return
	}
	r.controllers = append(r.controllers, l)
	r.wake(r.tracker.Report(openingOf(l), err))
}

// startRetries must precede start.
func (c *clientListeners) startRetries(tasks *task.Group, tracker *jobs.Tracker) {
	c.retry = listenerRetry{tracker: tracker, wake: tasks.Loop(c.reopen)}
}

func (c *clientListeners) openOrRetry(l config.Listener, layers *config.Layers) error {
	err := c.ensureOpen(l, layers)
	backoff := c.retry.tracker.Report(openingOf(l), err)
	if err != nil {
		c.retry.unopened = append(c.retry.unopened, l)
		c.retry.wake(backoff)
	}
	return err
}

func (c *clientListeners) reopen(context.Context) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	due := c.retry.unopened
	c.retry.unopened = nil
	for _, l := range due {
		if err := c.openOrRetry(l, c.config.Layers()); err != nil {
			c.logUnopened(err)
		}
	}

	due = c.retry.controllers
	c.retry.controllers = nil
	for _, l := range due {
		c.openController(l)
	}
	return task.Idle
}

func (c *clientListeners) logUnopened(err error) {
	c.log.Error("failed to open a listener; it stays closed until a retry succeeds", "error", err)
}
