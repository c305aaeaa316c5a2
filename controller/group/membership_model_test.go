package group

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// churn is a group whose members, topics and coordinator change at random.
type churn struct {
	*shardRig
	random    *rand.Rand
	protocols []shard.Type
	members   []*testMember
}

var churnTopics = []string{"t", "u"}

// TestMembershipUnderChurn checks that a partition never has two consumers, that a compacted log replays to the same
// group, that the group settles with every partition assigned, and that deleting it leaves no record or timer.
func TestMembershipUnderChurn(t *testing.T) {
	mixes := [][]shard.Type{{shard.Consumer}, {shard.Share}, {shard.Consumer, shard.Classic}, {shard.Consumer, shard.Classic, shard.Classic}}
	for seed := range tier.Of(t, 200, 1).Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := &churn{shardRig: newShardRig(t, feature.Level3, nil), random: rand.New(rand.NewPCG(seed, 0)), protocols: mixes[seed%4]}
			for i := range 2 + c.random.IntN(4) {
				c.members = append(c.members, c.newMember(i))
			}
			for range 150 { // shorter than a session, so that only dead members expire
				c.advance(250)
				c.step()
				c.owned(c.members)
			}
			c.pollFor(180, c.members...)
			c.checkSettled()
			c.checkReplay()
			c.checkDeletion()
		})
	}
}

func (c *churn) newMember(slot int) *testMember {
	m := &testMember{protocol: c.protocols[c.random.IntN(len(c.protocols))], topics: churnTopics}
	if m.protocol != shard.Classic {
		m.id, m.regex = fmt.Sprint(c.random.Uint32()), []string{"", "t|u", "."}[c.random.IntN(3)]
	}
	if m.protocol != shard.Share && slot%2 == 1 {
		m.instance = fmt.Sprint("instance-", slot)
	}
	return m
}

func (c *churn) step() {
	slot, committed := c.random.IntN(len(c.members)), len(c.log)
	switch m, n := c.members[slot], c.random.IntN(100); {
	case n < 8:
		if n > 0 { // otherwise it crashes
			m.leave(c.shardRig)
		}
		c.members[slot] = c.newMember(slot)
	case n < 18 && m.waiting == 0: // the response is lost
		c.submit(m.request(c.shardRig))
	case n < 20 && len(c.protocols) == 1: // classic test members do not watch the metadata
		c.execute(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "u"}}})
		c.createTopic("u", 1+c.random.Int32N(6))
		c.execute(meta.CreatePartitions{Topics: []meta.GrowTopic{{Name: "t", Count: c.random.Int32N(12)}}})
	case n < 22:
		c.checkReplay()
		return
	default:
		m.poll(c.shardRig)
		return
	}
	if c.random.IntN(3) == 0 { // the coordinator fails in the middle of the step's records
		c.log = c.log[:committed+c.random.IntN(len(c.log)-committed+1)]
		c.failOver()
	}
}

func (c *churn) failOver() {
	c.compact(c.random.IntN(len(c.log) + 1))
	c.reload()
	for _, m := range c.members {
		m.waiting = 0
	}
}

func (c *churn) checkReplay() {
	describe := func() string {
		consumers, _ := c.machine.consumer.Describe("g")
		sharers, _ := c.machine.share.Describe("g")
		text, err := json.Marshal([]any{consumers, sharers})
		c.must(err)
		return string(text)
	}
	live := describe()
	c.failOver()
	if replayed := describe(); replayed != live {
		c.Fatalf("replayed\n%s\nlive\n%s", replayed, live)
	}
}

func (c *churn) checkSettled() {
	want := shard.Classic
	for _, m := range c.members {
		if m.protocol != shard.Classic {
			want = m.protocol
		}
	}
	s, owned := c.machine.find("g").Summary(), c.owned(c.members)
	if s.Type != want || s.State != "Stable" || s.Members != len(c.members) || !slices.Equal(owned, c.partitions(churnTopics)) {
		c.Fatalf("%+v with partitions %v, want a stable %s group of %d", s, owned, want, len(c.members))
	}
}

func (c *churn) checkDeletion() {
	c.pollFor(180)
	c.submit(stepInput(func(m *Machine, _ coord.Ticket) { c.must(m.deleteGroup("g")) }))
	if c.compact(len(c.log)); len(c.log) > 0 || c.machine.env.Timers.Len() != 1 {
		c.Fatalf("%d timers and records %v remain", c.machine.env.Timers.Len(), c.log)
	}
}
