package chaos

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// quickExpirations shorten the periods for which a broker keeps what a visit leaves, which are days by default.
// TestDefaultExpirations of compat/programs/soak checks the defaults. The client history has no such setting: it grows for 35
// days, up to a bound that its own tests check. An abandoned fetch session stays until its slot is needed.
var quickExpirations = []string{
	"offsets.retention.minutes=5", "offsets.retention.check.interval.ms=10000", "producer.id.expiration.ms=300000",
	"transactional.id.expiration.ms=300000", "transaction.remove.expired.transaction.cleanup.interval.ms=10000",
	"transaction.state.log.segment.bytes=65536", "log.cleaner.delete.retention.ms=300000",
	"metadata.log.max.snapshot.interval.ms=300000", "log.roll.ms=300000", "sluice.client.history.enable=false",
	"max.incremental.fetch.session.cache.slots=50",
}

// TestLongRun never restarts one of three brokers, while topics, groups and transactional ids come and go. Its memory,
// goroutines, files and journal must level off. The amount is in seconds.
func TestLongRun(t *testing.T) {
	if os.Getenv(tier.AmountVar) == "" {
		t.Skip("it takes two hours; make soak runs it")
	}
	const steady, measurements = 1, 120
	amount := tier.Of(t, 7200, 1)
	lasts := time.Duration(amount.Amount) * time.Second

	address := cluster.FreeAddress(t)
	l := layout{brokers: 3, steady: steady, steadyHTTP: address, settings: quickExpirations}
	w := newWorldWith(t, l, amount.Seed, history.Options{Writers: 2, Members: 2, Readers: 1, Rate: 25})
	b := w.brokers[steady]
	m := meter{within: w.net.site(steady).within, address: address, pid: b.PID(), dataDir: b.DataDir(), profiles: t.ArtifactDir()}

	var series []footprint
	var visits int
	var background sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	background.Go(func() { series = m.run(ctx, t, lasts/measurements) })
	background.Go(func() {
		var err error
		if visits, err = runVisits(ctx, w.seeds); err != nil {
			t.Error(err)
		}
	})

	w.live(lasts, w.round, func(faults int, longest silence) {
		stop()
		background.Wait()
		found := w.finish()
		report(t, found)

		if b.PID() != m.pid || len(series) < measurements/2 {
			t.Fatalf("process %d became %d, and was measured %d times", m.pid, b.PID(), len(series))
		}
		trends := trendsOf(series)
		for _, trend := range trends {
			if !trend.levelsOff() {
				t.Errorf("the broker went from %s", trend)
			}
		}
		amount.Report(t, "%d faults, %d records acknowledged, %d visits, %d violations, %s; %v",
			faults, w.load.Acked(), visits, len(found), longest, trends)
	})
}
