package sim

import (
	"slices"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// TestQuiescenceWithBrokerDown lets a partition become quiescent while its follower on broker 3 is down and lacks a record.
// No further write follows, so only the brokers' heartbeats can wake it.
func TestQuiescenceWithBrokerDown(t *testing.T) {
	crash := func(s *sparseTopic) { s.w.broker(3).crash(vfs.PowerCrash) }
	scenarios := map[string]struct{ fail, then func(*sparseTopic) }{
		"restart":        {crash, (*sparseTopic).restartFollower},
		"healed network": {(*sparseTopic).muteFollower, (*sparseTopic).healNetwork},
		"failed link":    {crash, (*sparseTopic).restartBehindFailedLink},
		"second failure": {crash, (*sparseTopic).loseOtherFollower},
		"leader failure": {crash, (*sparseTopic).loseLeader},
		"start without":  {(*sparseTopic).startWithoutFollower, (*sparseTopic).restartFollower},
	}

	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			const seed = 4 * uint64(feature.Level6-1) // the first level with relays
			cryptotest.SetGlobalRandom(t, seed)
			w := New(t, seed)
			defer w.close()
			w.healing = true
			w.stopBalancing()
			s := newSparseTopic(w)

			scenario.fail(s)
			s.write()
			s.wantInSync(1, 1, 2)
			s.wantQuiescent()

			scenario.then(s)
		})
	}
}

func (s *sparseTopic) restartFollower() {
	s.w.broker(3).start()
	s.wantInSync(1, 1, 2, 3)
	s.wantQuiescent()
}

// startWithoutFollower leaves two brokers that have never heard the third.
func (s *sparseTopic) startWithoutFollower() {
	for _, b := range s.w.brokers {
		b.crash(vfs.PowerCrash)
	}
	s.w.broker(1).start()
	s.w.broker(2).start()
	s.wait(5 * time.Second)
}

// muteFollower loses what broker 3 sends, but not what it receives.
func (s *sparseTopic) muteFollower() {
	for _, b := range s.w.brokers {
		if b.node != 3 {
			s.w.net.Cut(3, b.node)
		}
	}
}

// healNetwork also loses the follower's campaigns, which would wake the leader too.
func (s *sparseTopic) healNetwork() {
	s.w.drop = func(p transport.Packet) bool {
		return p.Message.Group == s.id && p.Message.Raft.Type == raftdata.MsgPreVote
	}
	s.w.joinAll()
	s.wantInSync(1, 1, 2, 3)
	s.wantQuiescent()
}

// restartBehindFailedLink has broker 3 campaign where only broker 2 hears it.
func (s *sparseTopic) restartBehindFailedLink() {
	epoch := s.on(1).LeaderEpoch()
	s.w.net.Cut(1, 3)
	s.w.net.Cut(3, 1)
	s.w.broker(3).start()

	s.wait(10 * time.Second)
	if lead := s.on(1).Leadership(); !lead.Ready || lead.Epoch != epoch {
		s.w.t.Errorf("the leader of epoch %d has become %+v", epoch, lead)
	}

	s.w.joinAll()
	s.wantInSync(1, 1, 2, 3)
}

func (s *sparseTopic) loseOtherFollower() {
	s.w.broker(2).crash(vfs.PowerCrash)
	s.wait(4 * time.Second)
	if s.on(1).Leadership().Leading {
		s.w.t.Error("broker 1 leads without a majority")
	}
}

func (s *sparseTopic) loseLeader() {
	end := s.on(1).LogEnd()
	s.w.broker(1).crash(vfs.PowerCrash)
	s.w.broker(3).start()

	s.wantInSync(2, 2, 3)
	s.wantQuiescent()
	if got := s.on(3).HighWatermark(); got != end {
		s.w.t.Errorf("the follower's high watermark is %d of %d", got, end)
	}
}

// wantInSync waits until a leader has this ISR.
func (s *sparseTopic) wantInSync(leader kafkaproto.NodeID, want ...kafkaproto.NodeID) {
	s.w.t.Helper()
	for range 40 {
		s.wait(time.Second)
		if slices.Equal(s.on(leader).Leadership().InSync, want) {
			return
		}
	}
	s.w.t.Fatalf("broker %d has %+v, want the ISR %v", leader, s.on(leader).Leadership(), want)
}

// wantQuiescent fails if the partition's replicas still exchange messages after two seconds.
func (s *sparseTopic) wantQuiescent() {
	s.w.t.Helper()
	s.wait(2 * time.Second)

	sent := 0
	s.w.drop = func(p transport.Packet) bool {
		if p.Message.Group == s.id && p.From != 3 { // a muted broker campaigns in vain
			sent++
		}
		return false
	}
	s.wait(time.Second)
	s.w.drop = nil

	if sent > 0 {
		s.w.t.Errorf("the group sent %d messages in an idle second", sent)
	}
}
