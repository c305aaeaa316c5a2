package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/partitioning"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// produceFlags are the flags of produce.
type produceFlags struct {
	form, format     string
	keyDelim, delim  string
	key              string
	keySet, delimSet bool
	headers          []string
	tombstone        bool
	normalize        bool
	codec, acks      string
	partition        int32
	linger           time.Duration
	maxBytes         int32
	encode           encodeFlags
	partitionerName  string
	partitioner      partitioning.Partitioner

	// These are for -J.
	jsonLines                 bool
	lines                     string
	partitionSet, maxBytesSet bool
}

func (e *env) produceCommand() *cobra.Command {
	var o produceFlags
	cmd := &cobra.Command{
		Use:   "produce [TOPIC]",
		Short: "Produce records from standard input, one per line",
		Long: `Each line is a record value. -K splits it into key and value, and -f parses a custom format:
%t topic  %k key  %v or %s value  %p partition  %d or %T timestamp in ms  %H{2}%h{%k=%v,} two headers
%K %V lengths  %k{hex} %v{base64} %v{json} encodings
A missing topic is created if auto.create.topics.enable is true on the broker.

-J reads what "sluice consume -J --raw" writes, and keeps each record's partition, key, headers, time and nulls.
TOPIC replaces the topic of the lines, and must exist. After a failure, the command prints the --lines that continue it.`,
		Example: `  echo hello | sluice produce orders
  printf 'u1:{"total":10}\nu2:{"total":7}\n' | sluice produce orders -K:
  printf 'u1\t10\n' | sluice produce orders -f '%k\t%v\n' -H source=shell -z zstd
  echo 'u1:' | sluice produce orders -K: -Z         # a tombstone
  sluice produce orders --value-schema latest < orders.jsonl
  sluice produce orders -o jsonl < lines            # print each record's partition and offset
  sluice consume orders -e -J --raw | sluice produce copy -J`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.keySet = cmd.Flags().Changed("key")
			o.delimSet = cmd.Flags().Changed("delimiter")
			o.partitionSet = cmd.Flags().Changed("partition")
			o.maxBytesSet = cmd.Flags().Changed("max-message-bytes")
			if err := cmp.Or(o.encode.check(cmd.Flags().Changed), o.checkJSON(cmd.Flags().Changed)); err != nil {
				return err
			}
			if err := o.choosePartitioner(cmd.Flags().Changed("partitioner")); err != nil {
				return err
			}
			if o.jsonLines {
				return e.produceJSON(&o, args)
			}
			return e.produce(o, args)
		},
	}
	outputFlag(cmd, &o.form, "")
	o.encode.register(cmd)
	f := cmd.Flags()
	f.StringVarP(&o.format, "format", "f", "", "input format string, such as '%k:%v\\n'")
	f.BoolVarP(&o.jsonLines, "json-lines", "J", false, "read whole records, as sluice consume -J --raw writes them")
	f.StringVar(&o.lines, "lines", "1-", "with -J: send only these `lines` of the input, such as 3,7-9,12-")
	f.StringVarP(&o.keyDelim, "key-delimiter", "K", "", "delimiter between key and value")
	f.StringVarP(&o.delim, "delimiter", "D", `\n`, "delimiter between records")
	f.StringVarP(&o.key, "key", "k", "", "key for every record")
	f.StringArrayVarP(&o.headers, "header", "H", nil, "header for every record, as key=value; may be repeated")
	f.BoolVarP(&o.tombstone, "tombstone", "Z", false, "send an empty value as null")
	f.BoolVar(&o.normalize, "normalize", false, "decode UTF-16, convert CRLF and CR, and drop a BOM and blank lines")
	f.StringVarP(&o.codec, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	f.StringVar(&o.acks, "acks", "all", "required acknowledgements: all (or -1), 1 or 0")
	f.Int32VarP(&o.partition, "partition", "p", -1, "partition for every record (default: chosen by key)")
	f.StringVar(&o.partitionerName, "partitioner", "java", "place keys like java, librdkafka or sarama; with -J it implies -p -1")
	f.DurationVar(&o.linger, "linger", 5*time.Millisecond, "time to wait for more records before sending a batch")
	f.Int32Var(&o.maxBytes, "max-message-bytes", 1000012, "maximum size of a record batch in bytes")
	acceptSize(f.Lookup("max-message-bytes"))
	_ = cmd.RegisterFlagCompletionFunc("compression", cobra.FixedCompletions(slices.Clone(codecNames),
		cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("partitioner", cobra.FixedCompletions(partitioning.Names(), cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

var codecNames = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// options turns flags into the client's.
func (o *produceFlags) options(e *env, topic string) ([]kgo.Opt, error) {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression(),
	}
	codec := slices.Index(codecNames, strings.ToLower(o.codec))
	if codec < 0 {
		return nil, usagef("invalid --compression %q: must be one of %s", o.codec, strings.Join(codecNames, ", "))
	}
	opts := []kgo.Opt{
		kgo.ProducerBatchCompression(codecs[codec]), kgo.ProducerLinger(o.linger),
		kgo.ProduceRequestTimeout(units.Duration(units.Millis32(e.timeout), time.Millisecond)), kgo.ProducerBatchMaxBytes(o.maxBytes),
		kgo.UnknownTopicRetries(3),
		kgo.AlwaysRetryEOF(), // A proxy closes new connections while its broker is down, and --timeout must cover that.
	}
	if !o.jsonLines {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	if layout := readLayout(o.format); strings.Contains(layout, "%d") {
		// The client counts a record's patience from its timestamp, which is the user's here.
		opts = append(opts, kgo.RecordRetries(20))
	} else {
		// An isolated broker can answer five Metadata requests in a row, so the timeout must hold more than that.
		refresh := min(max(e.timeout/10, time.Second), 5*time.Second)
		opts = append(opts, kgo.RecordDeliveryTimeout(e.timeout), kgo.MetadataMinAge(refresh))
	}
	switch o.acks {
	case "all", "-1":
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, usagef("invalid --acks %q: must be one of all, 1, 0", o.acks)
	}
	if topic != "" {
		opts = append(opts, kgo.DefaultProduceTopic(topic))
	}
	if o.partition < -1 {
		return nil, usagef("invalid --partition %d: must not be negative", o.partition)
	}
	if o.hasPartition() {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	} else if o.partitioner.Place != nil && o.partitioner.Name != "java" { // That is the client's default, which this equals for records without a key.
		opts = append(opts, kgo.RecordPartitioner(kgo.UniformBytesPartitioner(64<<10, true, true, o.partitioner.Place)))
	}
	return opts, nil
}

func (e *env) produce(o produceFlags, args []string) error {
	topic := ""
	if len(args) == 1 {
		topic = args[0]
	} else if !strings.Contains(o.format, "%t") {
		return usagef("specify a topic, or read it from the input with %%t in -f")
	}
	next, err := e.recordSource(&o)
	if err != nil {
		return err
	}
	opts, err := o.options(e, topic)
	if err != nil {
		return err
	}
	mapper, closeRegistry := e.keyMapper(topic)
	defer closeRegistry()
	if next = e.warnOfSpreadsheet(&o, next); o.encode.wanted() {
		registry, err := e.openRegistry(registryFlags{url: o.encode.registry, ca: e.login.ca, loginVar: registryUserInfoVar})
		if err != nil {
			return err
		}
		defer registry.Close()
		mapper.Registry = func() (*schemas.Registry, error) { return registry, nil }
		if next, err = o.encode.encoding(e, registry, topic, next); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	waiting := newUnbatched()
	c, err := e.connect(ctx, append(opts, kgo.WithHooks(waiting))...)
	if err != nil {
		return err
	}
	defer c.Close()
	if o.acks != "0" { // Without acknowledgements, a closed connection would lose records silently.
		c.leaveDroppedBrokers()
	}
	placement, err := o.partitioner.Open(c.service(), topic)
	if err != nil {
		return err
	}
	defer placement.Close()
	if isTerminal(e.stdin) {
		e.say("reading records from the terminal; press Ctrl-D to finish")
	}
	p := &producing{
		e: e, form: o.form, failed: make(chan struct{}), progress: &progress{}, unbatched: waiting, rejections: &c.dialer.rejections,
		unacked: newByteBudget(maxUnackedBytes),
	}
	if !isTerminal(e.stdin) {
		p.progress = e.startProgress("producing", "record", o.form == formLines)
	}
	deleted := e.newTombstones(c, mapper)
	next = e.warnOfPlacement(placement, topic, &o, deleted.collect(topic, next))
	next, awaitWarning := e.warnOfPlainBytes(topic, next)
	err = p.run(c, next)
	p.progress.stop()
	awaitWarning()
	if err = errors.Join(e.untaken(c, topic, o.partition, c.explain(p.finish(c))), err); err == nil {
		deleted.warn(e, c, topic, o.encode.key.Schema != "")
	}
	return err
}

// untaken looks for the reason when a topic's records were not acknowledged in time: the client asks again and again,
// and then tells of its patience alone.
func (e *env) untaken(c *client, topic string, partition int32, err error) error {
	if err == nil || codeOf(err) != exitUnreachable {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(e.ctx), roundtrip.Extend(e.ctx, lookBound))
	defer cancel()
	v, lost := viewCluster(ctx, c)
	if lost != nil || !v.Reachable() {
		return err // it says why none can be reached
	}
	if reason := v.Obstacle(topic, partition); reason != "" {
		return failf(exitUnreachable, "timed out waiting for acknowledgement: %s; see \"sluice cluster health\"", reason)
	}
	return err
}

// producing counts what the broker said of the records sent so far.
type producing struct {
	e         *env
	form      string
	failed    chan struct{} // closed at the first error
	progress  *progress
	unbatched *unbatched
	unacked   byteBudget

	rejections *records.Rejections

	mu struct {
		sync.Mutex
		err   error
		went  map[string]int64 // records by topic
		rows  []sentRow
		write error
	}
}

// sentRow is where a record went.
type sentRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Time      int64  `json:"timestamp_ms"`
}

// run reads and sends until the input ends, a record fails, or the user interrupts.
func (p *producing) run(c *client, next func() (*kgo.Record, error)) error {
	ctx, cancel := context.WithCancel(p.e.ctx)
	defer cancel()
	input := readAhead(ctx, func() (lineRecord, error) {
		r, err := next()
		return lineRecord{record: r}, err
	})

	sending := p.e.ctx
	if p.e.records.Parse != nil { // Ctrl-C is the usual end of Kafka's console producer, which then sends what it holds.
		sending = context.WithoutCancel(sending)
	}
	for {
		select {
		case got := <-input.reads:
			switch got = input.taken(got); {
			case errors.Is(got.err, io.EOF):
				return nil
			case got.err != nil:
				return failf(exitFailed, "read the input: %w", got.err)
			case !p.awaitSpace(got.record):
				return p.e.ctx.Err()
			}
			p.unbatched.count.Add(1)
			c.Produce(sending, got.record, p.acked)
		case <-p.failed:
			return nil
		case <-p.e.ctx.Done():
			return p.e.ctx.Err()
		}
	}
}

// awaitSpace reports whether the client's buffer has space for a record, and fails the record at the timeout. The client's
// own limit would block forever, because the client cannot fail a batch whose request has had no response.
func (p *producing) awaitSpace(r *kgo.Record) bool {
	if p.unacked.tryAcquire(r) {
		return true
	}

	ctx, cancel := context.WithTimeout(p.e.ctx, p.e.timeout)
	defer cancel()
	err := p.unacked.acquire(ctx, r)
	if err != nil && p.e.ctx.Err() == nil {
		p.settle(r, kgo.ErrRecordTimeout)
	}

	select {
	case <-p.failed: // The record would follow a gap.
		return false
	default:
		return err == nil
	}
}

// acked takes the broker's answer for one record.
func (p *producing) acked(r *kgo.Record, err error) {
	p.settle(r, err)
	p.unacked.release(r)
}

// settle counts a record as sent, or keeps the first error.
func (p *producing) settle(r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		if p.mu.err == nil {
			p.mu.err = rejectionError(r, err, p.rejections.Reason(r, err))
			close(p.failed)
		}
		return
	}
	p.progress.done.Add(1)
	if p.mu.went == nil {
		p.mu.went = make(map[string]int64)
	}
	p.mu.went[r.Topic]++
	if p.form == "" {
		return
	}
	p.mu.rows = append(p.mu.rows, sentRow{r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()})
	if p.form == formLines && p.mu.write == nil {
		p.mu.write = show(p.e, formLines, sentListing(), p.mu.rows)
		p.mu.rows = p.mu.rows[:0]
	}
}

// finish waits for the answers that are out and tells how it went.
func (p *producing) finish(c *client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.e.ctx), p.e.timeout)
	defer cancel()
	p.unbatched.wait(ctx, p.failed)
	flushed := c.Flush(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, topic := range slices.Sorted(mapKeys(p.mu.went)) {
		p.e.say("sent %s to %s", count(p.mu.went[topic], "record"), topic)
	}
	err := p.mu.err
	if missing, ok := errors.AsType[missingTopicError](err); ok {
		err = missing.explain(ctx, c)
	}
	if err == nil {
		err = flushed
	}
	if p.form != formLines {
		err = errors.Join(err, show(p.e, p.form, sentListing(), p.mu.rows))
	}
	return errors.Join(err, p.mu.write)
}

func sentListing() listing[sentRow] {
	return listing[sentRow]{
		name: func(r sentRow) string { return fmt.Sprintf("%s/%d/%d", r.Topic, r.Partition, r.Offset) },
		columns: []column[sentRow]{
			{head: "TOPIC", cell: func(r sentRow) string { return r.Topic }},
			{head: "PARTITION", cell: func(r sentRow) string { return fmt.Sprint(r.Partition) }},
			{head: "OFFSET", cell: func(r sentRow) string { return fmt.Sprint(r.Offset) }},
			{head: "TIMESTAMP", cell: func(r sentRow) string { return timeText(r.Time) }},
		},
	}
}

// rejectionError is produceError with the broker's message, which may be empty.
func rejectionError(r *kgo.Record, err error, reason string) error {
	switch {
	case errors.Is(err, kerr.PolicyViolation):
		return policyError(r.Topic, cmp.Or(reason, records.PolicyCauses))
	case errors.Is(err, kerr.ClusterAuthorizationFailed): // A user who may write no topic gets no producer id.
		return kafkaf("produce to "+r.Topic, err, "the Write permission on the topic is missing")
	case reason != "":
		return kafkaf("produce to "+r.Topic, err, reason)
	}
	return produceError(r, err)
}

func policyError(topic, reason string) error {
	if strings.Contains(reason, " is a view") {
		reason = "the topic is a read-only view; produce to its source topic, shown by: sluice topic describe " + shellArg(topic)
	}
	return failf(exitDenied, "produce to %s: %s", topic, reason)
}

// missingTopicError is an UNKNOWN_TOPIC_OR_PARTITION that a running restore may explain.
type missingTopicError struct {
	error
	topic string
}

func (e missingTopicError) explain(ctx context.Context, c *client) error {
	return failf(exitNotFound, "produce to %s: the topic does not exist and was not created automatically%s", e.topic,
		cmp.Or(c.service().RestoreAdvice(ctx), "; to create it, run: sluice topic create "+shellArg(e.topic)))
}

// produceError says which record did not get through, and why.
func produceError(r *kgo.Record, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	subject := "produce to " + r.Topic
	var chosen, there int32
	if n, _ := fmt.Sscanf(err.Error(), "invalid record partitioning choice of %d from %d available", &chosen, &there); n == 2 {
		return failf(exitNotFound, "%s: partition %d does not exist; the partitions are 0 to %d", subject, chosen, there-1)
	}
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return missingTopicError{err, r.Topic}
	case errors.Is(err, kerr.InvalidRecord):
		return kafkaf(subject, err, records.InvalidRecordCauses+" (--acks all)")
	case errors.Is(err, kerr.MessageTooLarge) && strings.Contains(err.Error(), " compressed_bytes="):
		// The client adds that size only if the broker rejected a batch. r is the batch's first record, not its largest.
		return failf(exitFailed, "%s: a batch is too large for the topic's max.message.bytes; increase that setting, "+
			"or lower --max-message-bytes to send smaller batches", subject)
	case errors.Is(err, kerr.MessageTooLarge):
		return failf(exitFailed, "%s: a record of %s is too large; "+
			"increase --max-message-bytes and the topic's max.message.bytes", subject, bytesText(int64(len(r.Key)+len(r.Value))))
	case errors.Is(err, kgo.ErrRecordTimeout):
		return failf(exitUnreachable, "%s: timed out waiting for acknowledgement; "+
			"increase --timeout, or check the broker log", subject)
	}
	return kafkaf(subject, err, "")
}
