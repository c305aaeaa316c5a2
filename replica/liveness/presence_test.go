package liveness

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestPresence(t *testing.T) {
	for name, c := range map[string]struct {
		fault       func(b *brokers)
		soon, later Presence
	}{
		"running": {func(*brokers) {}, Present, Present},
		"paused":  {func(b *brokers) { b.off[2] = true }, Present, Mute},
		"killed": {func(b *brokers) {
			b.off[2] = true
			b.m[1].Disconnected(b.now, 2)
			b.m[1].Refused(b.now, 2)
		}, Absent, Absent},
		"vanished": {func(b *brokers) {
			b.off[2] = true
			b.m[1].Disconnected(b.now, 2)
		}, Heard, Absent},
		"its name leads elsewhere": {func(b *brokers) {
			b.m[1].Disconnected(b.now, 2)
			b.m[1].Refused(b.now, 2)
		}, Heard, Heard},
		"this broker has just started": {func(b *brokers) {
			b.off[2] = true
			b.m[1] = New(config(1, 2), b.now)
			b.m[1].SetPeers(b.now, []kafkaproto.NodeID{2})
		}, Heard, Absent},
	} {
		b := newBrokers(t, 2)
		c.fault(b)

		b.run(200 * ms)
		soon := b.m[1].Presence(b.now, 2)
		b.run(2 * time.Second)
		if later := b.m[1].Presence(b.now, 2); soon != c.soon || later != c.later {
			t.Errorf("%s: presence %d and then %d, want %d and %d", name, soon, later, c.soon, c.later)
		}
	}
}
