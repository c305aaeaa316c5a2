package api

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// The second of two batches is corrupt, and the broker sends both unread.
func TestRangeThatIsNotContinuedIsVerified(t *testing.T) {
	fetchAt := func(offset int64) func(*client, asking) {
		return func(c *client, a asking) { a.offset = offset; c.fetchOne(12, a) }
	}
	for name, c := range map[string]struct {
		then         func(*client, asking)
		atOnce, late bool // the log is offline
	}{
		"continues":      {then: fetchAt(2)},
		"fetches again":  {then: fetchAt(1), atOnce: true, late: true},
		"seeks back":     {then: fetchAt(0), atOnce: true, late: true},
		"stops fetching": {then: func(*client, asking) {}, late: true},
		"disconnects":    {then: func(c *client, _ asking) { _ = c.conn.Close() }, late: true},
	} {
		t.Run(name, func(t *testing.T) {
			pollRig(t, nil, func(t *testing.T, r *rig) {
				topic := r.create("t", 1)
				r.fill(topic, 0, 2, 100<<10)
				p := topic.Partitions[0]
				if err := p.Log().Flush(); err != nil {
					t.Fatal(err)
				}
				f, err := r.fs.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
				if err == nil {
					_, err = f.WriteAt([]byte{1}, 150<<10)
				}
				if err != nil || f.Close() != nil {
					t.Fatal(err)
				}
				consumer := r.dial()
				consumer.fetchOne(12, asking{topic: topic})
				c.then(consumer, asking{topic: topic})
				synctest.Wait()
				atOnce := p.Log().Offline() != nil
				time.Sleep(2*sentRangesEvery + time.Second)
				if late := p.Log().Offline() != nil; atOnce != c.atOnce || late != c.late {
					t.Errorf("the log is offline at once: %v, and later: %v", atOnce, late)
				}
			})
		})
	}
}

func TestRangeIsGivenUpWhileTheBrokerStaysBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := &Broker{Clock: clock.System, Tasks: task.NewGroup(nil, nil)}, &sentRanges{byPart: map[fetchKey]sentRange{{}: {}}}
		defer b.Tasks.Close()
		b.verifying.Store(true)
		s.verifyStalled(b)
		time.Sleep(time.Second)
		for _, want := range []int{1, 0} {
			time.Sleep(maxStalledRuns / 2 * sentRangesEvery)
			s.mu.Lock()
			if len(s.byPart) != want || s.armed != (want > 0) {
				t.Errorf("%d ranges remain, not %d, and armed is %v", len(s.byPart), want, s.armed)
			}
			s.mu.Unlock()
		}
	})
}
