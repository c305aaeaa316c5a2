package engine

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
)

// Broker 1 is the preferred leader of an idle partition, and lags in another that broker 2 leads.
func TestLeadershipReturnsAfterTheBrokerHasCaughtUp(t *testing.T) {
	for name, c := range map[string]struct {
		wasDown   bool
		lag, want time.Duration
	}{
		"it catches up":     {wasDown: true, lag: time.Minute, want: time.Minute},
		"it stays slow":     {wasDown: true, lag: time.Hour, want: maxRejoinTicks * tickEvery},
		"it does not lag":   {wasDown: true, want: returnTicks * tickEvery},
		"it was never down": {lag: time.Hour, want: returnTicks * tickEvery},
	} {
		onThree(t, func(t *testing.T, f *fabric, p *Partition) {
			f.allUp()
			interim := f.brokers[1].engine
			busy := Spec{ID: partitionID(2), TP: partitionName(2), Replicas: on(2, 3, 1), Config: store.Config{Strict: true}}
			for _, b := range f.brokers {
				if err := b.engine.Open(busy); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)

			began := time.Now()
			if err := f.brokers[0].engine.Elect(t.Context(), []Election{{Partition: p.ID(), To: 2}})[0]; err != nil {
				t.Fatal(err)
			}
			if c.wasDown {
				interim.BrokerDown(1)
				interim.BrokerUp(1)
			}

			f.mu.Lock()
			f.drops = func(_ kafkaproto.NodeID, m *transport.Message) bool {
				acknowledges := m.Group == busy.ID && m.Raft.From == on(1)[0].ID && m.Raft.Type == raftdata.MsgAppResp
				return acknowledges && time.Since(began) < c.lag
			}
			f.mu.Unlock()
			mustCommit(t, interim.ByID(busy.ID), "backlog")

			for !p.Leadership().Leading && time.Since(began) < 2*c.want {
				time.Sleep(tickEvery)
			}
			if took := time.Since(began); took < c.want-time.Second || took > c.want+2*time.Second {
				t.Errorf("%s: leadership has returned after %v, want %v", name, took, c.want)
			}
		})
	}
}

func TestSlowBrokerRejoinsUnlessItFallsBehind(t *testing.T) {
	for name, c := range map[string]struct {
		waited  func(tick int) int
		rejoins bool
	}{
		"it trails by a long round":     {waited: func(int) int { return 20 }, rejoins: true},
		"it has half of the rate":       {waited: func(tick int) int { return tick / 2 }},
		"it hangs for 6 s in each 30 s": {waited: func(tick int) int { return tick%300 - 240 }},
	} {
		var j rejoining
		j.noteSlow(2)
		j.begin(2) // It was down for a moment.

		ticks := 0
		for ; j.holds(2, nil) && ticks < 2*maxRejoinTicks; ticks++ {
			if j.hasReturned() {
				t.Fatal("leaders would pause longer for a slow broker")
			}
			j.noteLate(2, c.waited(ticks))
			j.tick()
		}

		if j.holds(2, nil) == c.rejoins || ticks < slowRejoinTicks {
			t.Errorf("%s: held is %t after %d ticks", name, j.holds(2, nil), ticks)
		}
	}
}
