package coordinator

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// incarnation is a pair that a producer has had.
type incarnation struct {
	coord.Producer
	instance int
	version  int16
}

// succession is a transactional id whose producer is replaced now and then, while requests with earlier pairs keep arriving.
type succession struct {
	*bench
	random  *rand.Rand
	owner   incarnation
	earlier []incarnation

	omitted    map[int]bool // the steps whose requests are not sent
	rejected   map[int]bool
	transcript []string
}

const successionID = "a"

func runSuccession(t *testing.T, seed uint64, omitted map[int]bool) *succession {
	s := &succession{bench: newBench(t), random: rand.New(rand.NewPCG(seed, 0)), omitted: omitted, rejected: map[int]bool{}}
	s.replace()
	if seed%4 == 0 { // The epochs run out soon.
		n := *s.m.find(successionID).state
		n.producer.Epoch = lastWriterEpoch - 3
		s.m.store(s.m.find(successionID), &n)
		s.m.settle(s.m.find(successionID))
		s.owner.Producer = n.producer
	}

	for step := range 200 {
		if s.random.IntN(2) == 0 {
			s.delayed(step)
		} else {
			s.note(s.act())
		}
		s.note(fmt.Sprint(s.m.Deadline(), len(s.log), s.m.charges.Len(usage.TransactionalID)))
	}
	for _, r := range s.log {
		s.note(fmt.Sprintf("%x %v", r.Value, r.Headers))
	}
	return s
}

func (s *succession) note(v any) { s.transcript = append(s.transcript, fmt.Sprintf("%+v", v)) }

func (s *succession) moveTo(next incarnation) {
	if s.owner.version > 0 && next.Producer != s.owner.Producer {
		s.earlier = append(s.earlier, s.owner)
	}
	s.owner = next
}

// replace starts a new instance, which takes an open transaction over or waits for its abort.
func (s *succession) replace() any {
	keep, version := s.random.IntN(4) == 0, int16(1+s.random.IntN(2))
	out := s.init(successionID, none, keep)
	for tries := 0; isConcurrent(out.err) && tries < 2; tries++ {
		s.mark()
		out = s.init(successionID, none, keep)
	}

	if out.err == nil {
		s.moveTo(incarnation{Producer: out.producer, instance: s.owner.instance + 1, version: version})
	}
	return out
}

// act sends a request of the owner, or lets markers or time pass.
func (s *succession) act() any {
	next := s.owner
	switch n := s.random.IntN(20); {
	case n < 5:
		return s.add(successionID, s.owner.Producer, s.owner.version, s.random.Int32N(3))
	case n < 9:
		out := s.end(successionID, s.owner.Producer, n < 8, s.owner.version)
		if next.Producer = out.producer; out.err == nil {
			s.moveTo(next)
		}
		return out
	case n < 10:
		out := s.init(successionID, s.owner.Producer, false)
		if next.Producer = out.producer; out.err == nil {
			s.moveTo(next)
		}
		return out
	case n < 11:
		return s.do(&prepareInput{id: successionID, producer: s.owner.Producer})
	case n < 14:
		return s.replace()
	case n < 18:
		s.mark()
	default:
		s.pass(s.random.Int64N(700))
	}
	return s.status(successionID)
}

// delayed sends a request with an earlier pair.
func (s *succession) delayed(step int) {
	if len(s.earlier) == 0 {
		return
	}
	from := s.earlier[len(s.earlier)-1-s.random.IntN(min(3, len(s.earlier)))]
	kind := s.random.IntN(7)
	if s.omitted[step] {
		return
	}

	t := s.m.find(successionID)
	wroteKept := t.status == Ongoing && t.producer == from.Producer
	keptEpoch := t.version < 2
	var err *kerr.Error
	switch kind {
	case 0:
		err = s.add(successionID, from.Producer, from.version, 7)
	case 1:
		err = s.do(&verifyInput{id: successionID, producer: from.Producer, partitions: []kafkaproto.TopicPartition{{Topic: "t"}}}).(verifyOutput).rejection()
	case 2, 3:
		err = s.end(successionID, from.Producer, kind == 2, from.version).err
	case 4:
		err = s.do(&prepareInput{id: successionID, producer: from.Producer}).(*kerr.Error)
	default:
		in := &initInput{id: successionID, timeout: 5, expected: from.Producer, keep: kind == 6, fresh: 999, user: limitedUser("other")}
		err = s.do(in).(initOutput).err
	}

	// The writer of a transaction that was taken over cannot be told from a recovery that repeats its request.
	mayRepeat := kind == 6 && wroteKept
	// As in Kafka, a version 2 end with the epoch before that of a version 1 end is taken for its retry.
	takenForRetry := (kind == 2 || kind == 3) && from.version == 2 && keptEpoch
	if err == nil && from.instance != s.owner.instance && !mayRepeat && !takenForRetry {
		s.t.Fatalf("step %d: request %d of the replaced %+v was accepted; the owner is %+v", step, kind, from, s.owner)
	}
	if s.rejected[step] = err != nil && !mayRepeat; !s.rejected[step] {
		s.note(err)
	}
}

// TestStaleRequestsChangeNothing checks T11: a run gives the same transcript without the requests that it has rejected.
func TestStaleRequestsChangeNothing(t *testing.T) {
	for seed := range tier.Of(t, 300, 1).Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			disturbed := runSuccession(t, seed, nil)
			quiet := runSuccession(t, seed, disturbed.rejected)
			for i, got := range disturbed.transcript {
				if got != quiet.transcript[i] {
					t.Fatalf("line %d is %s; without stale requests %s", i, got, quiet.transcript[i])
				}
			}
		})
	}
}
