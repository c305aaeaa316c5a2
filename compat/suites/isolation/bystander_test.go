package isolation

import (
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// The tests of this file also pass on release 0.8: set SLUICE_BIN, and leave out the tag synctests.

func registryOf(b *cluster.Broker) string { return strings.TrimPrefix(b.RegistryURL(), "http://") }

func register(s *site.Site, broker int, subject string) {
	url := registryOf(s.Brokers[broker-1]) + "/subjects/" + subject + "/versions"
	status, text, err := site.Request(http.MethodPost, url, `{"schema":"\"string\""}`)
	if status != http.StatusOK {
		s.T.Fatalf("register %q: status %d: %s %v", subject, status, text, err)
	}
}

// checkStays requires that a broker keeps serving a caught-up consumer of the empty topic t.
func checkStays(s *site.Site, broker int, d time.Duration) {
	s.T.Helper()
	dial(s, broker).checkStays(s, d)
}

func (w wire) checkStays(s *site.Site, d time.Duration) {
	s.T.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		s.Must(kerr.ErrorForCode(w.fetch(s, "t", 0).ErrorCode))
		w.must(s, metadata(8))
	}
}

func TestPauseAndElectionReferNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{1, 2, 3})
		conn := dial(s, 3)

		for _, pause := range []time.Duration{700 * time.Millisecond, 3 * time.Second} {
			s.Brokers[2].Signal(syscall.SIGSTOP)
			time.Sleep(pause)
			s.Brokers[2].Signal(syscall.SIGCONT)
			conn.checkStays(s, 3*time.Second)
		}

		s.Brokers[0].Kill()
		conn.checkStays(s, 4*time.Second)
	})
}

func TestSurvivorServesWhatItHas(t *testing.T) { bubble.Test(t, checkSurvivor) }

func TestSurvivorServesWhatItHasOnBinary(t *testing.T) { checkSurvivor(t) }

func checkSurvivor(t *testing.T) {
	s := start(t, 3)
	create(s, "t", []int32{3}, []int32{1})
	create(s, "lost", []int32{1, 2, 3})
	register(s, 3, "known")
	s.Produce("lost", 0, 10)

	stranded := []*application{consume(s, "lost"), consume(s, "lost", kgo.Rack("r3"))}
	reader := consume(s, "t")
	writer := producer(s)
	sent := writer.write(s, 1, 2*time.Second)
	inUse := dial(s, 3)
	inUse.fetch(s, "t", 0)
	withoutAcks := dial(s, 3)
	_, err := withoutAcks.Write(new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.ProduceRequest{Version: 9}, 0))
	s.Must(err)

	s.Brokers[0].Kill()
	s.Brokers[1].Kill()
	sent += writer.write(s, 1, 10*time.Second)
	for _, a := range stranded {
		if n := a.requests.Load() + a.dials.Load(); n > 150 {
			t.Errorf("a consumer without a leader made %d requests and connections in 12 s", n)
		}
	}

	sent += producer(s).write(s, 1, time.Second)
	late := consume(s, "t")
	s.Poll("the records", func() bool { return reader.received.Load() == sent && late.received.Load() == sent })

	if got := inUse.fetch(s, "lost", 0); got.HighWatermark != 10 || len(got.RecordBatches) == 0 {
		t.Errorf("the replica without a leader returns %+v", got)
	}
	s.Poll("the topic's writable partition", func() bool { return leaders(inUse.must(s, metadata(8)), "t") == "[3 -1]" })
	withoutAcks.must(s, metadata(12, "lost"))
	checkOperator(s)
}

func checkOperator(s *site.Site) {
	if r := s.Try("cluster health"); r.Status == 0 || !strings.Contains(r.Stdout, "lost") {
		s.T.Errorf("health does not name the topic: %+v", r)
	}
	s.Expect(0, "lost", "topic list")

	b := s.Brokers[2]
	s.Responds(b.HTTP(), "/topics", http.StatusOK, "lost")
	s.Responds(registryOf(b), "/subjects/known/versions/latest", http.StatusOK, "string")
}

func TestPartitionsContinueWithoutControllers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		controllers, brokers := cluster.NewSeparate(t, 3, 3, cluster.Options{ReadyWithin: site.Patience})
		cluster.StartAll(t, slices.Concat(controllers, brokers))
		s := site.Of(t, brokers...)
		s.Sluice("topic create t -p 3 -r 3")
		s.Sluice("cluster wait --healthy")
		conn := dial(s, 3)

		for _, c := range controllers {
			c.Kill()
		}
		conn.checkStays(s, 3*time.Second)
		brokers[0].Kill()
		conn.checkStays(s, 3*time.Second)

		reader := consume(s, "t")
		sent := producer(s).write(s, 3, time.Second)
		s.Poll("the records", func() bool { return reader.received.Load() == sent })
	})
}
