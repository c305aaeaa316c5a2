package producers

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	// keys is also in the programs.
	keys = 60
	// Each producer gets perTick numbers in a tick.
	tick    = 25 * time.Millisecond
	perTick = 5
)

// Load is the seven running producers.
type Load struct {
	*Topics
	log     *os.File
	reports *reports
	inputs  []io.Writer
	issued  atomic.Int64 // how many numbers each producer has been given
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Start creates the topics, whose names end in the label, and returns once all producers write.
func (p Programs) Start(t testing.TB, seeds []string, label string) *Load {
	t.Helper()
	var names []string
	arguments := make(map[string][]string)
	for _, c := range clients {
		topic := c.Name + ".keyed." + label
		names = append(names, topic)
		arguments[c.language] = append(arguments[c.language], topic+",no-group,no-transactional-id")
	}

	ctx, cancel := context.WithCancel(t.Context())
	l := &Load{Topics: createTopics(t, seeds, names), log: cluster.NewLog(t), reports: newReports(names), cancel: cancel}
	t.Cleanup(l.stop)
	for language, apps := range arguments {
		l.inputs = append(l.inputs, p.run(ctx, l, language, append([]string{strings.Join(seeds, ",")}, apps...)))
	}

	// The full rate would leave a backlog for a program that starts slowly.
	l.issue(keys)
	site.Eventually(t, func() error { return l.reports.cover(keys) })

	l.running.Go(func() {
		for ticks := time.Tick(tick); ctx.Err() == nil; <-ticks {
			l.issue(perTick)
		}
	})
	return l
}

// issue gives each producer the next numbers.
func (l *Load) issue(count int) {
	end := int(l.issued.Add(int64(count)))
	var lines []byte
	for n := end - count; n < end; n++ {
		lines = fmt.Appendln(lines, n)
	}
	for _, input := range l.inputs {
		_, _ = input.Write(lines) // The reader of the output reports a program that has exited.
	}
}

// CatchUp waits until each producer has reported the outcome of all records that it has been given, and returns their number.
func (l *Load) CatchUp() int {
	l.t.Helper()
	end := int(l.issued.Load())
	site.Eventually(l.t, func() error { return l.reports.cover(end) })
	return end
}

// Finish counts the records that the producers have been given so far, and stops the producers. All faults must be over.
// It fails the test unless every producer still writes to every partition.
func (l *Load) Finish() Results {
	l.t.Helper()
	end := l.CatchUp()

	// A record that is issued from now on is stored after those that count, so it shows that a partition has been read far enough.
	stored := l.readPast(int(l.issued.Load()))
	l.stop()

	var results Results
	for i, c := range clients {
		topic := l.names[i]
		r := count(c, l.reports.of(topic), stored[topic], end)
		if r.Sent == 0 {
			l.t.Errorf("%s has sent none of %d records: %s", c.Name, end, r.LastFailure)
		}
		results = append(results, r)
	}
	return results
}

func (l *Load) stop() {
	l.cancel()
	l.running.Wait()
}
