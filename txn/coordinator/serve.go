package coordinator

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

// None is the pair of who has none.
var None = none

// fault makes an error of a code that may be none: a nil *kerr.Error in an error is not nil.
func fault(err *kerr.Error) error {
	if err == nil {
		return nil
	}
	return err
}

// Patience is how long a request without a timeout waits for the markers of a transaction, before it gets
// CONCURRENT_TRANSACTIONS. Markers take two round trips, and a failover if their leader has just died. The wait and the
// commit after it stay below the 10 s for which the least patient client, franz-go, waits for a response.
const Patience = 3 * time.Second

// ask submits an input for a transactional id that has to be there already.
func (s *Service) ask(id string, in input, done func(any, error)) {
	n := s.o.Partitions()
	if n == 0 { // there are no transactions at all
		done(nil, kerr.InvalidProducerIDMapping)
		return
	}
	s.rt.Submit(coord.PartitionOf(id, n), in, done)
}

// InitRequest is an InitProducerId with a transactional id.
type InitRequest struct {
	ID        string
	TimeoutMs int32 // NoTimeout: two phases
	Expected  coord.Producer
	Keep      bool // of KIP-939: leave an open transaction to the asker
	// RecoverOnly rejects the request unless a transaction is waiting for its second phase.
	RecoverOnly bool
	User        *usage.User // who is charged for the id; nil for no limit
}

// NoTimeout is the timeout of a transaction that only its owner ends.
const NoTimeout = noTimeout

// Init gives a producer its pair, and with Keep that of the transaction it is to end. Errors carry the
// codes of row 17. It waits up to Patience for the end of the previous instance's transaction.
func (s *Service) Init(req InitRequest, reply func(producer, ongoing coord.Producer, err error)) {
	if len(req.ID) > MaxIDBytes {
		reply(none, none, kafkaproto.Faultf(kerr.InvalidRequest, "the transactional id has %d bytes, the limit is %d", len(req.ID), MaxIDBytes))
		return
	}
	s.home.At(req.ID, func(partition int32, err error) {
		if err != nil {
			reply(none, none, err)
			return
		}
		in := &initInput{id: req.ID, timeout: req.TimeoutMs, expected: req.Expected, keep: req.Keep,
			recoverOnly: req.RecoverOnly, fresh: kafkaproto.NoProducerID, user: req.User, patience: Patience.Milliseconds()}
		var ask func()
		ask = func() {
			s.rt.Submit(partition, in, func(out any, err error) {
				o, _ := out.(initOutput)
				switch {
				case err != nil:
					reply(none, none, err)
				case o.needID:
					s.draw(func(id kafkaproto.ProducerID) { in.fresh = id; ask() }, func(err error) { reply(none, none, err) })
				default:
					reply(o.producer, o.ongoing, fault(o.err))
				}
			})
		}
		ask()
	})
}

// draw gets a fresh producer id for a request that is to be repeated with it.
func (s *Service) draw(then func(kafkaproto.ProducerID), failed func(error)) {
	s.o.DrawID(func(id kafkaproto.ProducerID, err error) {
		if err != nil {
			s.log.Error("failed to allocate a producer id; the client will retry", "error", err)
			failed(kerr.CoordinatorLoadInProgress) // retried by every client
			return
		}
		then(id)
	})
}

// Add adds partitions to a producer's transaction, and replies when that is durable (T4). version is the client's
// transaction.version. It waits up to patience for the markers of the previous transaction before it returns
// CONCURRENT_TRANSACTIONS.
func (s *Service) Add(
	patience time.Duration, id string, p coord.Producer, partitions []kafkaproto.TopicPartition, version int16, reply func(error),
) {
	s.ask(id, &addInput{id, p, partitions, version, patience.Milliseconds()}, func(out any, err error) {
		if err == nil {
			err = fault(out.(*kerr.Error))
		}
		reply(err)
	})
}

// Verify tells which partitions are part of a producer's open transaction.
func (s *Service) Verify(id string, p coord.Producer, partitions []kafkaproto.TopicPartition, reply func(in []bool, err error)) {
	s.ask(id, &verifyInput{id, p, partitions}, func(out any, err error) {
		o, _ := out.(verifyOutput)
		if err == nil {
			err = fault(o.err)
		}
		reply(o.in, err)
	})
}

// End ends a producer's transaction and gives the pair to go on with. The answer comes when the decision
// is durable; markers follow. It waits up to Patience for the markers of an earlier decision.
func (s *Service) End(id string, p coord.Producer, commit bool, version int16, reply func(coord.Producer, error)) {
	s.end(&endInput{id: id, producer: p, commit: commit, version: version}, reply)
}

// Complete is the second phase of two: it ends the transaction that was written with a pair, whoever owns it
// now. Repeated it gives the same answer, and INVALID_TXN_STATE to who wants the opposite, for as long as the
// outcome is remembered. It commits only a transaction that waits for its second phase, whatever Config.TwoPhase is.
func (s *Service) Complete(id string, token coord.Producer, commit bool, reply func(error)) {
	s.end(&endInput{id: id, producer: token, commit: commit, version: 2, byToken: true},
		func(_ coord.Producer, err error) { reply(err) })
}

