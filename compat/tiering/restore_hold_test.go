//go:build synctests

package tiering

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// sendHold sends what `topic restore` sends before its prompt, or after a declined one.
func (r *rig) sendHold(action restore.Action, topic, name string) {
	r.T.Helper()
	client := r.Connect(kgo.MaxVersions(ask.Versions()))
	defer client.Close()

	resp, err := client.Broker(r.number(r.controller())).Request(r.T.Context(), &restore.Request{Action: action, Topic: topic, As: name})
	r.Must(err)
	r.Must(kerr.ErrorForCode(resp.(*restore.Response).ErrorCode))
}

func TestRestoreHoldOutlastsFailoversAndAKill(t *testing.T) {
	t.Run("combined nodes", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			r := start(t, 3, shortDelay, tieredByDefault)
			r.holdThroughKills(r.Brokers)
		})
	})

	t.Run("dedicated controllers", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			controllers, brokers := cluster.NewSeparate(t, 3, 3, cluster.Options{
				Overrides: slices.Concat(fast, []string{"sluice.remote.url=file://" + dir, shortDelay, tieredByDefault}),
			})
			site.Of(t, slices.Concat(controllers, brokers)...).Start()

			r := &rig{site.Of(t, brokers...), dir}
			r.holdThroughKills(controllers)
		})
	})
}

// holdThroughKills restores a deleted topic long after its deadline. Each voter fails in between, and then all nodes.
func (r *rig) holdThroughKills(voters []*cluster.Broker) {
	r.Healthy()
	r.Sluice("topic create orders unwanted -p 1 -r 3")
	r.Produce("orders", 0, 10)
	r.Produce("unwanted", 0, 10)
	r.awaitBackedUp(map[string]int64{"orders-0": 10, "unwanted-0": 10})
	want, unwanted := r.records("orders"), r.partition("unwanted").Topic

	r.Sluice("topic delete orders unwanted --yes")
	r.sendHold(restore.HoldTopic, "orders", "orders")

	for _, voter := range voters {
		voter.Kill()
		time.Sleep(15 * time.Second)
		voter.Restart()
	}

	nodes := slices.Clone(r.Brokers)
	if !slices.Contains(nodes, voters[0]) {
		nodes = append(nodes, voters...)
	}
	for _, node := range nodes {
		node.Kill()
	}
	site.Of(r.T, nodes...).Start()
	time.Sleep(30 * time.Second)

	r.Sluice("topic restore orders --yes")
	if got := r.records("orders"); !slices.Equal(got, want) || len(got) != 10 {
		r.T.Errorf("the restored topic has %q, want %q", got, want)
	}
	r.awaitPurged(unwanted) // The restore has ended the hold.
}

func TestEraseCheckFailsDuringARestoreHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
		for _, topic := range []string{"held", "free"} {
			r.Sluice("topic create " + topic + " -p 1" + quickErasure + "1000")
			r.Sluice("produce -K : "+topic, "ada:secret", "bob:stays")
		}
		r.awaitBackedUp(map[string]int64{"held-0": 2, "free-0": 2})

		r.sendHold(restore.HoldTopic, "held", "copy")
		r.Sluice("topic erase --yes held ada")
		r.Sluice("topic erase --yes free ada")
		r.Await("no value of 1 key", "topic erase free ada --check")
		time.Sleep(30 * time.Second)
		r.Expect(1, `ada +0 `, "topic erase held ada --check")

		r.sendHold(restore.ReleaseTopic, "held", "copy")
		r.Await("no value of 1 key", "topic erase held ada --check")
		if files := r.filesWith("secret"); len(files) > 0 {
			t.Errorf("the value is still in %v", files)
		}
	})
}
