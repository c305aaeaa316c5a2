package share

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/transport"
)

const (
	lettersPerRound = 2000
	maxCallLetters  = transport.MaxCall - 2<<10
	letterRetryMs   = 500
	letterWarningMs = 60_000
	enableKey       = "errors.deadletterqueue.group.enable"
)

// errCreatingTopic means that the round continues when the controller responds.
var errCreatingTopic = errors.New("the dead-letter topic is being created")

// deadLetters tracks the dead letters of a partition. One batch is in flight at a time.
type deadLetters struct {
	busy              bool
	held              bool  // see partition.hold
	kept              bool  // see keepsFailed
	retryAt, warnAt   int64 // monotonic
	written, uncopied int64
	rounds            int64
	failure           letterFailure
	parkedUnder       copyTerms
}

// copyTerms is everything that decides whether a record can be copied. Parked records wait for a change.
type copyTerms struct {
	topic        string
	copies, keep bool
	maxBytes     int
	logStart     kafkaproto.Offset
}

func (p *partition) copyTerms(image *meta.Image) copyTerms {
	settings := &image.GroupSettings(p.key.Group, p.s.o.Config.Layers()).Share
	terms := copyTerms{
		topic: settings.DeadLetterTopic, copies: settings.DeadLetterCopy, keep: p.s.keepsUncopied(p.key), logStart: p.log.LogStart(),
	}
	if t := image.Topic(terms.topic); t != nil {
		terms.maxBytes = t.Settings(p.s.o.Config).MaxMessageBytes
	}
	if p.s.o.Peers != nil && image.FeatureLevel() < feature.Level6 { // no state.AppendPart
		terms.maxBytes = min(terms.maxBytes, maxCallLetters)
	}
	return terms
}

// problem explains why records are parked.
func (t copyTerms) problem(parked int) string {
	return fmt.Sprintf("%d record(s) cannot be copied, because they are undecodable or exceed %d bytes; raise max.message.bytes of "+
		"topic %q (above 1 MiB a cluster needs feature level 6), or disable copies", parked, t.maxBytes, t.topic)
}

// advanceLetters returns the monotonic time at which it must run again.
func (p *partition) advanceLetters(now coord.Now) int64 {
	if p.window.Stats().Parked > 0 && p.copyTerms(p.s.o.Image()) != p.letters.parkedUnder {
		p.window.Unpark()
	}
	w := p.window.Stats()
	switch {
	case p.letters.busy || w.Dead == w.Parked || p.onStandby() || p.keepsAllDead():
		return window.Never
	case p.letters.held:
		return now.Steady + letterRetryMs
	case now.Steady < p.letters.retryAt:
		return p.letters.retryAt
	}
	p.letters.busy = true
	n := min(w.Dead-w.Parked, lettersPerRound)
	// A slow checkpoint lingers, because a worker's next acknowledgement would otherwise wait for it and then for its own.
	p.whenDurable(p.writes.slow, func(err error) {
		p.whileOpen(func() { p.startRound(n, err) })
	})
	return window.Never
}

// startRound sends letters, unless err reports a failed checkpoint.
func (p *partition) startRound(n int, err error) {
	if err == nil {
		err = p.sendLetters(n)
	}
	if err != nil && !errors.Is(err, errCreatingTopic) {
		p.endRound(source.Letters{}, err)
	}
}

