package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produce -J sends its input in rounds, and begins a round only after all of the previous one is stored. A round has at
// most one batch for each partition. So after a failure each partition holds a prefix of its lines, and the missing
// lines make a short list for --lines.
const (
	maxRoundRecords = 8192
	// maxRoundRuns bounds the changes of partition in a round, and thereby that list.
	maxRoundRuns = 256
	// maxLoneBytes is the default limit for a record in a round of its own. The topic's limit is usually lower.
	maxLoneBytes = 64 << 20

	// Upper bounds of what the protocol adds.
	batchOverhead, recordOverhead, headerOverhead = 128, 32, 10
)

// checkJSON rejects the flags that contradict -J, and those that need it.
func (o *produceFlags) checkJSON(given func(flag string) bool) error {
	if !o.jsonLines {
		if given("lines") {
			return usagef("--lines requires -J")
		}
		return nil
	}

	for _, flag := range []string{"format", "key-delimiter", "delimiter", "key", "tombstone", "normalize"} {
		if given(flag) {
			return usagef("-J cannot be combined with --%s", flag)
		}
	}
	if o.acks == "0" || o.acks == "1" {
		return usagef("-J requires --acks all, so that no record is lost or repeated")
	}
	return nil
}

func (e *env) produceJSON(o *produceFlags, args []string) (err error) {
	in := &jsonInput{e: e, o: o, targets: make(map[string]*jsonTarget), asked: make(map[string]bool)}
	if in.lines, err = parseLines(o.lines); err != nil {
		return err
	}
	if in.headers, err = o.headerList(); err != nil {
		return err
	}
	opts, err := o.options(e, "")
	if err != nil {
		return err
	}

	if o.encode.wanted() {
		if in.registry, err = e.openRegistry(registryFlags{url: o.encode.registry, ca: e.login.ca, loginVar: registryUserInfoVar}); err != nil {
			return err
		}
		defer in.registry.Close()
	}

	s := &roundSender{e: e, form: o.form, unbatched: newUnbatched(), stored: make(map[string]int64)}
	opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(2*maxRoundRecords),
		kgo.WithHooks(s.unbatched))
	if !o.maxBytesSet {
		opts = append(opts, kgo.ProducerBatchMaxBytes(maxLoneBytes))
	}

	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	if s.c, err = e.connect(ctx, opts...); err != nil {
		return err
	}
	defer s.c.Close()
	s.c.leaveDroppedBrokers()

	in.c = s.c
	if len(args) == 1 {
		in.topic = args[0]
		if _, err := in.target(in.topic); err != nil {
			return err
		}
	}
	if err := in.check(); err != nil {
		return errors.Join(err, errNothingStored)
	}
	return s.run(in)
}

var errNothingStored = errors.New("no record was stored")

// run sends the input until it ends, a line fails, or the user interrupts.
func (s *roundSender) run(in *jsonInput) error {
	s.progress = &progress{}
	if isTerminal(s.e.stdin) {
		s.e.say("reading records from the terminal; press Ctrl-D to finish")
	} else {
		s.progress = s.e.startProgress("producing", "record", s.form == formLines)
	}

	ctx, cancel := context.WithCancel(s.e.ctx)
	defer cancel()
	rounds := roundReader{input: readAhead(ctx, in.reader()), linger: in.o.linger, maxBytes: int(in.o.maxBytes)}

	var round []*delivery
	var reached int64 // the last line of the last round
	var err, inputErr error
	for err == nil && inputErr == nil {
		round, inputErr = rounds.next(ctx)
		if len(round) > 0 {
			reached = round[len(round)-1].line
			err = errors.Join(s.send(round), s.account(round))
		}
	}
	s.progress.stop()

	if err == nil && !errors.Is(inputErr, io.EOF) {
		err = inputErr
	}
	if err = errors.Join(err, s.summarize()); err == nil {
		return nil
	}

	advice := s.advice(round, reached, in.lines)
	if s.e.ctx.Err() != nil { // An interrupted command prints no error.
		s.e.warn("interrupted; %s", advice)
		return s.e.ctx.Err()
	}
	return errors.Join(err, advice)
}

// advice says how to send what is missing after the last round.
func (s *roundSender) advice(round []*delivery, reached int64, selected lineSet) error {
	var missing, uncertain lineSet
	for _, d := range round {
		if d.outcome != recordStored {
			missing = missing.with(lineRange{d.line, d.line})
		}
		if d.outcome == recordUncertain {
			uncertain = uncertain.with(lineRange{d.line, d.line})
		}
	}
	missing = missing.withRest(selected, reached)

	const again = "to send the rest, repeat the command on the same input with --lines"
	stored := s.progress.done.Load()
	switch {
	case len(uncertain) > 0:
		return fmt.Errorf("stored %s; lines %s were not acknowledged, but may be stored, so check the ends of their partitions; %s %s",
			count(stored, "record"), uncertain, again, missing)
	case stored == 0:
		return errNothingStored
	case len(missing) == 0:
		return errors.New("all records were stored")
	}
	return fmt.Errorf("stored %s; %s %s", count(stored, "record"), again, missing)
}

// roundReader divides the input into rounds.
type roundReader struct {
	input    readQueue
	linger   time.Duration
	maxBytes int
	// carried is the first record of the next round, if it did not fit into the last one.
	carried []*delivery
}

// next can return a round together with the error that follows it.
func (r *roundReader) next(ctx context.Context) (round []*delivery, err error) {
	round = r.carried
	r.carried = nil
	size, runs := batchOverhead, 0
	if len(round) > 0 {
		size += sizeBound(round[0].record)
	}

	var lingered <-chan time.Time
	for len(round) < maxRoundRecords {
		if lingered == nil && len(round) > 0 {
			lingered = time.After(r.linger)
		}

		read, ok := r.receive(ctx, lingered)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !ok || read.err != nil:
			return round, read.err
		}

		d := &delivery{lineRecord: read.lineRecord}
		size += sizeBound(d.record)
		if len(round) > 0 && !d.continues(round[len(round)-1]) {
			runs++
		}
		if len(round) > 0 && (size > r.maxBytes || runs == maxRoundRuns) {
			r.carried = []*delivery{d}
			break
		}
		round = append(round, d)
	}
	return round, nil
}

// receive prefers a record that has been read to the end of the linger time.
func (r *roundReader) receive(ctx context.Context, lingered <-chan time.Time) (read lineRead, ok bool) {
	if len(r.input.reads) > 0 {
		return r.input.taken(<-r.input.reads), true
	}

	select {
	case read = <-r.input.reads:
		return r.input.taken(read), true
	case <-lingered:
	case <-ctx.Done():
	}
	return read, false
}

func sizeBound(r *kgo.Record) int {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}
