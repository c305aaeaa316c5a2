package engine

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

// succession is a partition that broker 1 leads. No transfer completes: the test only notes the first chosen successor.
type succession struct {
	*fabric
	p        *Partition
	e        *Engine
	replicas []Replica // those of brokers 2 and 3
	refusing []kafkaproto.NodeID

	muted, starved atomic.Bool // broker 2 sends nothing, or gets no entries
	chosen         atomic.Int32
}

func withSuccession(t *testing.T, test func(*succession)) {
	onThreeWithReserve(t, store.Tiering{}, func(_ *testing.T, f *fabric, p *Partition) {
		s := &succession{fabric: f, p: p, e: f.brokers[0].engine, replicas: on(2, 3)}
		f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool {
			if m.Type == raftdata.MsgTimeoutNow {
				s.chosen.CompareAndSwap(0, int32(to))
				return true
			}
			return (s.muted.Load() && m.From == 20) || (s.starved.Load() && to == 2 && m.Type == raftdata.MsgApp)
		})
		time.Sleep(2 * returnTicks * tickEvery)
		test(s)
	})
}

func (s *succession) expect(want kafkaproto.NodeID) {
	s.t.Helper()
	time.Sleep(2 * returnTicks * tickEvery)
	synctest.Wait()
	if got := kafkaproto.NodeID(s.chosen.Load()); got != want {
		s.t.Errorf("broker %d was told to lead, want %d", got, want)
	}
}

// transfers returns how often the leaders on a broker have begun to give way for a reason.
func (f *fabric) transfers(n kafkaproto.NodeID, reason leadership.Reason) uint64 {
	return maps.Collect(f.brokers[n-1].engine.Transfers())[string(reason)]
}

func (s *succession) refuse(n kafkaproto.NodeID) {
	s.refusing = append(s.refusing, n)
	s.e.SetRefusing(s.refusing)
	if n != s.e.self {
		s.e.BrokerSlow(n)
	}
}

// slowDown makes each sync of a broker take a second.
func (s *succession) slowDown(n kafkaproto.NodeID) {
	s.brokers[n-1].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
		if op&(vfs.OpSync|vfs.OpSyncFS) != 0 {
			time.Sleep(time.Second)
		}
		return nil
	})
}

// hearFollowers makes the followers active, between two ticks. Each of Raft's quorum checks forgets that they are.
func (s *succession) hearFollowers() {
	time.Sleep(time.Millisecond)
	mustCommit(s.t, s.p, "heard")
	synctest.Wait()
}

func (s *succession) write() { _, _ = s.p.Append(oneRecord("x"), AppendOptions{NowMs: testNow}) } // Some tests prevent it.

// flaws each count against the replica of broker 2.
var flaws = map[string]func(*succession){
	"none":      func(*succession) {},
	"stopping":  func(s *succession) { s.e.SetStopping([]kafkaproto.NodeID{2}) },
	"down":      func(s *succession) { s.e.BrokerDown(2) },
	"full":      func(s *succession) { s.e.BrokerFull(2, true) },
	"rejoining": func(s *succession) { s.e.BrokerSlow(2) },
	"refusing":  func(s *succession) { s.refuse(2) },
	"offline": func(s *succession) {
		s.muted.Store(true)
		synctest.Wait()
		s.p.Unfit(20)
	},
	"lagging": func(s *succession) {
		s.starved.Store(true)
		mustCommit(s.t, s.p, "missing on broker 2")
		time.Sleep(time.Second)
	},
	"learner": func(s *succession) {
		s.replicas[0].Learner = true
		s.open(Spec{Replicas: slices.Concat(on(1), s.replicas)})
		time.Sleep(time.Second)
	},
}

// Each cause makes broker 1 give way to broker 2. A flaw that it does not tolerate makes it choose another, or none.
var causes = map[string]struct {
	begin     func(*succession)
	tolerates []string
	otherwise kafkaproto.NodeID
}{
	"offline": {otherwise: 3, tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.hearFollowers()
		s.p.log.MarkCorrupt(errors.New("damaged by the test"))
	}},
	"election": {tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.e.Elect(s.t.Context(), []Election{{Partition: s.p.ID(), To: 2}})
	}},
	"failed_link": {tolerates: []string{"rejoining"}, begin: func(s *succession) { s.e.Transfer(s.p.ID(), 2) }},
	"shutdown": {otherwise: 3, tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.hearFollowers()
		s.e.PrepareStop()
		s.e.HandOver(func(*Partition) bool { return false })
	}},
	"refuses_clients": {otherwise: 3, tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.hearFollowers()
		s.refuse(1)
	}},
	"write_blocked": {otherwise: 3, tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.brokers[0].fs.(*vfs.ErrFS).SetBudget(0)
		s.write()
	}},
	"disk_full": {otherwise: 3, tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.fill(1)
		s.write()
	}},
	"disk_slow": {otherwise: 3, begin: func(s *succession) {
		s.slowDown(1)
		s.e.noteSlowDisk()
		s.write()
	}},
	"reassignment": {otherwise: 3, tolerates: []string{"rejoining"}, begin: func(s *succession) {
		s.open(Spec{Replicas: slices.Concat(s.replicas, on(1)), Removing: on(1)})
	}},
	"preferred": {otherwise: 3, begin: func(s *succession) {
		s.open(Spec{Replicas: slices.Concat(s.replicas, on(1)), Ranked: true})
	}},
}