// sendLetters writes letters for at most n records. Unless it fails, it ends the round later.
func (p *partition) sendLetters(n int) error {
	if p.letters.held {
		p.endRound(source.Letters{}, nil)
		return nil
	}
	image := p.s.o.Image() // The settings and their author must come from the same image.
	settings := &image.GroupSettings(p.key.Group, p.s.o.Config.Layers()).Share
	if keepsFailed(image.TopicByID(p.key.ID.Topic), p.key.Group, settings) {
		n = min(n, p.window.PreferDeadBelow(p.log.LogStart()))
	}
	if n == 0 || settings.DeadLetterTopic == "" {
		p.endRound(source.Letters{Covered: n}, nil)
		return nil
	}
	if err := p.checkAuthor(image); err != nil {
		return err
	}
	topic, err := p.letterTopic(settings.DeadLetterTopic)
	if err != nil {
		return unfitTopicError{err}
	}
	terms := p.copyTerms(image)
	letters, err := p.reader.Letters(p.window.Dead(n), source.Envelope{
		Group: p.key.Group, Topic: p.topic, TopicID: p.key.ID.Topic, Copy: terms.copies, Keep: terms.keep, Timestamp: p.s.now().Wall,
		MaxBytes: terms.maxBytes, BatchBytes: min(terms.maxBytes, maxCallLetters),
	})
	if pending := segment.AsPending(err); pending != nil {
		p.afterLoad(pending, func() { p.letters.busy = false })
		return nil
	}
	if errors.Is(err, source.ErrNoMemory) && p.afterMemory(func() { p.startRound(n, nil) }) {
		letters.Release()
		return nil
	}
	end := func(err error) {
		if err == nil && letters.Withheld {
			if p.letters.parkedUnder != terms {
				p.window.Unpark()
			}
			p.letters.parkedUnder = terms
		}
		p.endRound(letters, err)
	}
	if err != nil || letters.Batch == nil {
		letters.Release()
		end(err)
		return nil
	}
	p.letters.rounds++
	to := kafkaproto.PartitionID{Topic: topic.ID, Partition: p.key.ID.Partition % int32(len(topic.Partitions))}
	id := transferID{state.Key{Group: p.key.Group, ID: to}, p.writes.stateEpoch, p.letters.rounds}
	p.s.sendBatch(id, letters.Batch, 0, func(err error) {
		letters.Release()
		p.whileOpen(func() { end(err) })
	})
	return nil
}

func (p *partition) endRound(letters source.Letters, err error) {
	l, now := &p.letters, p.s.now().Steady
	warn := func(message string, args ...any) {
		if now >= l.warnAt {
			l.warnAt = now + letterWarningMs
			p.warn(message, args...)
		}
	}
	l.failure.record(err, now)
	if l.busy = false; err != nil {
		l.retryAt = now + letterRetryMs
		warn("failed to write dead letters; their records stay unarchived until a retry succeeds", "error", err)
		return
	}
	if p.window.Archive(letters.Covered); letters.Withheld {
		p.window.Park()
		warn("failed to write dead letters", "error", l.parkedUnder.problem(p.window.Stats().Parked))
	}
	if letters.Batch != nil {
		l.written += int64(letters.Batch.Count())
	}
	if l.uncopied += int64(letters.Uncopied); letters.Uncopied > 0 {
		warn("wrote dead letters without a copy of their records, which are deleted, too large or undecodable", "count", letters.Uncopied)
	}
}

func (p *partition) letterTopic(name string) (*meta.Topic, error) {
	broker := &p.s.o.Config.Broker().Share
	switch t := p.s.o.Image().Topic(name); {
	case !strings.HasPrefix(name, broker.DeadLetterPrefix):
		return nil, fmt.Errorf("topic %q does not start with errors.deadletterqueue.topic.name.prefix (%q)", name, broker.DeadLetterPrefix)
	case t == nil && broker.DeadLetterAutoCreate:
		p.s.tasks.Go(func() { p.createLetterTopic(name) })
		return nil, errCreatingTopic
	case t == nil:
		return nil, fmt.Errorf("topic %q does not exist; create it with %s=true", name, enableKey)
	case t.Internal || t.IsView():
		return nil, fmt.Errorf("topic %q is internal or a view", name)
	case !t.Settings(p.s.o.Config).DeadLetters:
		return nil, fmt.Errorf("topic %q needs %s=true", name, enableKey)
	case t.Settings(p.s.o.Config).StrictOrder:
		return nil, fmt.Errorf("topic %q has order.strict=true, but dead letters are not idempotent", name)
	default:
		return t, nil
	}
}

