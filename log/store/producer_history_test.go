package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestForgottenProducerContinues removes the traces of producer 7 in each way, and then restarts the log in each way.
// Producer 9 is new, and must begin at 0 unless the log cannot know that.
func TestForgottenProducerContinues(t *testing.T) {
	removals := map[string]struct {
		config Config
		remove func(*Store, *Log) error
	}{
		"expiry":     {Config{ProducerExpiry: time.Second}, func(s *Store, _ *Log) error { s.retain(); return nil }},
		"trim":       {Config{Delete: true, RetentionBytes: -1, RetentionAge: -1}, func(_ *Store, l *Log) error { return l.DeleteRecords(2) }},
		"compaction": {compactConfig, func(s *Store, _ *Log) error { s.cleaner.CleanFilthiest(); return nil }},
	}

	for name, removal := range removals {
		for _, how := range restarts {
			for _, level := range []feature.Level{feature.Level12, feature.Level13} {
				t.Run(fmt.Sprint(name, ", ", how.name, ", level ", level), func(t *testing.T) {
					fsys, clk := vfs.PowerLoss(3), clock.NewManual(testStart)
					s := openStore(t, testOptions(t, fsys, clk))
					s.format.Store(int32(level))
					removal.config.Strict = true
					l := openLog(t, s, 1, removal.config)
					for _, id := range []kafkaproto.ProducerID{7, 5} {
						appendTo(t, l, produced(id, 0, false, "same"))
						if err := l.Roll(); err != nil {
							t.Fatal(err)
						}
						commitAll(t, l)
						settle(s)
					}

					clk.Advance(2 * time.Second)
					appendTo(t, l, produced(6, 0, false, "last"))
					commitAll(t, l)
					if err := removal.remove(s, l); err != nil {
						t.Fatal(err)
					}
					settle(s)

					s = openStore(t, testOptions(t, how.do(t, s, fsys), clk))
					defer closeStore(t, s)
					l = openLog(t, s, 1, Config{})
					whole := AppendOptions{Producer: producer.CheckOptions{WholeHistory: true}}
					if _, err := l.Append(produced(7, 1, false, "next"), whole); err != nil {
						t.Errorf("the old producer: %v", err)
					}

					_, err := l.Append(produced(9, 1, false, "early"), whole)
					logIsWhole := name == "expiry"
					hasSidecar := !strings.Contains(how.name, "sidecars")
					want := (hasSidecar && level == feature.Level13) || (!hasSidecar && logIsWhole)
					if got := errors.Is(err, kerr.OutOfOrderSequenceNumber); got != want {
						t.Errorf("the new producer: %v, want a rejection: %v", err, want)
					}
				})
			}
		}
	}
}
