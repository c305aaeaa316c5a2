package mirror

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// gatedWriter calls a function before each write.
type gatedWriter struct {
	io.Writer
	gate func()
}

func (w gatedWriter) Write(p []byte) (int, error) { w.gate(); return w.Writer.Write(p) }

// startGatedSite starts a broker behind a proxy that calls gate before it forwards a request.
func startGatedSite(t *testing.T, gate func()) *side {
	l, err := process.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	s := startSite(t, 1, "advertised.listeners=PLAINTEXT://"+l.Addr().String())
	wg.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			out, err := process.Dial(s.Bootstrap)
			if err != nil {
				_ = in.Close()
				continue
			}
			wg.Go(func() { _, _ = io.Copy(gatedWriter{out, gate}, in); _ = out.Close() })
			wg.Go(func() { _, _ = io.Copy(in, out); _ = in.Close() })
		}
	})
	return s
}

// interruptPromotion starts a promotion and kills the CLI, or the broker that runs it, once the mirror is paused.
func (s *side) interruptPromotion(killBroker, force bool) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if killBroker {
		wg.Go(func() { // the CLI would choose any broker
			for req := (&mirrors.Request{Action: mirrors.Promote, Name: "m", Force: force}); ; {
				if status, err := mirrors.Do(s.T.Context(), s.kafka.Broker(1), req); err != nil || status.State == mirrors.Promoted {
					s.T.Logf("the first promotion ended: %v", err)
					return
				}
			}
		})
		defer s.Brokers[0].Kill()
	} else {
		cli := site.Command(s.T, "mirror", "promote", "m", "--yes", "-b", s.Bootstrap)
		s.Must(cli.Start())
		defer func() { s.Must(cli.Kill()); _ = cli.Wait() }()
	}
	s.Await("a promotion paused the mirror", "mirror status m")
}

func TestKilledPromotionIsRepeated(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ killBroker, force bool }{"cli": {}, "broker": {true, false}, "broker with force": {true, true}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := startSite(t, 3, "default.replication.factor=3")
				var hold atomic.Bool // the source does not respond to a paused mirror, so the promotion cannot finish
				watcher := s.Connect()
				old := startGatedSite(t, func() {
					for ; hold.Load() && t.Context().Err() == nil; time.Sleep(50 * time.Millisecond) {
						if status, _ := mirrors.Get(t.Context(), watcher.Broker(1), "m"); status.State == mirrors.Active {
							return
						}
					}
				})
				old.Sluice("topic create orders -p 3")
				old.Must(old.begin("a", "orders", 0, 1, 2).EndTransaction(t.Context(), kgo.TryAbort))
				old.Must(old.begin("b", "orders", 0, 1, 2).EndTransaction(t.Context(), kgo.TryCommit))
				old.commit("billing", "orders", 7)
				s.Sluice("mirror create m --from " + old.Bootstrap)
				s.Sluice("mirror pause m")
				s.Expect(4, "resume it first", "mirror promote m --yes")
				s.Sluice("mirror resume m")
				s.awaitCopy(old, "orders")

				s.Eventually(func() error { return s.hasOffset("billing", "orders", 7, -1) })
				hold.Store(true)
				s.interruptPromotion(c.killBroker, c.force)
				hold.Store(false)
				offset, again := int64(7), "mirror promote m --yes"
				if c.force {
					again += " --force"
					s.Eventually(func() error { // --force does not wait for elections
						status, err := mirrors.Get(t.Context(), watcher, "m")
						for _, p := range status.Partitions {
							if p.Leader < 0 {
								return errors.New("a partition has no leader")
							}
						}
						return errors.Join(err, s.hasOffset("billing", "orders", offset, -1))
					})
				} else if c.killBroker { // the applications went back to the source
					offset = 15
					old.write(old.kafka, "orders", 0, 10)
					old.commit("billing", "orders", offset)
				}
				s.Expect(0, "is promoted", again)
				s.equals(old, false, "orders")
				s.Must(s.hasOffset("billing", "orders", offset, -1))
				s.Brokers[0].Restart()
				s.Await("is promoted", again)
				for p := range int32(3) {
					s.write(s.kafka, "orders", p, 1)
				}
			})
		})
	}
}
