package main

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/sluicetest"
)

// TestRequestLoadsSucceed runs each operation twice, on smaller topics.
func TestRequestLoadsSucceed(t *testing.T) {
	brokers := sluicetest.New(t, sluicetest.Setting("group.initial.rebalance.delay.ms", "0")).Bootstrap()
	for _, c := range requestCases() {
		t.Run(c.key(), func(t *testing.T) {
			c.topics.count = min(c.topics.count, 2)
			c.topics.batches = min(c.topics.batches, 30)
			r, err := newRequestRun(loadOptions{Address: strings.Join(brokers, ","), Topic: "bench"}, c.topics)
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := r.close(); err != nil {
					t.Error(err)
				}
			}()

			if err := r.createTopics(); err != nil {
				t.Fatal(err)
			}
			for _, load := range c.loads {
				load.workers = min(load.workers, 2)
				if result, err := r.measure(load); err != nil || result.Records != int64(load.workers) {
					t.Errorf("%s: %d operations of %d workers: %v", load.name, result.Records, load.workers, err)
				}
			}
		})
	}
}
