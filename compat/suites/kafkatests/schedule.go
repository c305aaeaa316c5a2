package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// batchSize limits the methods of a batch in the broker suite, so that several JVMs can share a long class. The other
// classes cannot run twice in one JVM, because they keep their cluster in a static field.
const batchSize = 8

// A batch is methods of one class, which share its setup.
type batch struct {
	class
	methods []string
}

func batches(methods []method) []batch {
	var all []batch
	for _, m := range methods {
		last := len(all) - 1
		isFull := last >= 0 && m.Suite == brokerSuite && len(all[last].methods) == batchSize
		if last < 0 || all[last].class != m.class || isFull {
			all = append(all, batch{class: m.class})
			last++
		}
		all[last].methods = append(all[last].methods, m.Method)
	}
	return all
}

// A lane runs batches one after the other, and replaces its JVM when it must.
type lane struct {
	run      *run
	expected expectations
	progress *atomic.Int64 // the methods that all lanes have finished
	worker   *worker
	cpu      time.Duration // of the JVMs that have ended, and their brokers
}

// execute runs the methods that are left.
func (r *run) execute(ctx context.Context, expected expectations) error {
	began := time.Now()
	all := batches(r.left)
	queue := make(chan batch, len(all))
	for _, b := range all {
		queue <- b
	}
	close(queue)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	lanes := make([]lane, r.options.jobs)
	var progress atomic.Int64
	var running sync.WaitGroup
	for i := range lanes {
		lanes[i] = lane{run: r, expected: expected, progress: &progress}
		running.Go(func() {
			if err := lanes[i].drain(ctx, queue); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()

	if ctx.Err() != nil {
		return fmt.Errorf("%w; the same command continues the run", context.Cause(ctx))
	}
	var cpu time.Duration
	for _, l := range lanes {
		cpu += l.cpu
	}
	fmt.Printf("took %.0f s, and %.0f s of CPU\n", time.Since(began).Seconds(), cpu.Seconds())
	return nil
}

func (l *lane) drain(ctx context.Context, queue <-chan batch) error {
	defer l.stopWorker()

	for b := range queue {
		// After a crash, another JVM runs the methods that had not started.
		for len(b.methods) > 0 {
			var err error
			if b.methods, err = l.runBatch(ctx, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// runBatch returns the methods that a crash kept from starting.
func (l *lane) runBatch(ctx context.Context, b batch) ([]string, error) {
	if err := l.useWorkerFor(ctx, b.section); err != nil {
		return nil, err
	}
	transcript, err := os.CreateTemp(l.run.path(logsDir), b.Class+"-*.log")
	if err != nil {
		return nil, err
	}
	defer transcript.Close()

	t := newTracker(b, filepath.Join(logsDir, filepath.Base(transcript.Name())))
	var results []result
	record := func(rs []result) error {
		for _, res := range rs {
			if err := l.record(res); err != nil {
				return err
			}
		}
		results = append(results, rs...)
		return nil
	}

	err = l.worker.run(b, transcript, func(event []string) error { return record(t.handle(event)) })
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, errWorkerEnded):
		l.stopWorker()
		err = record(t.crash(err.Error()))
		return t.pending, err
	case err != nil:
		return nil, err
	}

	if slices.ContainsFunc(results, func(r result) bool { return r.outcome == timedOut }) {
		l.stopWorker() // The test may have left threads that never end.
	}
	if strings.Contains(b.Class, ".mirror.") {
		l.stopWorker() // These classes count the metrics in a static map that they share and never clear.
	}
	if !l.run.options.debug && !slices.ContainsFunc(results, isFailure) {
		os.Remove(transcript.Name())
	}
	return nil, record(t.finishAll())
}

func (l *lane) record(res result) error {
	if res.outcome == finished {
		if done := l.progress.Add(1); done%100 == 0 {
			fmt.Printf("finished %d of %d methods\n", done, len(l.run.left))
		}
	} else if l.expected.classify(res, l.run.options.target) == unexpected {
		fmt.Printf("%s %s: %s\n", res.test, res.outcome, res.detail)
	}
	return l.run.record(res)
}

func (l *lane) useWorkerFor(ctx context.Context, s section) (err error) {
	if l.worker != nil && l.worker.section == s {
		return nil
	}
	l.stopWorker()
	l.worker, err = startWorker(ctx, l.run, s)
	return err
}

func (l *lane) stopWorker() {
	if l.worker != nil {
		l.cpu += l.worker.stop()
		l.worker = nil
	}
}

func isFailure(r result) bool {
	return r.outcome == failed || r.outcome == timedOut || r.outcome == crashed
}