func TestSuccessors(t *testing.T) {
	for causeName, cause := range causes {
		for flawName, flaw := range flaws {
			want := cause.otherwise
			if flawName == "none" || slices.Contains(cause.tolerates, flawName) {
				want = 2
			}
			if causeName == "disk_slow" && slices.Contains([]string{"offline", "lagging", "learner"}, flawName) {
				want = 0 // No majority commits without the slow disk.
			}

			t.Run(causeName+"/"+flawName, func(t *testing.T) {
				withSuccession(t, func(s *succession) {
					flaw(s)
					synctest.Wait()
					cause.begin(s)
					s.expect(want)

					// Two full disks leave no majority for the blocked entry, so the leader resigns after its transfer has failed.
					starves := causeName == "write_blocked" && flawName == "full"
					for reason, n := range s.e.Transfers() {
						if (n > 0) != ((reason == causeName && want != 0) || (reason == "starved" && starves)) {
							t.Errorf("%d transfers have the reason %s", n, reason)
						}
					}
				})
			})
		}
	}
}

func TestFailedLinkSkipsABrokerThatCannotLead(t *testing.T) {
	withSuccession(t, func(s *succession) {
		flaws["lagging"](s)
		s.e.Transfer(s.p.ID(), 2, 3)
		s.expect(3)
	})
}

// A leader whose followers are no faster gains nothing by a transfer.
func TestSlowLeaderStaysUnlessItTrailsTheCommit(t *testing.T) {
	withSuccession(t, func(s *succession) {
		s.slowDown(2)
		s.slowDown(3)
		s.e.noteSlowDisk()
		s.write()
		s.expect(0)
	})
}

// A transfer would wait for the entry that the leader cannot write.
func TestBlockedLeaderYieldsDuringAShutdown(t *testing.T) {
	withSuccession(t, func(s *succession) {
		s.hearFollowers()
		s.brokers[0].fs.(*vfs.ErrFS).SetBudget(0)
		s.write()

		s.e.PrepareStop()
		for range 500 {
			s.e.HandOver(func(*Partition) bool { return false })
			time.Sleep(10 * time.Millisecond)
		}
		if got := s.chosen.Load(); got != 2 {
			t.Errorf("broker %d was told to lead, want 2", got)
		}
	})
}

// Each attempt blocks writes, so one that has failed is not repeated at once.
func TestFailedReturnWaitsBeforeItsRetry(t *testing.T) {
	withSuccession(t, func(s *succession) {
		causes["preferred"].begin(s)
		for began := time.Now(); s.chosen.Load() == 0 && time.Since(began) < time.Minute; {
			time.Sleep(tickEvery)
		}
		time.Sleep(returnTicks * tickEvery / 2)

		for want := uint64(1); want <= 3; want++ {
			if got := s.transfers(1, leadership.Preferred); got != want {
				t.Fatalf("%d attempts, want %d", got, want)
			}
			time.Sleep(returnTicks * tickEvery)
		}
	})
}

// The partition is idle throughout, so each change must wake it.
func TestRefusingLeaderStaysUntilAnotherBrokerServes(t *testing.T) {
	withSuccession(t, func(s *succession) {
		s.refuse(3)
		s.refuse(2)
		s.refuse(1)
		s.expect(0)

		s.e.SetStopping([]kafkaproto.NodeID{3})
		s.e.SetRefusing([]kafkaproto.NodeID{1, 2})
		s.expect(0)

		s.e.SetStopping(nil)
		s.expect(3)
	})
}

func TestBrokerThatDoesNotDeclineLeadershipGetsIt(t *testing.T) {
	withSuccession(t, func(s *succession) {
		s.e.SetRefusing([]kafkaproto.NodeID{2, 3})
		causes["preferred"].begin(s)
		s.expect(2)
	})
}

func TestLeaderStaysWithoutACause(t *testing.T) {
	withSuccession(t, func(s *succession) {
		s.write()
		s.expect(0)
	})
}

func TestEveryTransferTakesATurn(t *testing.T) {
	for name, cause := range causes {
		if name == "offline" {
			continue
		}

		t.Run(name, func(t *testing.T) {
			withSuccession(t, func(s *succession) {
				s.e.turns.Lock()
				for range 20 * leadership.TurnsAtOnce { // These groups never run, so each holds its turn until that expires.
					s.e.turns.queue.Ask(&replicated{e: &Engine{}})
				}
				s.e.turns.Unlock()

				began := time.Now()
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					cause.begin(s)
				}()
				for s.chosen.Load() == 0 && time.Since(began) < time.Minute {
					time.Sleep(tickEvery)
				}
				if took := time.Since(began); s.chosen.Load() != 2 || took < 15*time.Second {
					t.Errorf("broker %d was told to lead after %s", s.chosen.Load(), took)
				}
				<-ended
			})
		})
	}
}