// createLetterTopic lifts the built-in retention, because a dead letter can be the only copy of its record.
// A retention that the operator has set for the brokers applies, as to any other topic.
func (p *partition) createLetterTopic(name string) {
	topic := meta.NewTopic{Name: name, Partitions: -1, Replication: -1, Config: []meta.ConfigValue{{Name: enableKey, Value: new("true")}}}
	if age := p.s.o.Config.Layers().DescribeTopicKeys(nil, []string{"retention.ms"})[0]; age.Source == config.SourceDefault {
		topic.Config = append(topic.Config, meta.ConfigValue{Name: age.Name, Value: new("-1")})
	}

	// Without its dead-letter topic a queue stops. The field needs the feature level that limits have.
	create := meta.CreateTopics{Topics: []meta.NewTopic{topic}, IgnoreLimits: p.s.o.Image().Limits().Len() > 0}
	p.s.o.Submit(create, func(result meta.Result, err error) {
		switch created, ok := result.(meta.CreateTopicsResult); {
		case !ok || err != nil:
		case created.Topics[0].Err == nil && p.s.o.OnLetterTopic != nil:
			p.s.o.OnLetterTopic(name)
		case p.s.o.Image().Topic(name) == nil:
			err = created.Topics[0].Err
		}
		p.s.tasks.Go(func() { p.whileOpen(func() { p.endRound(source.Letters{}, err) }) })
	})
}

// appendLetters appends a batch on the leader of a dead-letter partition, and calls done once it is committed.
func (s *Service) appendLetters(id kafkaproto.PartitionID, letters batch.Batch, done func(error)) {
	topic, log, err := s.ledLog(id)
	if err != nil {
		done(err)
		return
	}
	settings := topic.Settings(s.o.Config)
	check := batch.Check{
		Partition: log.TP(), Compacted: settings.Compact, NowMs: s.now().Wall, BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64,
		Compression: batch.CompressionPolicy{Producer: true}, TrustCompressed: true,
	}
	if settings.TimestampType == config.LogAppendTime {
		check.TimestampType = batch.LogAppendTime
	}
	admitted, _, err := batch.Admit(letters.Clone(), check) // the append changes the batch, which may be sent again
	if err != nil {
		done(err)
		return
	}
	if s.o.Image().FeatureLevel() >= feature.Level6 {
		admitted.Batch.MarkFromBroker()
	}
	s.appendInTurn(log, admitted.Batch, check.NowMs, done)
}

const (
	// letterPatience is the longest wait of dead letters for admission. It is far below the sender's timeout.
	letterPatience = time.Second
	// maxWaitingLetters is the largest batch that waits, because the memory budget does not cover it meanwhile.
	maxWaitingLetters = 2 << 20
)

// appendInTurn appends dead letters once the disk and the followers have room. They share one user's part with the mirrors.
func (s *Service) appendInTurn(log *engine.Partition, letters batch.Batch, nowMs int64, done func(error)) {
	request := engine.TurnRequest{Writer: new(engine.Writer), Patience: letterPatience}
	request.Weight = s.o.Engine.Weigh(request.Writer, len(letters), nowMs)
	if len(letters) > maxWaitingLetters {
		request.Patience = 0
	}

	turn := s.o.Engine.TakeTurn(log, request)
	write := func() {
		appended, err := log.Append(letters, engine.AppendOptions{
			NowMs: nowMs, All: true, Synced: true, Producer: producer.CheckOptions{Origin: producer.Coordinator},
		})
		turn.End(appended.End)
		if err != nil {
			done(err)
			return
		}
		log.WhenAppended(appended, done)
	}

	if turn.Waits() {
		turn.WhenBegun(func() { s.tasks.Go(write) })
	} else {
		write()
	}
}
