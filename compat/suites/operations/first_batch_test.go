package operations

import (
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestFirstBatchIsNotOvertaken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "log.retention.check.interval.ms=500", "producer.id.expiration.ms=2000")
		s.Sluice("topic create t -p 1 -r 3")
		s.KeepsOrder("t")

		expired := s.NewSequencer()
		expired.Send("t", 0, nil)
		time.Sleep(4 * time.Second)
		s.Sluice("topic trim t --to 3 --yes")
		s.KeepsOrder("t")

		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start()
		s.KeepsOrder("t")

		s.Stop(3)
		s.Must(os.RemoveAll(s.Path(3)))
		s.Start(3)
		s.Healthy()
		s.Eventually(func() error { return s.Try("partition leader t/0 3").Err() })
		s.KeepsOrder("t")
		expired.Send("t", 1, nil)
	})
}

// TestUnknownProducerContinues covers the ways in which a partition can lack a producer's acknowledged batches.
func TestUnknownProducerContinues(t *testing.T) {
	cases := map[string]func(s *rig, p site.Sequencer){
		"acks=1": func(_ *rig, p site.Sequencer) {
			p.Options = []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck())}
			p.Send("t", 1, nil)
		},
		"a client that may skip sequences": func(_ *rig, p site.Sequencer) {
			p.Options = []kgo.Opt{kgo.MaxVersions(kversion.V2_1_0())} // as aiokafka: Produce v7, and no name in ApiVersions
			p.Send("t", 1, nil)
		},
		"another cluster": func(s *rig, p site.Sequencer) {
			p.Send("t", 0, nil)
			p.Site = site.Start(s.T, 3)
			p.Site.Sluice("topic create t -p 1 -r 3")
			p.Send("t", 1, nil)
		},
		"the limit on producers": func(s *rig, p site.Sequencer) {
			s.NewSequencer().Send("t", 0, nil)
			s.Sluice("config set broker sluice.partition.max.producers=1")
			time.Sleep(time.Second)
			p.Send("t", 0, kerr.PolicyViolation)
			s.Sluice("config set broker sluice.partition.max.producers=10")
			time.Sleep(time.Second)
			p.Send("t", 1, nil)
		},
		"a single replica in the past": func(s *rig, p site.Sequencer) {
			s.Sluice("partition move t/0 --to 1 --wait")
			s.Sluice("partition move t/0 --to 1,2,3 --wait")
			p.Send("t", 1, nil)
		},
		"a topic that was created again": func(s *rig, p site.Sequencer) {
			p.Send("t", 0, nil)
			s.Sluice("topic delete t --yes")
			s.Sluice("topic create t -p 1 -r 3")
			p.Send("t", 1, nil)
		},
		"a restored topic": func(s *rig, p site.Sequencer) {
			s.Sluice("topic create tiered -p 1 -r 3 -c remote.storage.enable=true")
			p.Send("tiered", 0, nil)
			s.Await(`tiered`, "cluster restore --dry-run")
			time.Sleep(5 * time.Second)
			s.Sluice("topic delete tiered --yes")
			s.Sluice("topic restore tiered --yes")
			p.Send("tiered", 1, nil)
		},
		"recovery of a partition": func(s *rig, p site.Sequencer) {
			p.Send("t", 0, nil)
			s.Stop(1, 2, 3)
			for n := 1; n <= 3; n++ {
				s.Must(os.RemoveAll(s.Path(n, "t-0")))
			}
			s.recover("t-0", s.Path(1), s.Path(2), s.Path(3))
			s.Start()
			p.Send("t", 1, nil)
		},
		"a promoted mirror": func(s *rig, p site.Sequencer) {
			standby := site.Start(s.T, 3)
			standby.Sluice("mirror create primary --from " + s.Servers())
			standby.Await(`(?m)^t\b`, "topic list")
			standby.Eventually(func() error { return standby.Try("mirror promote primary --force --yes").Err() })
			p.Send("t", 0, nil)
			p.Site = standby
			p.Send("t", 1, nil)
		},
	}

	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3, append(site.NewStore(t).Settings(), noBalancer, "sluice.remote.delete.delay.ms=600000")...)
				s.Sluice("topic create t -p 1 -r 3")
				run(s, s.NewSequencer())
			})
		})
	}
}