func (s *Service) end(in *endInput, reply func(coord.Producer, error)) {
	in.fresh = kafkaproto.NoProducerID
	in.patience = Patience.Milliseconds()
	var ask func()
	ask = func() {
		s.ask(in.id, in, func(out any, err error) {
			o, _ := out.(endOutput)
			switch {
			case err != nil:
				reply(none, err)
			case o.unprepared:
				reply(none, kafkaproto.Faultf(o.err, "the transaction of %q is not prepared; only its producer can commit it", in.id))
			case o.needID:
				s.draw(func(id kafkaproto.ProducerID) { in.fresh = id; ask() }, func(err error) { reply(none, err) })
			default:
				reply(o.producer, fault(o.err))
			}
		})
	}
	ask()
}

// Prepare is the first phase of two: the transaction waits for End or Complete from now on (T5).
func (s *Service) Prepare(id string, p coord.Producer, reply func(error)) {
	if !s.o.Config.TwoPhase {
		s.Describe(id, func(d *Description, err error) {
			// A retry of a prepare that succeeded before the setting was turned off succeeds again.
			if !kerr.IsRetriable(err) && (err != nil || d.PreparedMs == 0 || d.Owner != p) {
				err = kafkaproto.Faultf(kerr.TransactionalIDAuthorizationFailed,
					"two-phase commit is off; set transaction.two.phase.commit.enable=true")
			}
			reply(err)
		})
		return
	}
	s.ask(id, &prepareInput{id, p}, func(out any, err error) {
		if err == nil {
			err = fault(out.(*kerr.Error))
		}
		reply(err)
	})
}

// Describe gives one transactional id; TRANSACTIONAL_ID_NOT_FOUND when it is not known.
func (s *Service) Describe(id string, reply func(*Description, error)) {
	if s.o.Partitions() == 0 {
		reply(nil, kerr.TransactionalIDNotFound)
		return
	}
	s.ask(id, &describeInput{id}, func(out any, err error) {
		d, _ := out.(*Description)
		if err == nil && d == nil {
			err = kerr.TransactionalIDNotFound
		}
		reply(d, err)
	})
}

// List gives the transactional ids of the shards that this broker looks after, those that match. The error is
// COORDINATOR_LOAD_IN_PROGRESS while some are being loaded.
func (s *Service) List(match func(*Description) bool, reply func([]Description, error)) {
	s.list(&listInput{match: match}, func(all []Description, _ coverage.Shards, err error) { reply(all, err) })
}

// ListConfirmed is List, and also returns the shards that it has listed. It fails with NOT_COORDINATOR unless a majority
// confirms each leadership, because a deposed coordinator lacks the newest transactions.
func (s *Service) ListConfirmed(match func(*Description) bool, reply func([]Description, coverage.Shards, error)) {
	s.list(&listInput{match: match, confirmed: true}, reply)
}

func (s *Service) list(in *listInput, reply func([]Description, coverage.Shards, error)) {
	covered := coverage.Shards{Total: s.o.Partitions()}
	shards := s.listedShards()
	if len(shards) == 0 {
		reply(nil, covered, nil)
		return
	}
	var mu sync.Mutex
	var all []Description
	var failed error
	left := len(shards)
	for _, p := range shards {
		s.rt.Submit(p, in, func(out any, err error) {
			mu.Lock()
			left--
			last := left == 0
			if err != nil {
				failed = err
			} else {
				all = append(all, out.([]Description)...)
				covered.Listed = append(covered.Listed, p)
			}
			mu.Unlock()
			if last {
				reply(all, covered, failed)
			}
		})
	}
}

// listedShards includes the shards whose new leader is not ready yet. Other brokers and clients already turn to that
// leader, and would take a missing transaction as ended.
func (s *Service) listedShards() []int32 {
	s.mu.Lock()
	shards := slices.Collect(maps.Keys(s.mu.led))
	s.mu.Unlock()

	if s.o.Leading != nil {
		for p := range s.o.Partitions() {
			if s.o.Leading(p) {
				shards = append(shards, p)
			}
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

// Prepared sums up the prepared transactions of the shards that are loaded here. What it shows may not be
// committed yet, so that a stalled log does not stall the metrics.
func (s *Service) Prepared(done func(Prepared)) {
	shards := s.rt.Shards()
	if len(shards) == 0 {
		done(Prepared{})
		return
	}
	var mu sync.Mutex
	var sum Prepared
	left := len(shards)
	for _, p := range shards {
		var one Prepared
		s.rt.Inspect(p, func(m coord.Machine[input, any]) { one = m.(*Machine).waiting() }, func(bool) {
			mu.Lock()
			sum.add(one)
			left--
			last := left == 0
			mu.Unlock()
			if last {
				done(sum)
			}
		})
	}
}
